// What the write buffer (write_buffer.h) knows of the engine below it without asking: its keys, and
// short values. This keeps both caches true to the engine, and fills them in the background.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "pkg/base/gated_executor.h"
#include "pkg/base/mutex.h"
#include "pkg/storage/engine.h"
#include "pkg/storage/generation.h"
#include "pkg/storage/key_cache.h"
#include "pkg/storage/net_changes.h"
#include "pkg/storage/range_walk.h"
#include "pkg/storage/value_cache.h"
#include "pkg/storage/write_buffer.h"

namespace kdb::storage {

// Thread-safe. The caches hold only keys of BufferOptions' ranges, so deleting other ranges
// costs them nothing.
class EngineCaches {
 public:
  // `engine` outlives it; `role` is closed before it ends.
  EngineCaches(const Engine& engine, const BufferOptions& options, GatedExecutor& role);

  const KeyCache& keys() const { return keys_; }
  const ValueCache& values() const { return values_; }
  bool InKeyRanges(std::string_view key) const { return RangeOf(ranges_, key).has_value(); }
  // Whether the key cache is sure that the engine lacks the key.
  bool IsKnownAbsent(std::string_view key) const;
  // The answer is not certain if the caches are newer than `version` of the engine.
  KeyCache::Answer FindKey(std::string_view key, uint64_t version) const;

  // The engine had to be asked. Of a key, by who writes, so that nobody changes it meanwhile; of a
  // value, by a reader of that version of the engine.
  void KeyMissed(std::string_view key, std::optional<char> first_byte);
  void ValueMissed(std::string_view key, std::string_view value, uint64_t version);

  // Held by who writes to the engine.
  Mutex& engine_mu() ABSL_LOCK_RETURNED(engine_mu_) { return engine_mu_; }
  // Adds `changes` to the batch that makes `version` of the engine. The caches change before the
  // engine does: until then, readers ask `changes` first.
  void AddChanges(const Generation& changes, uint64_t version, WriteBatch& batch)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(engine_mu_);
  // The same for changes that no generation has. Readers of earlier versions then ask the engine.
  // The batch borrows the bytes. If its write fails, the caller must call Forget.
  void AddChanges(const NetChanges& changes, uint64_t version, WriteBatch& batch)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(engine_mu_);
  // Empties both caches, and starts to fill them again.
  void Forget() ABSL_EXCLUSIVE_LOCKS_REQUIRED(engine_mu_);
  // Starts to fill the caches in the background. They keep their contents.
  void StartLearning() ABSL_EXCLUSIVE_LOCKS_REQUIRED(engine_mu_);

 private:
  // `deleted` may be null. `add_keys` adds the wanted changes of keys to `batch`, in their order.
  void AddChanges(const DeletedRanges* deleted, absl::FunctionRef<void(Memtable::Wanted)> add_keys,
                  uint64_t version, WriteBatch& batch) ABSL_EXCLUSIVE_LOCKS_REQUIRED(engine_mu_);
  // Erases the keys of `deleted` from the key cache. False: no key range was touched.
  bool ForgetKeys(std::span<const KeyRange> deleted) ABSL_EXCLUSIVE_LOCKS_REQUIRED(engine_mu_);
  void LearnKeysLater();
  void LearnKeys(size_t most);
  void LearnValues();
  // An error is reported, and ends the walk.
  RangeWalk::State Step(RangeWalk& walk, size_t most, RangeWalk::Visit visit)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(engine_mu_);

  const Engine& engine_;
  GatedExecutor& role_;
  const std::vector<RangeWalk::Range> ranges_;
  const std::vector<RangeWalk::Range> value_ranges_;
  const std::function<void(const absl::Status&)> on_fill_error_;
  KeyCache keys_;
  ValueCache values_;
  std::atomic<size_t> key_misses_ = 0;       // since the last step of learning
  std::atomic<size_t> value_misses_ = 0;     // for which no step was taken yet
  std::atomic<bool> values_wanted_ = false;  // there are more to learn, and room for them

  Mutex engine_mu_;
  RangeWalk key_walk_ ABSL_GUARDED_BY(engine_mu_);
  RangeWalk value_walk_ ABSL_GUARDED_BY(engine_mu_);
  bool learning_keys_ ABSL_GUARDED_BY(engine_mu_) = false;
};

}  // namespace kdb::storage
