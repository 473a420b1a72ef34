kdb_package(operator_simulation PRECOMPILED network LABEL sim DEPS kdb_operator_controller TEST_DEPS yaml-cpp)
# A third of the time goes into allocations for JSON.
kdb_use_allocator(operator_simulation_test)
