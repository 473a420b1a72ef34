# Of use only with KDB_MUTANTS, whose preset asks for it. Other builds know it for clang-tidy.
set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)
add_executable(kdb-mutants EXCLUDE_FROM_ALL main.cc)
target_link_libraries(kdb-mutants PRIVATE kdb_sim_runner CLI11::CLI11)
target_compile_definitions(kdb-mutants PRIVATE KDB_RAFT_TEST="$<TARGET_FILE:raft_test>"
                                               KDB_DETERMINISM_TEST="$<TARGET_FILE:determinism_test>"
                                               KDB_KV_TEST="$<TARGET_FILE:kv_test>"
                                               KDB_SERVER_TEST="$<TARGET_FILE:server_test>")
add_dependencies(kdb-mutants raft_test determinism_test kv_test server_test)
kdb_use_allocator(kdb-mutants)
