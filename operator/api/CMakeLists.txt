kdb_package(operator_api DEPS kdb_operator_kube absl::time)
