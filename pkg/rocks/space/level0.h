// Decides when level 0 is compacted. Keys are spread by their hash, so each such compaction
// rewrites all of the next level, however little it adds. Writes want it seldom; reads want it
// soon, because they probe every file of level 0. Above all, the compaction must fit on the disk.
#pragma once

#include <rocksdb/db.h>

#include <atomic>
#include <cstdint>
#include <memory>
#include <vector>

#include "pkg/base/executor.h"
#include "pkg/base/mutex.h"
#include "pkg/rocks/space/disk_room.h"

namespace kdb::rocks {

// How many files of level 0 start a compaction. Bookkeeping only; not thread-safe.
class Level0Policy {
 public:
  static constexpr int kUsualFiles = 8;
  static constexpr int kMostFiles = 24;
  // Compacting this much takes about as long as probing one file for a key.
  static constexpr uint64_t kBytesPerProbe = 16;
  static constexpr uint64_t kFewestProbes = 1 << 19;  // that are worth a compaction

  struct Shape {
    int files = 0;            // of level 0, without those that are being compacted
    uint64_t bytes = 0;       // of these files
    uint64_t next_bytes = 0;  // of the level that they would be merged with
    bool sorted = false;      // see Layout::HasSortedWrites
  };

  explicit Level0Policy(int usual_files) : usual_files_(usual_files) {}

  // `reads`: since the last call.
  int Trigger(const Shape& shape, const DiskRoom& room, uint64_t reads);

 private:
  const int usual_files_;
  int files_ = 0;        // at the last call
  uint64_t probes_ = 0;  // that a compaction would have saved, since the last one
};

// Keeps a database's options in line with a Level0Policy. It also stops all automatic compactions
// while the largest might not fit; the Reclaimer then runs smaller ones. Thread-safe.
class Level0 {
 public:
  // `db` outlives it. It was opened with `options`, but without automatic compactions, so that none
  // starts before the constructor has looked at the disk.
  Level0(rocksdb::DB& db, const rocksdb::Options& options, MeasureRoom room);

  // Neither waits for a disk.
  void NoteGet() { NoteReads(1); }
  void NoteIterator() { NoteReads(kReadsPerIterator); }
  // A write may start a flush, and its file must not meet a trigger that was lowered for reads.
  void BeforeWrite();
  void Adjust();
  bool automatic() const { return automatic_; }
  // Writes should wait: level 0 has too many files, or its merge would take over half of the room.
  bool crowded() const { return crowded_; }

 private:
  static constexpr uint64_t kReadsPerIterator = 8;  // no filter spares it the blocks of a file
  static constexpr uint64_t kAdjustEveryReads = 1 << 17;

  void NoteReads(uint64_t count);

  rocksdb::DB& db_;
  const MeasureRoom room_;
  const bool may_compact_;
  const uint64_t other_compactions_;  // bytes of those that can run beside the largest
  const std::vector<rocksdb::CompressionType> compressions_;  // of level 0, the base, and the rest
  std::atomic<uint64_t> reads_ = 0;

  Mutex mu_;  // held while RocksDB records its options, so that the last decision stays in force
  Level0Policy policy_ ABSL_GUARDED_BY(mu_);
  uint64_t reads_counted_ ABSL_GUARDED_BY(mu_) = 0;
  bool dense_ ABSL_GUARDED_BY(mu_) = false;  // the base level has the final compression
  // These change under mu_.
  std::atomic<int> trigger_ = 0;
  std::atomic<bool> automatic_ = false;
  std::atomic<bool> crowded_ = false;
  std::atomic<uint64_t> version_ = 0;  // of the set of files at the last Adjust

  const std::unique_ptr<Executor> thread_ = NewThreadExecutor("level0");  // last: it ends first
};

}  // namespace kdb::rocks
