kdb_package(testing_standby DEPS kdb_backup kdb_meta)
