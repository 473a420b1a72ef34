# The static libarchive adds only its tar and gzip writers. The shared one would bring libxml2 and ICU into the image.
find_library(KDB_ARCHIVE libarchive.a REQUIRED)
find_package(ZLIB REQUIRED)
kdb_package(ctl PRECOMPILED network
            DEPS kdb_acl kdb_client kdb_config kdb_env kdb_obs kdb_redis kdb_rescue kdb_rpc kdb_shard kdb_tls kdb_backup_proto kdb_kv_proto kdb_recovery_proto nlohmann_json::nlohmann_json CURL::libcurl ${KDB_ARCHIVE} ZLIB::ZLIB
            TEST_DEPS kdb_testing_disk)
# Drops libarchive's table of all formats, and with it the need for their libraries.
target_link_options(kdb_ctl INTERFACE LINKER:--gc-sections)
# kdbctl waits for servers most of the time, so it is barely optimized, to compile faster. No server may link this library: the
# linker could pick its slower copies of shared templates.
target_compile_options(kdb_ctl BEFORE PRIVATE $<$<CONFIG:Release>:-Og>)
