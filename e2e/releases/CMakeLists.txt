# Today's programs on the data directories that released ones wrote.
find_package(Python3 REQUIRED COMPONENTS Interpreter)
add_test(NAME process.releases
  COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/releases_test.py --build ${CMAKE_BINARY_DIR} --name releases)
set_tests_properties(process.releases PROPERTIES LABELS process RUN_SERIAL ON)
process_test_time(releases)
process_test(upgrade_move upgrade_move_test.py)
process_test(kept_backups backup_test.py)
