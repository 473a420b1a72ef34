kdb_package(disk DEPS kdb_env)
