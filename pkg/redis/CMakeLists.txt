kdb_package(redis DEPS kdb_rdb kdb_resp absl::cord absl::flat_hash_map)
