kdb_package(rocks DEPS kdb_storage kdb_env kdb_obs RocksDB::rocksdb-shared TEST_DEPS kdb_testing_disk kdb_testing_engine kdb_testing_rocks)
