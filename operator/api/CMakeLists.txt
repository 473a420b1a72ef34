kdb_package(operator_api DEPS kdb_config kdb_operator_kube absl::time)
