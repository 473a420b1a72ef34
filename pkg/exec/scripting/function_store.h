// The libraries of functions that a shard group stores (FORMAT.md). Only the group that owns slot 0
// changes them. The others get copies, and keep the newest that they have seen.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "pkg/exec/executor.h"
#include "pkg/exec/scripting/library_set.h"

namespace kdb::exec {

// The record with the encoded LibrarySet. A move copies it, and the other records follow from it.
std::string LibrarySetKey();

struct StoredFunction {
  std::string name;  // as it was registered
  uint8_t flags = 0;
  std::string digest;  // of its library's code
};

// All errors below are the engine's, or DATA_LOSS, unless a comment names another.

// Ignores the case of `name`.
absl::StatusOr<std::optional<StoredFunction>> FindFunction(const storage::Reader& state,
                                                           std::string_view name);
absl::StatusOr<std::string> ReadLibraryCode(const storage::Reader& state,
                                            const StoredFunction& function);
// Charges the op a step for each byte, because it checks the digest.
absl::StatusOr<LibrarySet> ReadLibraries(Environment& env);
// Empty if the group has never had a library.
absl::StatusOr<std::string> ReadLibraryStamp(const storage::Reader& state);

// The client's error for a set that passes the limits of library_set.h.
absl::Status TooManyLibraries();
// Stores a changed result of ReadLibraries as the next version, or returns TooManyLibraries.
absl::Status ChangeLibraries(Environment& env, LibrarySet set);
// Stores another group's encoded set if it is newer. False: the bytes are malformed.
absl::StatusOr<bool> AdoptLibraries(Environment& env, std::string_view bytes);

}  // namespace kdb::exec
