# Of use only with KDB_MUTANTS, whose preset asks for it. Other builds know it for clang-tidy.
set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)
add_executable(kdb-mutants EXCLUDE_FROM_ALL main.cc)
target_link_libraries(kdb-mutants PRIVATE kdb_sim_runner CLI11::CLI11)
foreach(program raft_test backup_test determinism_test kv_test server_test member_test net_test proxy_test rounds_test routing_test rpc_test sim_test snapshot_test testing_test)
  string(TOUPPER ${program} name)
  # A shell command. As under ctest, the program runs in its package's folder, which has its golden files.
  target_compile_definitions(kdb-mutants PRIVATE
    "KDB_${name}=\"cd '$<TARGET_PROPERTY:${program},SOURCE_DIR>' && exec '$<TARGET_FILE:${program}>'\"")
  add_dependencies(kdb-mutants ${program})
endforeach()
kdb_use_allocator(kdb-mutants)
