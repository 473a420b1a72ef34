kdb_package(backup DEPS kdb_env kdb_rdb kdb_resp kdb_tls)
