add_test(NAME scripts.layering
         COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/checks/layering.py ${CMAKE_SOURCE_DIR})
set_tests_properties(scripts.layering PROPERTIES LABELS unit TIMEOUT ${KDB_TEST_SECONDS})
add_test(NAME scripts.private_names COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/checks/private_names.py ${CMAKE_SOURCE_DIR})
set_tests_properties(scripts.private_names PROPERTIES LABELS unit TIMEOUT ${KDB_TEST_SECONDS})
add_test(NAME scripts.command_names COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/checks/command_names.py ${CMAKE_SOURCE_DIR})
set_tests_properties(scripts.command_names PROPERTIES LABELS unit TIMEOUT ${KDB_TEST_SECONDS})
add_test(NAME scripts.feature_floor COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/checks/feature_floor.py ${CMAKE_SOURCE_DIR})
set_tests_properties(scripts.feature_floor PROPERTIES LABELS unit TIMEOUT ${KDB_TEST_SECONDS})
add_test(NAME scripts.metrics COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/docs/metrics.py
         WORKING_DIRECTORY ${CMAKE_SOURCE_DIR})
set_tests_properties(scripts.metrics PROPERTIES LABELS unit TIMEOUT ${KDB_TEST_SECONDS})
add_test(NAME scripts.dashboards COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/docs/dashboards.py ${CMAKE_SOURCE_DIR})
set_tests_properties(scripts.dashboards PROPERTIES LABELS unit TIMEOUT ${KDB_TEST_SECONDS})
# Debian's package prometheus has promtool. It is looked up when the test runs: `make deps` may install it after the build.
add_test(NAME scripts.alerts COMMAND ${CMAKE_COMMAND} -E env promtool test rules ${CMAKE_SOURCE_DIR}/charts/testdata/alerts_test.yaml
         ${CMAKE_SOURCE_DIR}/charts/testdata/alerts_days_test.yaml)
set_tests_properties(scripts.alerts PROPERTIES LABELS unit TIMEOUT ${KDB_TEST_SECONDS})
foreach(path checks/checks checks/command_names checks/feature_floor checks/layering checks/private_names checks/test_limits
             docs/dashboard_values docs/dashboards docs/docs_site docs/links docs/manual docs/metrics)
  get_filename_component(script ${path} NAME)
  add_test(NAME scripts.${script}_test COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/${path}_test.py)
  set_tests_properties(scripts.${script}_test PROPERTIES LABELS unit TIMEOUT ${KDB_TEST_SECONDS})
endforeach()
add_test(NAME scripts.links COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/docs/links.py ${CMAKE_SOURCE_DIR})
set_tests_properties(scripts.links PROPERTIES LABELS unit TIMEOUT ${KDB_TEST_SECONDS})
# The manual is also installed, without most of the sources.
add_test(NAME scripts.installed_links
         COMMAND sh -c "rm -rf manual && '${CMAKE_COMMAND}' --install '${CMAKE_BINARY_DIR}' --component manual --prefix manual >manual.log \
                        && '${Python3_EXECUTABLE}' '${CMAKE_CURRENT_SOURCE_DIR}/docs/links.py' manual/share/doc/eraftkdb README.md CHANGELOG.md docs")
set_tests_properties(scripts.installed_links PROPERTIES LABELS unit TIMEOUT ${KDB_TEST_SECONDS})
add_test(NAME scripts.manual
         COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/docs/manual.py ${CMAKE_SOURCE_DIR} $<TARGET_FILE_DIR:kdbctl>)
set_tests_properties(scripts.manual PROPERTIES LABELS unit TIMEOUT ${KDB_TEST_SECONDS})
if(NOT KDB_MUTANTS)
  add_test(NAME scripts.mutants
           COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/checks/mutants.py $<TARGET_FILE:kdb-kv>
                   $<TARGET_FILE:kdb-meta> $<TARGET_FILE:kdb-proxy> $<TARGET_FILE:kdbctl>)
  set_tests_properties(scripts.mutants PROPERTIES LABELS unit TIMEOUT ${KDB_TEST_SECONDS})
endif()

option(KDB_LINT "Build the plugin that `make lint` loads into clang-tidy (preset lint)" OFF)
if(KDB_LINT)
  find_path(KDB_CLANG_HEADERS clang/AST/ASTContext.h PATHS /usr/lib/llvm-14/include REQUIRED)
  add_library(tidy_scope MODULE tidy_scope.cc)
  target_include_directories(tidy_scope SYSTEM PRIVATE ${KDB_CLANG_HEADERS})
  target_compile_options(tidy_scope PRIVATE -O0 -fno-sanitize=all)
  # The headers of LLVM 14 are written for older standards.
  set_target_properties(tidy_scope PROPERTIES CXX_STANDARD 17)
endif()
