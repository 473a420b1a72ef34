kdb_package(blocking PRECOMPILED network DEPS kdb_pubsub kdb_routing TEST_DEPS kdb_testing)
add_subdirectory(random)
