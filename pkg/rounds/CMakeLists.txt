kdb_package(rounds PRECOMPILED network DEPS kdb_routing TEST_DEPS kdb_kv kdb_testing kdb_testing_engine)
add_subdirectory(random)
