kdb_package(testing_order PRECOMPILED network DEPS kdb_routing)
