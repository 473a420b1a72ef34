# e2e/harness links it with another disk, too.
add_library(kdb_meta_main OBJECT main.cc)
target_link_libraries(kdb_meta_main PUBLIC kdb_storage_process kdb_meta)
kdb_use_precompiled(kdb_meta_main network)

add_executable(kdb-meta)
target_link_libraries(kdb-meta PRIVATE kdb_meta_main kdb_disk)
