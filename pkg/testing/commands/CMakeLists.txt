kdb_package(testing_commands DEPS kdb_redis absl::strings)
