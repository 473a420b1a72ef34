add_executable(kdb-draw main.cc)
target_link_libraries(kdb-draw PRIVATE kdb_testing_commands)
set_target_properties(kdb-draw PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)
