kdb_package(migrate DEPS kdb_base kdb_env kdb_exec kdb_rdb kdb_resp kdb_shard kdb_tls kdb_wire absl::strings)
