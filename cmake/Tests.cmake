# Decides how long tests may take, and which of them ctest runs at once.

# The system's Python has the packaged redis-py and PyYAML. It is also faster than one that pyenv has compiled.
if(NOT Python3_EXECUTABLE AND EXISTS /usr/bin/python3)
  set(Python3_EXECUTABLE /usr/bin/python3)
endif()
find_package(Python3 REQUIRED COMPONENTS Interpreter)

# The time limit of scripts and of the fuzzers' replays.
set(KDB_TEST_SECONDS 600)
# By how much process tests and simulations may take longer; e2e/harness/instrumented.py reads it.
set(KDB_SLOWDOWN 1)
if(KDB_SANITIZE)
  set(KDB_TEST_SECONDS 1500)
  set(KDB_SLOWDOWN 5)
endif()
if(KDB_SANITIZE MATCHES thread)
  set(KDB_SLOWDOWN 15)
endif()

# `make test` runs the tests with the label unit or quick, and builds only this target.
add_custom_target(quick_programs)

# Process tests mostly wait, so they run beside those that compute. Each takes one lane, or all lanes if it must run without others.
cmake_host_system_information(RESULT cores QUERY NUMBER_OF_LOGICAL_CORES)
cmake_host_system_information(RESULT mebibytes QUERY TOTAL_PHYSICAL_MEMORY)
math(EXPR KDB_LANES "${cores} + 1")
math(EXPR lanes_in_memory "${mebibytes} / 3000 + 1")
if(KDB_LANES GREATER lanes_in_memory)
  set(KDB_LANES ${lanes_in_memory})
endif()
set(CTEST_RESOURCE_SPEC_FILE ${CMAKE_BINARY_DIR}/lanes.json)
file(CONFIGURE OUTPUT ${CTEST_RESOURCE_SPEC_FILE}
     CONTENT [[{"version": {"major": 1, "minor": 0}, "local": [{"lanes": [{"id": "0", "slots": @KDB_LANES@}]}]}]])

# kdb_add_background_test(NAME LABEL command...): a test whose result does not depend on its speed. It uses the time in which process
# tests wait. The priority is low, but not idle: on a busy machine it would then never end.
function(kdb_add_background_test name label)
  add_test(NAME ${name} COMMAND nice -n 5 ${ARGN} WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR})
  math(EXPR seconds "1500 * ${KDB_SLOWDOWN}")
  set_tests_properties(${name} PROPERTIES LABELS ${label} TIMEOUT ${seconds})
  if(label STREQUAL sim)
    # These are long, so they start before the unit tests. Each seed also has a limit of CPU time.
    set_tests_properties(${name} PROPERTIES TIMEOUT 10800 COST 2)
  endif()
endfunction()

# kdb_add_tests(NAME LABEL source...): runs the GoogleTest program NAME_test, in one shard for every ten sources. Loading the libraries
# takes longer than most tests.
function(kdb_add_tests name label)
  if(label STREQUAL unit)
    add_dependencies(quick_programs ${name}_test)
  endif()
  list(LENGTH ARGN sources)
  math(EXPR shards "(${sources} + 9) / 10")
  foreach(shard RANGE 1 ${shards})
    set(test ${name}.${shard}_of_${shards})
    kdb_add_background_test(${test} ${label} $<TARGET_FILE:${name}_test>)
    math(EXPR index "${shard} - 1")
    set_tests_properties(${test} PROPERTIES ENVIRONMENT "GTEST_TOTAL_SHARDS=${shards};GTEST_SHARD_INDEX=${index}")
  endforeach()
endfunction()
