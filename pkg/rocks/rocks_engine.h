// The storage engine over RocksDB: one column family, RocksDB's own log off (the raft log is ours).
#pragma once

#include <memory>
#include <string>

#include "pkg/env/file_system.h"
#include "pkg/storage/engine.h"

namespace kdb::obs {
class Registry;
}

namespace kdb::rocks {

class ReadWatch;

// The limits at which the engine's owner refuses writes.
struct DiskLimits {
  uint64_t full_percent = 90;  // from here on, space is reclaimed without a rest
  uint64_t reserve_bytes = 0;  // compactions leave this much free, unless none would fit
};

struct Options {
  uint64_t block_cache_bytes = 128 << 20;
  uint64_t memtable_bytes = 64 << 20;
  unsigned cores = 1;  // compactions use up to half of them
  DiskLimits disk = {};
  obs::Registry* metrics = nullptr;  // gets kdb_rocksdb_*, and outlives the engine; may be null
  ReadWatch* reads = nullptr;        // outlives the engine; may be null
};

// What the engine adds to the contract of storage::Engine:
// - Destroying it does not flush: the owner flushes at a clean shutdown.
// - A thread gives the space of dead records back (space/reclaimer.h).
// - Write starts a flush by itself when 200 range deletions wait for one.
// - What is read from files, by readers and by compactions, is checked: damage is DATA_LOSS, and
//   IsDamage. A read that met it says so, and after a compaction did every Write and Flush.
// - After a full disk (RESOURCE_EXHAUSTED), or without a descriptor or memory (UNAVAILABLE),
//   nothing is lost; every later Write or Flush tries again, and goes on when there is room for all
//   that waits in memory. After DATA_LOSS or ABORTED every Write fails until the process starts
//   again. Background work waits for descriptors and memory (patience.h).
// - What a file grew by reaches the disk from its beginning on, perhaps behind the new size, as on
//   ext4 and XFS: zeros may be in place of its end after a power failure (manifest_tail.h). A file
//   system that leaves holes, or old blocks, may tear RocksDB's MANIFEST: DATA_LOSS at the start.
// - Tables have one format with every RocksDB (rocks_options.h), but the MANIFEST does not.
//   RocksDB 7.8 may be unable to open what 9.10 wrote.
//
// Opens or creates the database in `dir` through `fs`, which outlives the engine. DATA_LOSS on
// corruption, with RocksDB's message. UNIMPLEMENTED: the installed RocksDB does not know the format
// of a file.
absl::StatusOr<std::unique_ptr<storage::Engine>> OpenRocksEngine(FileSystem& fs,
                                                                 const std::string& dir,
                                                                 const Options& options);

}  // namespace kdb::rocks
