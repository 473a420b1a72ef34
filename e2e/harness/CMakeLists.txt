# The programs that the tests on real processes share.
add_library(kdb_faults STATIC accounting.cc client.cc recorder.cc workload.cc)
target_include_directories(kdb_faults PUBLIC ${CMAKE_SOURCE_DIR})
target_link_libraries(kdb_faults PUBLIC kdb_base kdb_resp kdb_testing nlohmann_json::nlohmann_json)
kdb_use_precompiled(kdb_faults common)

add_executable(faults_test accounting_test.cc client_test.cc recorder_test.cc)
target_link_libraries(faults_test PRIVATE kdb_faults GTest::gtest_main)
kdb_compile_unoptimized(faults_test common)
kdb_add_tests(faults unit accounting_test.cc client_test.cc recorder_test.cc)

set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)
function(add_tool name source)
  add_executable(${name} ${source})
  target_link_libraries(${name} PRIVATE ${ARGN})
  kdb_compile_unoptimized(${name} common)
endfunction()
add_tool(kdb-load load.cc kdb_faults CLI11::CLI11)
add_tool(check_history check_history.cc kdb_faults CLI11::CLI11)
add_tool(change_value change_value.cc kdb_rocks kdb_exec)

# add_server_variant(VARIANT SERVER library...): the program kdb-SERVER in the folder VARIANT, with other libraries below its main.
function(add_server_variant variant server)
  set(target kdb-${server}-${variant})
  add_executable(${target})
  target_link_libraries(${target} PRIVATE kdb_${server}_main ${ARGN})
  set_target_properties(${target} PROPERTIES OUTPUT_NAME kdb-${server} RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/${variant})
endfunction()

# The servers on a disk that forgets what was not synced, beside links to the programs that have none.
add_library(kdb_power_off_disk OBJECT power_off_disk.cc)
target_link_libraries(kdb_power_off_disk PUBLIC kdb_storage_process kdb_testing_disk)
add_server_variant(power_off kv kdb_power_off_disk)
add_server_variant(power_off meta kdb_power_off_disk)
add_custom_command(TARGET kdb-kv-power_off POST_BUILD
  COMMAND ${CMAKE_COMMAND} -E create_symlink ${CMAKE_BINARY_DIR}/bin/kdb-proxy ${CMAKE_BINARY_DIR}/power_off/kdb-proxy)

# A kv server whose wall clock a test can put ahead.
add_server_variant(shifted_clock kv kdb_disk)
target_sources(kdb-kv-shifted_clock PRIVATE shifted_clock.cc)

# These libraries are also preloaded into programs that have no sanitizer.
foreach(library slow_disk used_disk wrong_clock)
  add_library(${library} MODULE ${library}.cc)
  target_compile_options(${library} PRIVATE -fno-sanitize=all -U_FORTIFY_SOURCE)
  target_link_options(${library} PRIVATE -fno-sanitize=all)
  target_link_libraries(${library} PRIVATE ${CMAKE_DL_LIBS})
endforeach()

python_test(e2e.faults harness_test)
python_test(e2e.slow_disk slow_disk_test ${CMAKE_BINARY_DIR})
set_tests_properties(e2e.faults e2e.slow_disk PROPERTIES LABELS unit TIMEOUT ${KDB_TEST_SECONDS})
