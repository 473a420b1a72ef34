add_executable(kdbctl main.cc cli.cc cli_balance.cc cli_database.cc cli_rescue.cc cli_tls.cc standalone_main.cc)
target_link_libraries(kdbctl PRIVATE kdb_process kdb_ctl CLI11::CLI11)
kdb_use_precompiled(kdbctl network)
target_compile_options(kdbctl PRIVATE $<$<CONFIG:Release>:-Og>)  # like kdb_ctl
# CLI11 is headers alone: it takes a while, and once is enough. clang-tidy wants the sources one by one.
if(NOT CMAKE_DISABLE_PRECOMPILE_HEADERS)
  get_target_property(sources kdbctl SOURCES)
  list(TRANSFORM sources PREPEND ${CMAKE_CURRENT_SOURCE_DIR}/)
  kdb_compile_together(kdbctl 8 ${CMAKE_SOURCE_DIR} ${sources})
endif()
