kdb_package(determinism PRECOMPILED network LABEL sim
            TEST_DEPS kdb_backup kdb_kv kdb_kv_settings kdb_testing_commands kdb_testing_disk kdb_testing_engine)
target_sources(determinism_test PRIVATE ${CMAKE_SOURCE_DIR}/pkg/kv/replica_fixture_test.cc
               ${CMAKE_SOURCE_DIR}/pkg/kv/loans/loan_fixture_test.cc)
