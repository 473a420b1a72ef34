// The second pass of an import: it writes the keys and function libraries of an RDB file.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "pkg/migrate/import/command_sink.h"
#include "pkg/migrate/import/survey.h"
#include "pkg/migrate/import/value_parts.h"
#include "pkg/rdb/input.h"

namespace kdb::migrate {

// Decides what happens if the cluster already has a key or a library of the same name.
enum class Existing : uint8_t {
  kUnexpected,  // the target had no keys. A key is replaced; a library must have the same code
  kReplace,
  kKeep,
};

struct LoadOptions {
  PartLimits parts = {};
  Existing existing = Existing::kUnexpected;
  bool skips_refused_libraries = false;
  uint64_t run_id = 0;  // random; names the temporary keys of Existing::kKeep
  std::function<int64_t()> now_ms = [] { return 0; };  // Unix time, for Existing::kKeep
  // With Existing::kKeep, it gets a line before and after each collection that takes several
  // commands.
  std::function<void(const std::string&)> report = [](const std::string&) {};
};

struct Loaded {
  uint64_t kept_keys = 0;  // without those that have expired in the file
  std::vector<std::string> warnings;
};

// `survey` is that of the same file, and `target` has database 0 selected. On success, all writes
// are acknowledged. After an error, `target` is unusable. A failed import can be repeated. With
// Existing::kKeep, a key appears only when it is complete.
absl::StatusOr<Loaded> LoadFile(rdb::Input& in, const Survey& survey, const LoadOptions& options,
                                CommandSink& target);

}  // namespace kdb::migrate
