kdb_package(balance DEPS kdb_shard)
