// Estimates for tables that lack the property of table_sizes.h, until compactions replace them.
#pragma once

#include <rocksdb/db.h>
#include <rocksdb/metadata.h>

#include <vector>

#include "absl/status/statusor.h"
#include "pkg/rocks/table_sizes.h"

namespace kdb::rocks {

// Returns rows for each of `files`, which are all live tables. It reads a few blocks per partition.
absl::StatusOr<std::vector<SizeRows>> EstimateTableSizes(
    rocksdb::DB& db, const std::vector<rocksdb::LiveFileMetaData>& files);

}  // namespace kdb::rocks
