add_library(kdb_kv_settings STATIC settings.cc)
target_link_libraries(kdb_kv_settings PUBLIC kdb_config kdb_rocks kdb_server)
kdb_use_precompiled(kdb_kv_settings network)

# e2e/harness links it with other disks and clocks, too.
add_library(kdb_kv_main OBJECT main.cc)
target_link_libraries(kdb_kv_main PUBLIC kdb_kv_settings kdb_storage_process kdb_server)
kdb_use_precompiled(kdb_kv_main network)

add_executable(kdb-kv)
target_link_libraries(kdb-kv PRIVATE kdb_kv_main kdb_disk)
kdb_use_allocator(kdb-kv)
