add_subdirectory(store)
kdb_package(backup PRECOMPILED network
            DEPS kdb_backup_format_proto kdb_config kdb_env kdb_exec kdb_hashcheck kdb_kv kdb_migrate kdb_obs kdb_rdb kdb_redis kdb_rescue kdb_resp kdb_rounds kdb_routing kdb_rpc kdb_snapshot
                 kdb_standby_proto kdb_store kdb_tls absl::time OpenSSL::Crypto zstd::zstd
            TEST_DEPS kdb_meta kdb_server kdb_testing kdb_testing_disk kdb_testing_engine kdb_testing_standby kdb_testing_store)
