// Has tables of deletions merged with what they delete soon after they are written. RocksDB by
// itself waits for more tables, which on a nearly full disk may never come: writes are refused
// there until deletions have given room back.
#pragma once

#include <rocksdb/table_properties.h>

#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>

#include "pkg/env/file_system.h"

namespace kdb::rocks {

// Deletions of single keys may wait while a disk has this much free: a fifth of it. A small disk
// needs more, because its server refuses writes earlier (cmd/process/disk_sizes.h).
constexpr uint64_t AmpleRoomOn(uint64_t total_bytes) {
  return std::max(total_bytes / 5, std::clamp<uint64_t>(total_bytes / 3, 16 << 20, 56 << 20));
}

inline bool IsShortOfRoom(FileSystem& fs, const std::string& dir) {
  const absl::StatusOr<FileSystem::Space> space = fs.DiskSpace(dir);
  return space.ok() && space->total_bytes > 0 &&
         space->available_bytes < AmpleRoomOn(space->total_bytes);
}

class ReclaimFactory final : public rocksdb::TablePropertiesCollectorFactory {
 public:
  // `fs` outlives it.
  ReclaimFactory(FileSystem& fs, std::string dir) : fs_(fs), dir_(std::move(dir)) {}

  rocksdb::TablePropertiesCollector* CreateTablePropertiesCollector(Context) override {
    return new Collector(IsShortOfRoom(fs_, dir_));
  }
  const char* Name() const override { return "kdb.reclaim"; }

 private:
  class Collector final : public rocksdb::TablePropertiesCollector {
   public:
    explicit Collector(bool is_short) : is_short_(is_short) {}

    rocksdb::Status AddUserKey(const rocksdb::Slice&, const rocksdb::Slice&,
                               rocksdb::EntryType type, rocksdb::SequenceNumber,
                               uint64_t) override {
      ++entries_;
      deletes_ += type == rocksdb::kEntryDelete;
      has_range_ |= type == rocksdb::kEntryRangeDeletion;
      return rocksdb::Status::OK();
    }
    rocksdb::Status Finish(rocksdb::UserCollectedProperties*) override {
      return rocksdb::Status::OK();
    }
    rocksdb::UserCollectedProperties GetReadableProperties() const override { return {}; }
    const char* Name() const override { return "kdb.reclaim"; }
    // Not asked of the last level, where nothing is left to delete.
    bool NeedCompact() const override {
      return has_range_ || (is_short_ && 2 * deletes_ >= entries_);
    }

   private:
    const bool is_short_;
    uint64_t entries_ = 0;
    uint64_t deletes_ = 0;
    bool has_range_ = false;
  };

  FileSystem& fs_;
  const std::string dir_;
};

}  // namespace kdb::rocks
