kdb_package(follow DEPS kdb_base kdb_client kdb_env kdb_migrate kdb_rdb kdb_redis kdb_resp kdb_shard absl::strings
  TEST_DEPS kdb_testing_disk)
