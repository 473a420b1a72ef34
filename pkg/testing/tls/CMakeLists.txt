kdb_package(testing_tls DEPS kdb_tls)
