kdb_package(proxy PRECOMPILED network DEPS kdb_acl kdb_blocking kdb_rounds kdb_routing kdb_redis kdb_resp kdb_shard kdb_wire kdb_http2 kdb_net kdb_obs kdb_pubsub kdb_rpc kdb_kv_proto
            TEST_DEPS kdb_testing kdb_testing_tls)
