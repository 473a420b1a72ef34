kdb_package(operator_kube PRECOMPILED logging DEPS kdb_base kdb_obs absl::cord absl::strings CURL::libcurl nlohmann_json::nlohmann_json TEST_DEPS kdb_net)
