# Both tests need PyYAML. Debian's belongs to Debian's Python.
find_package(Python3 REQUIRED COMPONENTS Interpreter)
set(system_python /usr/bin/python3)
if(NOT EXISTS ${system_python})
  set(system_python ${Python3_EXECUTABLE})
endif()
add_test(NAME manifests.up_to_date COMMAND ${system_python} scripts/manifests.py --check
         WORKING_DIRECTORY ${CMAKE_SOURCE_DIR})
add_test(NAME manifests.settings
         COMMAND ${system_python} -B ${CMAKE_CURRENT_SOURCE_DIR}/crd/settings_test.py $<TARGET_FILE:kdb-kv>
                 $<TARGET_FILE:kdb-meta> $<TARGET_FILE:kdb-proxy>)
set_tests_properties(manifests.up_to_date manifests.settings PROPERTIES LABELS unit TIMEOUT ${KDB_TEST_SECONDS})
