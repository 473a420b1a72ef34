kdb_package(operator_simulation PRECOMPILED network LABEL sim DEPS kdb_operator_controller TEST_DEPS yaml-cpp)
