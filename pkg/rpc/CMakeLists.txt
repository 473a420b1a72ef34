kdb_package(rpc PRECOMPILED network DEPS kdb_base kdb_net kdb_obs kdb_shard kdb_tls kdb_shard_proto kdb_meta_proto kdb_rescue_proto kdb_gossip_proto kdb_limits_proto gRPC::grpc++ zstd::zstd
            TEST_DEPS kdb_backup_proto kdb_recovery_proto kdb_testing kdb_testing_tls)
