# Planned faults must cause no client error. Without namespaces, both tests also use the same addresses.
process_test(chaos chaos_test)
process_test(chaos_commands commands_test)

# Exit code 77: the Go module proxy cannot be reached, and the test says so.
kdb_add_background_test(e2e.chaos tools ${Python3_EXECUTABLE} -B -m e2e.chaos.unit_test --build ${CMAKE_BINARY_DIR} --name chaos_unit)
set_tests_properties(e2e.chaos PROPERTIES WORKING_DIRECTORY ${CMAKE_SOURCE_DIR} SKIP_RETURN_CODE 77)
