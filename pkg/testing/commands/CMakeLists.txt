kdb_package(testing_commands DEPS kdb_redis absl::strings)

# form_file.cc includes forms.txt as a string literal.
file(READ forms.txt forms)
file(CONFIGURE OUTPUT embedded/pkg/testing/commands/forms.inc CONTENT "R\"forms(@forms@)forms\"\n" @ONLY)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS forms.txt)
target_include_directories(kdb_testing_commands PRIVATE ${CMAKE_CURRENT_BINARY_DIR}/embedded)

add_subdirectory(main)
