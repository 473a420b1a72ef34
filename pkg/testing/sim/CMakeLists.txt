kdb_package(sim PRECOMPILED network LABEL sim DEPS kdb_testing kdb_backup kdb_meta kdb_server kdb_routing kdb_rounds kdb_pubsub kdb_blocking kdb_proxy kdb_storage kdb_rocks kdb_testing_commands kdb_testing_engine kdb_testing_rocks kdb_testing_store absl::time)
add_subdirectory(runner)
add_subdirectory(kdb-sim)
add_subdirectory(mutants)
