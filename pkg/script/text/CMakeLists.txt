kdb_package(script_text DEPS kdb_redis absl::flat_hash_map absl::flat_hash_set)
