// A property of each table: a few of its records, drawn in proportion to their bytes. Looking them
// up later tells how much of the table is dead. A count of tombstones cannot tell that, because one
// tombstone may hide ten bytes or ten megabytes.
//
// The property is a list of samples, each with varints for the kind, the bytes, the sequence number
// and the key's length, and then the key.
#pragma once

#include <rocksdb/table_properties.h>

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

namespace kdb::rocks {

struct Sample {
  enum class Kind : uint8_t { kRecord = 0, kBlob = 1, kTombstone = 2 };

  Kind kind = Kind::kRecord;
  uint64_t bytes = 0;  // that the sample stands for: in blob files for kBlob, else in the table
  uint64_t sequence = 0;
  std::string key;  // empty: too long to keep
};

// Its collectors also ask RocksDB to compact each table that has a range deletion.
std::shared_ptr<rocksdb::TablePropertiesCollectorFactory> NewTableSamplesFactory();
// nullopt: the table has no readable property. Releases before 0.9.0 write none.
std::optional<std::vector<Sample>> SamplesOfTable(const rocksdb::TableProperties& table);

}  // namespace kdb::rocks
