find_package(Python3 REQUIRED COMPONENTS Interpreter)

# python_test(NAME MODULE arguments...) runs a module of the current folder from the repository's root.
function(python_test name module)
  get_filename_component(folder ${CMAKE_CURRENT_SOURCE_DIR} NAME)
  add_test(NAME ${name} COMMAND ${Python3_EXECUTABLE} -B -m e2e.${folder}.${module} ${ARGN} WORKING_DIRECTORY ${CMAKE_SOURCE_DIR})
endfunction()

# process_test(NAME MODULE arguments...) adds the test process.NAME. Exit code 77 means that this machine does not permit it.
# Only a hang takes as long as the timeout, also on a busy machine. Instrumented programs get KDB_SLOWDOWN times as long.
function(process_test name module)
  python_test(process.${name} ${module} --build ${CMAKE_BINARY_DIR} --name ${name} ${ARGN})
  math(EXPR seconds "900 * ${KDB_SLOWDOWN}")
  set_tests_properties(process.${name} PROPERTIES LABELS process RUN_SERIAL ON SKIP_RETURN_CODE 77 TIMEOUT ${seconds}
    ENVIRONMENT KDB_SLOWDOWN=${KDB_SLOWDOWN})
endfunction()

add_subdirectory(harness)
add_subdirectory(bench)
add_subdirectory(faults)
add_subdirectory(features)
add_subdirectory(chaos)
add_subdirectory(clients)
add_subdirectory(differential)
add_subdirectory(kube)
add_subdirectory(releases)
