kdb_package(tls PRECOMPILED logging DEPS kdb_base kdb_obs absl::strings absl::time OpenSSL::SSL TEST_DEPS kdb_testing_tls)
