# The programs that the tests on real processes share.
add_library(kdb_faults STATIC accounting.cc client.cc recorder.cc workload.cc)
target_include_directories(kdb_faults PUBLIC ${CMAKE_SOURCE_DIR})
target_link_libraries(kdb_faults PUBLIC kdb_base kdb_resp kdb_testing nlohmann_json::nlohmann_json)

add_executable(faults_test accounting_test.cc client_test.cc recorder_test.cc)
target_link_libraries(faults_test PRIVATE kdb_faults GTest::gtest_main)
gtest_discover_tests(faults_test DISCOVERY_MODE PRE_TEST DISCOVERY_TIMEOUT 120 TEST_PREFIX faults. PROPERTIES LABELS unit TIMEOUT 60)

set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)
add_executable(kdb-load load.cc)
target_link_libraries(kdb-load PRIVATE kdb_faults CLI11::CLI11)
add_executable(check_history check_history.cc)
target_link_libraries(check_history PRIVATE kdb_faults CLI11::CLI11)

add_executable(change_value change_value.cc)
target_link_libraries(change_value PRIVATE kdb_rocks kdb_exec)

# The servers on a disk that forgets what was not synced, beside links to the programs that have none.
set(power_off_dir ${CMAKE_BINARY_DIR}/power_off)
function(add_power_off_server name)
  add_executable(kdb-${name}-power-off ${CMAKE_SOURCE_DIR}/cmd/kdb-${name}/main.cc power_off_disk.cc)
  target_include_directories(kdb-${name}-power-off PRIVATE ${CMAKE_SOURCE_DIR})
  target_link_libraries(kdb-${name}-power-off PRIVATE kdb_storage_process kdb_testing_disk ${ARGN})
  set_target_properties(kdb-${name}-power-off PROPERTIES
    OUTPUT_NAME kdb-${name} RUNTIME_OUTPUT_DIRECTORY ${power_off_dir})
endfunction()
add_power_off_server(kv kdb_kv_settings kdb_server)
add_power_off_server(meta kdb_meta)
add_custom_command(TARGET kdb-kv-power-off POST_BUILD
  COMMAND ${CMAKE_COMMAND} -E create_symlink ${CMAKE_BINARY_DIR}/bin/kdb-proxy ${power_off_dir}/kdb-proxy)

# A kv server whose wall clock a test can put ahead.
add_executable(kdb-kv-shifted-clock ${CMAKE_SOURCE_DIR}/cmd/kdb-kv/main.cc shifted_clock.cc)
target_include_directories(kdb-kv-shifted-clock PRIVATE ${CMAKE_SOURCE_DIR})
target_link_libraries(kdb-kv-shifted-clock PRIVATE kdb_storage_process kdb_kv_settings kdb_server kdb_disk)
set_target_properties(kdb-kv-shifted-clock PROPERTIES
  OUTPUT_NAME kdb-kv RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/shifted_clock)

python_test(e2e.faults harness_test)
set_tests_properties(e2e.faults PROPERTIES LABELS unit TIMEOUT 60)
