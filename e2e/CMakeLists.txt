# python_test(NAME MODULE arguments...) runs a module of the current folder from the repository's root.
function(python_test name module)
  get_filename_component(folder ${CMAKE_CURRENT_SOURCE_DIR} NAME)
  add_test(NAME ${name} COMMAND ${Python3_EXECUTABLE} -B -m e2e.${folder}.${module} ${ARGN} WORKING_DIRECTORY ${CMAKE_SOURCE_DIR})
endfunction()

# The process tests of `make test` share a budget, which keeps that target near ten minutes on two cores.
set_property(GLOBAL PROPERTY KDB_QUICK_SECONDS_LEFT 450)
function(spend_quick_seconds name seconds)
  get_property(left GLOBAL PROPERTY KDB_QUICK_SECONDS_LEFT)
  if(NOT seconds OR seconds GREATER left)
    message(FATAL_ERROR "process.${name} is QUICK, so it must be PARALLEL and fit into the ${left} s that `make test` has left")
  endif()
  math(EXPR left "${left} - ${seconds}")
  set_property(GLOBAL PROPERTY KDB_QUICK_SECONDS_LEFT ${left})
endfunction()

# process_test(NAME MODULE [QUICK | CLIENTS] [PARALLEL seconds] arguments...) adds the test process.NAME.
#   QUICK     `make test` runs it, too. It must be PARALLEL, and quick_programs must build its programs.
#   CLIENTS   `make test-clients` runs it, and `make test-full` does not.
#   PARALLEL  It passes on a busy machine, so it may run beside other process tests. Long tests start first.
# Exit code 77 means that this machine does not permit the test. Only a hang takes as long as the timeout.
# Instrumented programs get KDB_SLOWDOWN times as long, and always run alone.
function(process_test name module)
  cmake_parse_arguments(ARG "CLIENTS;QUICK" PARALLEL "" ${ARGN})
  python_test(process.${name} ${module} --build ${CMAKE_BINARY_DIR} --name ${name} ${ARG_UNPARSED_ARGUMENTS})
  math(EXPR seconds "1800 * ${KDB_SLOWDOWN}")
  set_tests_properties(process.${name} PROPERTIES LABELS process SKIP_RETURN_CODE 77 TIMEOUT ${seconds}
    ENVIRONMENT KDB_SLOWDOWN=${KDB_SLOWDOWN})
  if(ARG_CLIENTS)
    set_property(TEST process.${name} APPEND PROPERTY LABELS clients)
  endif()
  if(ARG_QUICK)
    spend_quick_seconds(${name} "${ARG_PARALLEL}")
    set_property(TEST process.${name} APPEND PROPERTY LABELS quick)
  endif()
  if(KDB_SANITIZE)
    set_tests_properties(process.${name} PROPERTIES RUN_SERIAL ON)
  elseif(ARG_PARALLEL)
    set_tests_properties(process.${name} PROPERTIES RESOURCE_GROUPS lanes:1 COST ${ARG_PARALLEL})
  else()
    # These come first, while the simulation can still fill the cores.
    set_tests_properties(process.${name} PROPERTIES RESOURCE_GROUPS lanes:${KDB_LANES} COST 1000)
  endif()
endfunction()

add_subdirectory(harness)
add_subdirectory(bench)
add_subdirectory(faults)
add_subdirectory(features)
add_subdirectory(follow)
add_subdirectory(chaos)
add_subdirectory(clients)
add_subdirectory(differential)
add_subdirectory(kube)
add_subdirectory(releases)
add_subdirectory(soak)
add_dependencies(quick_programs check_history kdb-draw kdb-kv-power_off kdb-kv-shifted_clock kdb-load kdb-meta-power_off slow_disk used_disk wrong_clock)
