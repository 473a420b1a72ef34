// Finds the read errors that RocksDB's iterators lose before version 8.7.
//
// In both directions, their merge of the levels drops a level's error where it enters the next
// table, steps over range-deleted records, or seeks past a range deletion. It then goes on without
// that level: keys are missing, old values show, and deleted keys return (facebook/rocksdb#11782,
// #11786). No interface reveals this. So while an iterator moves, the files of env_adapter.h report
// to a check, which verifies each block itself.
#pragma once

#include <rocksdb/db.h>
#include <rocksdb/version.h>

#include <cstdint>
#include <memory>
#include <string_view>

#include "absl/status/status.h"

namespace kdb::rocks {

// Belongs to one iterator. Not thread-safe.
class TableReadCheck {
 public:
  // Move this iterator only in Run.
  std::unique_ptr<rocksdb::Iterator> NewIterator(rocksdb::DB& db, rocksdb::ReadOptions options);

  // Does nothing after an error, because RocksDB would not read the failed block again.
  template <typename Move>
  void Run(Move move) {
    if (!status_.ok()) return;
    if (kLosesErrors) current_ = this;
    move();
    current_ = nullptr;
  }
  // The first error. From then on, the iterator's position means nothing, and its status may be OK.
  const absl::Status& status() const { return status_; }

  // The rest is for the files of tables. Null outside of Run, and with a newer RocksDB.
  static TableReadCheck* current() { return current_; }

  void NoteError(const rocksdb::Status& error);
  // RocksDB keeps a table's file only if it can open the table. `file` just identifies it.
  void NoteOpening(const void* file) { opening_ = file; }
  void NoteClosed(const void* file, std::string_view path);
  // Once its table is open, each read must be one block: RocksDB must not read ahead by itself.
  // `bytes` are what a read of `wanted` bytes returned.
  void NoteRead(std::string_view path, uint64_t offset, size_t wanted, std::string_view bytes);

 private:
  static constexpr bool kLosesErrors = ROCKSDB_MAJOR * 100 + ROCKSDB_MINOR < 807;
  static inline constinit thread_local TableReadCheck* current_ = nullptr;

  absl::Status status_;
  const void* opening_ = nullptr;
};

}  // namespace kdb::rocks
