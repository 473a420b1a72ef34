// Cuts the output of DB::CompactFiles at given keys. Unlike RocksDB's own compactions, that call
// ignores the level below its output. A small table could then overlap more than fits on the disk.
#pragma once

#include <rocksdb/sst_partitioner.h>

#include <cstddef>
#include <memory>
#include <string>
#include <utility>
#include <vector>

namespace kdb::rocks {

// Only the thread that calls CompactFiles uses the keys.
class TableCuts final : public rocksdb::SstPartitionerFactory {
 public:
  // `keys` are sorted. Each one begins a new table.
  void Set(std::vector<std::string> keys) { keys_ = std::move(keys); }

  std::unique_ptr<rocksdb::SstPartitioner> CreatePartitioner(
      const rocksdb::SstPartitioner::Context& context) const override {
    return context.is_manual_compaction ? std::make_unique<Cutter>(keys_) : nullptr;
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
    bool CanDoTrivialMove(const rocksdb::Slice&, const rocksdb::Slice&) override { return false; }
    const char* Name() const override { return "kdb.cuts"; }

   private:
    const std::vector<std::string> keys_;
    size_t next_ = 0;
  };

  std::vector<std::string> keys_;
};

}  // namespace kdb::rocks
