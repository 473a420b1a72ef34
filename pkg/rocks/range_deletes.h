// Knows when no range deletion is left in the database, which is most of the time. Then iterators
// are told to pass them over, for with them RocksDB 7.8 loses errors: where an iterator goes on to
// the next file of a level, and that cannot be read, it skips the level's rest without a word
// (MergingIterator::SkipNextDeleted; mended in 8.5.1, facebook/rocksdb#11782).
#pragma once

#include <rocksdb/db.h>
#include <rocksdb/listener.h>

#include <algorithm>
#include <atomic>
#include <set>
#include <string>

#include "pkg/base/mutex.h"

namespace kdb::rocks {

// Thread-safe; one thread writes to the database.
class RangeDeletes final : public rocksdb::EventListener {
 public:
  // False: a snapshot taken before this call holds none.
  bool MayExist() const { return written_ > flushed_ || tables_with_some_ > 0; }

  // Before and after a write that has some.
  void BeginWrite() { written_ = UINT64_MAX; }
  void EndWrite(const rocksdb::DB& db) { written_ = db.GetLatestSequenceNumber(); }

  // From now on MayExist is true.
  void AssumeSome() { Note("unknown", true); }

  // Takes the tables that exist when the database is opened.
  void Load(const rocksdb::TablePropertiesCollection& tables) {
    for (const auto& [path, properties] : tables) Note(path, properties->num_range_deletions > 0);
  }

  void OnTableFileCreated(const rocksdb::TableFileCreationInfo& info) override {
    Note(info.file_path, info.status.ok() && info.table_properties.num_range_deletions > 0);
  }
  void OnTableFileDeleted(const rocksdb::TableFileDeletionInfo& info) override {
    Note(info.file_path, false);
  }
  void OnFlushCompleted(rocksdb::DB*, const rocksdb::FlushJobInfo& info) override {
    flushed_ = std::max<uint64_t>(flushed_, info.largest_seqno);
  }

 private:
  void Note(const std::string& path, bool has_some) {
    const std::string name = path.substr(path.rfind('/') + 1);
    MutexLock lock(mu_);
    has_some ? void(tables_.insert(name)) : void(tables_.erase(name));
    tables_with_some_ = tables_.size();
  }

  // Sequence numbers: of the last one written, and up to where memory was flushed.
  std::atomic<uint64_t> written_ = 0;
  std::atomic<uint64_t> flushed_ = 0;

  Mutex mu_;
  std::set<std::string> tables_ ABSL_GUARDED_BY(mu_);  // files that hold some
  std::atomic<size_t> tables_with_some_ = 0;
};

}  // namespace kdb::rocks
