kdb_package(testing_store DEPS kdb_store)
