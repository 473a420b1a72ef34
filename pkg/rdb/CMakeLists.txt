kdb_package(rdb DEPS kdb_base kdb_resp)
