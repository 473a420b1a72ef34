// Has compactions make room in the files of large values only where there is some to be made.
// RocksDB 7.8 by itself moves a quarter of these values at every compaction that meets them,
// however little of their files is garbage: on a nearly idle group that is its whole state, again
// and again.
#pragma once

#include <rocksdb/db.h>
#include <rocksdb/env.h>
#include <rocksdb/metadata.h>

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <string>

namespace kdb::rocks {

class BlobGarbage {
 public:
  // Percent of what the files hold: collected from the first on, and until less than the second.
  static constexpr uint64_t kMost = 40;
  static constexpr uint64_t kLeast = 20;

  // To be called before a flush: the compactions that follow do as it says. On a disk that is short
  // of room those collect, too, that will find the garbage: of a flush that is mostly deletions.
  // They move no more than the disk has room for. Returns whether they collect. Thread-safe.
  bool Adjust(rocksdb::DB& db, bool is_short) {
    using Properties = rocksdb::DB::Properties;
    auto get = [&db](const std::string& property) {
      uint64_t value = 0;
      db.GetIntProperty(property, &value);
      return value;
    };
    const uint64_t bytes = get(Properties::kLiveBlobFileSize);
    const uint64_t percent = collects_ ? kLeast : kMost;
    const bool much = get(Properties::kLiveBlobFileGarbageSize) * 100 > bytes * percent;
    const uint64_t deletes = get(Properties::kNumDeletesActiveMemTable);
    const bool more = is_short && bytes > 0 && deletes > 0 &&
                      2 * deletes >= get(Properties::kNumEntriesActiveMemTable);
    const Oldest oldest = OldestThatFit(db);
    const bool worthwhile = is_short && oldest.garbage_bytes * 100 > oldest.bytes * kLeast;
    const bool collect = much || more || worthwhile;
    const uint64_t permille = collect ? oldest.permille : 0;
    const bool same_files = permille_.exchange(permille) == permille;
    if (collects_.exchange(collect) == collect && same_files) return collect;
    // In force also after an error, which is that of what records it.
    db.SetOptions({{"enable_blob_garbage_collection", collect ? "true" : "false"},
                   {"blob_garbage_collection_age_cutoff", std::to_string(permille) + "e-3"}})
        .PermitUncheckedError();
    return collect;
  }

 private:
  // The files whose values a compaction moves.
  struct Oldest {
    uint64_t permille = 0;  // of the number of files
    uint64_t bytes = 0;
    uint64_t garbage_bytes = 0;
  };

  // Takes a quarter of the files, or as many as have values for half of the free space.
  static Oldest OldestThatFit(rocksdb::DB& db) {
    constexpr uint64_t kLeastRoom = 4 << 20;  // a member's reserve is larger
    uint64_t free_bytes = 0;
    if (!db.GetEnv()->GetFreeSpace(db.GetName(), &free_bytes).ok()) free_bytes = 0;
    const uint64_t room = std::max(free_bytes / 2, kLeastRoom);
    rocksdb::ColumnFamilyMetaData meta;
    db.GetColumnFamilyMetaData(&meta);
    const size_t files = meta.blob_files.size();
    Oldest oldest{.permille = 250};
    for (size_t i = 0; i < files / 4; ++i) {
      const rocksdb::BlobMetaData& file = meta.blob_files[i];
      if (oldest.bytes + file.total_blob_bytes >
          room + oldest.garbage_bytes + file.garbage_blob_bytes) {
        oldest.permille = (1000 * i + files - 1) / files;
        break;
      }
      oldest.bytes += file.total_blob_bytes;
      oldest.garbage_bytes += file.garbage_blob_bytes;
    }
    return oldest;
  }

  std::atomic<bool> collects_ = false;
  std::atomic<uint64_t> permille_ = 0;
};

}  // namespace kdb::rocks
