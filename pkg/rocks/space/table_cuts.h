// Cuts the output of compactions into tables.
//
// - The system records begin a table. Every flush has one, and they sort last. A table that held
//   them with other records would overlap all that a sorted load writes later.
// - The output of DB::CompactFiles is also cut at given keys. That call ignores the level below its
//   output, so a small table could overlap more than fits on the disk.
#pragma once

#include <rocksdb/sst_partitioner.h>

#include <algorithm>
#include <cstddef>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "pkg/storage/system_record.h"

namespace kdb::rocks {

// Only the thread that calls CompactFiles uses the keys.
class TableCuts final : public rocksdb::SstPartitionerFactory {
 public:
  // `keys` are sorted. Each one begins a new table.
  void Set(std::vector<std::string> keys) { keys_ = std::move(keys); }

  std::unique_ptr<rocksdb::SstPartitioner> CreatePartitioner(
      const rocksdb::SstPartitioner::Context& context) const override {
    std::vector<std::string> keys;
    if (context.is_manual_compaction) keys = keys_;
    const std::string system(storage::SystemRecordKey());
    keys.insert(std::ranges::lower_bound(keys, system), system);
    return std::make_unique<Cutter>(std::move(keys));
  }
  const char* Name() const override { return "kdb.cuts"; }

 private:
  class Cutter final : public rocksdb::SstPartitioner {
   public:
    explicit Cutter(std::vector<std::string> keys) : keys_(std::move(keys)) {}

    rocksdb::PartitionerResult ShouldPartition(const rocksdb::PartitionerRequest& at) override {
      while (next_ < keys_.size() && at.prev_user_key->compare(keys_[next_]) >= 0) ++next_;
      const bool cut = next_ < keys_.size() && at.current_user_key->compare(keys_[next_]) >= 0;
      return cut ? rocksdb::kRequired : rocksdb::kNotRequired;
    }
    bool CanDoTrivialMove(const rocksdb::Slice& first, const rocksdb::Slice& last) override {
      const auto cut = std::ranges::upper_bound(keys_, first.ToString());
      return cut == keys_.end() || last.compare(*cut) < 0;
    }
    const char* Name() const override { return "kdb.cuts"; }

   private:
    const std::vector<std::string> keys_;
    size_t next_ = 0;
  };

  std::vector<std::string> keys_;
};

}  // namespace kdb::rocks
