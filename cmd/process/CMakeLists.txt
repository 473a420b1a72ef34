set_property(SOURCE process.cc APPEND PROPERTY COMPILE_DEFINITIONS KDB_VERSION="${PROJECT_VERSION}")
kdb_package(process PRECOMPILED network DEPS kdb_base kdb_config kdb_obs kdb_rpc kdb_tls)
add_subdirectory(disk)
add_subdirectory(storage)
