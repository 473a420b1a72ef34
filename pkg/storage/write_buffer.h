// An engine with a write buffer: changes stay in memory until there are many, and reach the engine
// below sorted, each key once. A key that is overwritten a thousand times costs that one insert.
//
// Two generations of changes are in memory. The younger one grows. The older one is written by a
// task of its own, and then only saves look-ups until the next takes its place. Range deletions
// wait in a generation like other changes, and hide the keys below it.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "pkg/base/executor.h"
#include "pkg/storage/engine.h"

namespace kdb::storage {

class DiskGauge;

struct BufferOptions {
  size_t bytes = 0;        // of memory: two generations, and the batch that writes one
  size_t key_bytes = 0;    // of memory for the keys that the engine below has (key_cache.h)
  size_t value_bytes = 0;  // and for its short values (value_cache.h)
  uint64_t seed = 0;       // of their hashes
  // [first, second), in order: where the keys are that FirstByte is asked for, and whose values are
  // worth keeping. The keys are read when the engine was opened, unless that is too much. At most
  // KeyCache::kTags ranges. Deleting whole ones, or anything between them, keeps the rest cached.
  // So does deleting up to about 100,000 records from within them; more empty the key cache.
  std::vector<std::pair<std::string, std::string>> key_ranges = {};
  // More ranges for the value cache alone, in order. Their values are kept once they are used.
  std::vector<std::pair<std::string, std::string>> value_ranges = {};
  // Has the caller of Write wait. While the older generation is being written and the younger one
  // fills up, every write pauses a little, so that none has to wait for all of it. Null: none does.
  std::function<void(std::chrono::nanoseconds)> pause = nullptr;
  // Called by the executor when a cache stops being filled because the engine cannot be read. Reads
  // and writes go on, and ask the engine for what the cache lacks. Must not call the engine.
  std::function<void(const absl::Status&)> on_fill_error = [](const absl::Status&) {};
  // Measures the look-ups that may reach the disk, and outlives the engine. It may be null.
  DiskGauge* disk = nullptr;
};

// As storage::Engine promises, with these differences:
// - A crash keeps what a generation ended with, or what was flushed.
// - Write may find out only later that the engine below cannot write: the next one then fails.
// - After a write that is far larger than a generation, the batch's Clear waits for a flush.
// - Only the writer may call Get for keys of `key_ranges`. Other threads read from snapshots.
//
// `executor` runs that task, and outlives the engine.
std::unique_ptr<Engine> NewBufferedEngine(std::unique_ptr<Engine> engine,
                                          const BufferOptions& options, Executor& executor);

}  // namespace kdb::storage
