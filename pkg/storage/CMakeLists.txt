kdb_package(storage DEPS kdb_base absl::btree absl::flat_hash_map TEST_DEPS kdb_testing_engine)
