kdb_package(backup DEPS kdb_env kdb_obs kdb_rdb kdb_resp kdb_tls)
