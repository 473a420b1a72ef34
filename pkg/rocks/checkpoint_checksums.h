// Reads the checksums that RocksDB noted when it wrote the files of a checkpoint.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "absl/status/statusor.h"

namespace kdb::rocks {

// Returns the CRC-32C of the tables and blob files in `dir`, by name. It reads none of them.
absl::StatusOr<std::map<std::string, uint32_t>> ReadCheckpointChecksums(const std::string& dir);

}  // namespace kdb::rocks
