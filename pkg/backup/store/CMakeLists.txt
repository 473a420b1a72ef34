kdb_package(store DEPS kdb_base kdb_env absl::strings absl::time CURL::libcurl nlohmann_json::nlohmann_json OpenSSL::Crypto pugixml::pugixml
            TEST_DEPS kdb_testing_disk kdb_testing_store)
