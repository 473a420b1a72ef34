add_executable(kdb-backup main.cc import.cc)
target_link_libraries(kdb-backup PRIVATE kdb_backup CLI11::CLI11)
set_property(SOURCE main.cc APPEND PROPERTY COMPILE_DEFINITIONS KDB_VERSION="${PROJECT_VERSION}")
