kdb_package(client DEPS kdb_base kdb_resp kdb_tls)
