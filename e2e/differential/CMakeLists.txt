# What clients see, against Debian's redis-server 7.0 and Redis's documentation.
find_package(Python3 REQUIRED COMPONENTS Interpreter)
function(differential_test name)
  add_test(NAME process.${name}
    COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/${name}_test.py --build ${CMAKE_BINARY_DIR} --name ${name} ${ARGN}
    # Not the binary directory: a test named as it clears it.
    WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR})
  set_tests_properties(process.${name} PROPERTIES LABELS process RUN_SERIAL ON)
  process_test_time(${name})
endfunction()
differential_test(differential)
differential_test(connection)
differential_test(scan)
differential_test(acl)
set_tests_properties(process.acl PROPERTIES SKIP_RETURN_CODE 77)
