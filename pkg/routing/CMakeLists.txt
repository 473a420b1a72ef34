kdb_package(routing PRECOMPILED network DEPS kdb_redis kdb_resp kdb_script_text kdb_shard kdb_wire kdb_net kdb_obs kdb_shard_proto TEST_DEPS kdb_testing)
