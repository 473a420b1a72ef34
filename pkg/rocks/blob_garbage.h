// Has compactions make room in the files of large values only where there is some to be made.
// RocksDB 7.8 by itself moves a quarter of these values at every compaction that meets them,
// however little of their files is garbage: on a nearly idle group that is its whole state, again
// and again.
#pragma once

#include <rocksdb/db.h>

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
  // Returns whether they collect. Thread-safe.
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
    const bool collect = much || more;
    if (collects_.exchange(collect) == collect) return collect;
    // In force also after an error, which is that of what records it.
    db.SetOptions({{"enable_blob_garbage_collection", collect ? "true" : "false"}})
        .PermitUncheckedError();
    return collect;
  }

 private:
  std::atomic<bool> collects_ = false;
};

}  // namespace kdb::rocks
