# Exit code 77: the Go module proxy cannot be reached, and the test says so.
find_package(Python3 REQUIRED COMPONENTS Interpreter)
function(chaos_test name script)
  add_test(NAME process.${name}
    COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/${script} --build ${CMAKE_BINARY_DIR} --name ${name})
  set_tests_properties(process.${name} PROPERTIES LABELS process RUN_SERIAL ON SKIP_RETURN_CODE 77)
  process_test_time(${name})
endfunction()
chaos_test(chaos chaos_test.py)
chaos_test(chaos_commands commands_test.py)
