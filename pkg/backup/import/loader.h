// The second pass of an import: it writes the keys and function libraries of an RDB file.
#pragma once

#include "absl/status/status.h"
#include "pkg/backup/import/pipeline.h"
#include "pkg/backup/import/survey.h"
#include "pkg/backup/import/value_parts.h"
#include "pkg/rdb/input.h"

namespace kdb::backup {

struct LoadOptions {
  TargetLimits limits;  // those that the survey used
  PartLimits parts = {};
  bool replaces_libraries = false;
};

// `survey` is that of the same file, and `target` has database 0 selected. Each key replaces one of
// the same name, so a failed import can be repeated. On success, all writes are acknowledged.
absl::Status LoadFile(rdb::Input& in, const Survey& survey, const LoadOptions& options,
                      Pipeline& target);

}  // namespace kdb::backup
