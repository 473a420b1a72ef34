// An ordered key-value engine below the state machines: RocksDB in servers (pkg/rocks), memory in
// simulation.
//
// Durability: Write is NOT durable by itself (the raft log is); Flush makes all earlier writes
// durable. After a crash the engine holds a prefix of the writes, cut between two Write calls, and
// at least everything flushed.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "pkg/storage/partition_sizes.h"

namespace kdb::storage {

// Over the keys of [lower, upper) of one moment. key() and value() are valid until the next move.
class Iterator {
 public:
  virtual ~Iterator() = default;
  virtual bool Valid() const = 0;
  virtual void SeekToFirst() = 0;
  virtual void SeekToLast() = 0;
  virtual void Seek(std::string_view key) = 0;         // first key >= key
  virtual void SeekForPrev(std::string_view key) = 0;  // last key <= key
  virtual void Next() = 0;
  virtual void Prev() = 0;
  virtual std::string_view key() const = 0;
  virtual std::string_view value() const = 0;
  virtual absl::Status status()
      const = 0;  // of an iteration that ended: OK, or why it could not go on

  // Allows each move to give up after about `most` deleted keys. Call it before the first move,
  // and then move only forward.
  virtual void LimitSkips(size_t /*most*/) {}
  // If a move gave up, the iterator is not Valid, and no key that it missed is less than this one.
  virtual std::optional<std::string_view> gave_up_at() const { return std::nullopt; }
};

inline char FirstByteOf(std::string_view value) { return value.empty() ? '\0' : value.front(); }

class Reader {
 public:
  virtual ~Reader() = default;
  // True and *value set when the key is there; false when it is not.
  virtual absl::StatusOr<bool> Get(std::string_view key, std::string* value) const = 0;
  // As Get, but a snapshot may answer OUT_OF_RANGE instead of loading a value of 32 KiB or more.
  virtual absl::StatusOr<bool> GetSmall(std::string_view key, std::string* value) const {
    return Get(key, value);
  }
  // Of the key's value, '\0' of an empty one; none: the key is not there. An engine, which may know
  // it without the value, is asked by who writes to it.
  virtual absl::StatusOr<std::optional<char>> FirstByte(std::string_view key) const {
    std::string value;
    const absl::StatusOr<bool> found = Get(key, &value);
    if (!found.ok()) return found.status();
    return *found ? std::optional(FirstByteOf(value)) : std::nullopt;
  }
  // These keys will be read: what memory has of them comes into the processor's caches.
  virtual void Prefetch(std::span<const std::string_view> /*keys*/) const {}
  // `upper` empty: no upper bound. The iterator sees one moment and must not outlive the reader.
  virtual std::unique_ptr<Iterator> NewIterator(std::string_view lower,
                                                std::string_view upper) const = 0;
  // The same for a scan of everything: it does not push out of a cache what others need.
  virtual std::unique_ptr<Iterator> NewScan(std::string_view lower, std::string_view upper) const {
    return NewIterator(lower, upper);
  }
};

// Changes applied atomically, in order. Not thread-safe.
class WriteBatch {
 public:
  virtual ~WriteBatch() = default;
  virtual void Put(std::string_view key, std::string_view value) = 0;
  // The same of a key that the engine does not have.
  virtual void Insert(std::string_view key, std::string_view value) { Put(key, value); }
  virtual void Delete(std::string_view key) = 0;
  virtual void DeleteRange(std::string_view begin, std::string_view end) = 0;  // [begin, end)
  // While this is on, the caller keeps the bytes of the keys and values that it adds until the
  // batch is written. So the batch need not copy them.
  virtual void SetBorrowing(bool /*borrowing*/) {}
  virtual void Clear() = 0;
  virtual size_t bytes() const = 0;
  virtual size_t count() const = 0;
};

// A consistent view; lives at most as long as its engine. Thread-safe.
using Snapshot = Reader;

// The CRC-32C of files, by name.
using FileChecksums = std::map<std::string, uint32_t>;

// A directory that Checkpoint made, opened for reading alone.
class Copy : public Reader {
 public:
  // Reads the next of its files. True: that was the last, and all are what was written. DATA_LOSS:
  // this one is not.
  virtual absl::StatusOr<bool> VerifyNext() = 0;
  // Returns the checksums that VerifyNext compares, without reading the files. These files never
  // change.
  virtual absl::StatusOr<FileChecksums> Checksums() const { return FileChecksums(); }
};

// Thread-safe; Write from one thread at a time. Errors: DATA_LOSS (I/O, corruption),
// RESOURCE_EXHAUSTED (disk full), UNAVAILABLE (the process is out of descriptors or memory).
class Engine : public Reader {
 public:
  virtual std::unique_ptr<WriteBatch> NewBatch() = 0;
  virtual absl::Status Write(WriteBatch& batch) = 0;
  virtual std::unique_ptr<Snapshot> NewSnapshot() const = 0;
  // The same for a reader who cannot wait for a disk: what memory does not hold is OUT_OF_RANGE.
  virtual std::unique_ptr<Snapshot> NewMemorySnapshot() const { return NewSnapshot(); }
  // As Get, but only of what a crash now would keep (RocksDB's kPersistedTier).
  virtual absl::StatusOr<bool> GetPersisted(std::string_view key, std::string* value) const = 0;
  // Blocks until all earlier writes are durable. Concurrent Writes go on.
  virtual absl::Status Flush() = 0;
  // A durable copy of the present state in the new directory `dir` (hard links where possible).
  virtual absl::Status Checkpoint(const std::string& dir) = 0;
  // A copy that this or another engine of its kind made.
  virtual absl::StatusOr<std::unique_ptr<Copy>> OpenCopy(const std::string& dir) const = 0;
  virtual uint64_t ApproximateBytes() const = 0;
  // Estimates the live bytes of each partition. Replaced and deleted records may count for a while,
  // unless their whole partition was deleted. Engines on disks answer without a scan.
  virtual absl::StatusOr<PartitionSizes> ApproximateSizes() const { return SizesByScan(*this); }
  // Range deletions written and not yet flushed. The engine keeps them few, where they are dear
  // (design 2): Write starts a flush.
  virtual uint64_t UnflushedRangeDeletes() const = 0;
  // Starts to rewrite all files without their replaced and deleted records, and returns at once.
  virtual void StartCompaction() {}
  // The end is near: calls and background work that wait for descriptors or memory fail from now
  // on.
  virtual void StopWaiting() {}
};

}  // namespace kdb::storage
