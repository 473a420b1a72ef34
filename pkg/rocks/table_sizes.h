// A property of each table: the bytes of each partition, in the table and in the blob files that it
// refers to. RocksDB's own estimates leave blob files out, and read index blocks for every range.
//
// The property is a list of varints: a partition, its bytes, the next partition, and so on.
#pragma once

#include <rocksdb/table_properties.h>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace kdb::rocks {

inline std::string NameOfTable(const std::string& path) { return path.substr(path.rfind('/') + 1); }

struct SizeRow {
  size_t partition = 0;  // as in pkg/storage/partition_sizes.h
  uint64_t bytes = 0;
};
// A partition may have several rows.
using SizeRows = std::vector<SizeRow>;

inline void AddSize(SizeRows& rows, size_t partition, uint64_t bytes) {
  if (rows.empty() || rows.back().partition != partition) rows.push_back({partition, 0});
  rows.back().bytes += bytes;
}
// Scales the rows so that they add up to about `total`.
void ScaleTo(uint64_t total, SizeRows& rows);

// Returns the size of the blob that a table's record refers to; 0 if the format is unknown.
uint64_t SizeOfBlob(std::string_view reference);
std::shared_ptr<rocksdb::TablePropertiesCollectorFactory> NewTableSizesFactory();
// nullopt: the table has no readable property. Releases before 0.8.0 write none.
std::optional<SizeRows> SizesOfTable(const rocksdb::TableProperties& table);

}  // namespace kdb::rocks
