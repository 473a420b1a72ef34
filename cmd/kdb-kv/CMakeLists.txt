add_library(kdb_kv_settings STATIC settings.cc)
target_link_libraries(kdb_kv_settings PUBLIC kdb_config kdb_rocks kdb_server)
kdb_use_precompiled(kdb_kv_settings network)

add_executable(kdb-kv main.cc)
target_link_libraries(kdb-kv PRIVATE kdb_kv_settings kdb_storage_process kdb_server kdb_disk)
kdb_use_allocator(kdb-kv)
kdb_use_precompiled(kdb-kv network)
