# The precompiled header for gRPC needs the definitions of kdb_net and kdb_obs.
kdb_package(rescue PRECOMPILED network DEPS kdb_net kdb_obs kdb_rescue_proto kdb_shard absl::time)
