#include "pkg/storage/engine_caches.h"

#include <chrono>
#include <utility>

namespace kdb::storage {
namespace {

// Bytes of records that are read for each byte of a cache at most. Beyond, values are so long that
// it would save little.
constexpr size_t kMostReadForKeys = 16;
constexpr size_t kMostReadForValues = 2;
// Keys are learned in steps of about a millisecond: a sixth of a processor.
constexpr size_t kLearnAtOnce = 2000;
constexpr std::chrono::microseconds kLearnPause{5000};
// While writes have to ask the engine: one look-up costs as much as learning fifty keys. The pause
// lets others take the lock.
constexpr size_t kLearnAtOnceInHurry = 20'000;
constexpr std::chrono::microseconds kLearnPauseInHurry{100};
constexpr size_t kMissesForHurry = 20;
// Reads that miss pay for learning values: a replica that nobody reads holds none.
constexpr size_t kMissesPerStep = 40;

}  // namespace

EngineCaches::EngineCaches(const Engine& engine, const BufferOptions& options, GatedExecutor& role)
    : engine_(engine),
      role_(role),
      ranges_(options.key_ranges),
      on_fill_error_(options.on_fill_error),
      keys_(options.key_bytes, options.seed),
      values_(options.value_bytes, options.seed),
      key_walk_(ranges_, kMostReadForKeys * options.key_bytes),
      value_walk_(ranges_, kMostReadForValues * options.value_bytes) {}

void EngineCaches::KeyMissed(std::string_view key, std::optional<char> first_byte) {
  key_misses_.fetch_add(1, std::memory_order_relaxed);
  if (first_byte) keys_.Put(key, *first_byte);
}

void EngineCaches::ValueMissed(std::string_view key, std::string_view value, uint64_t version) {
  if (!InRanges(ranges_, key) || !values_.Fill(key, value, version)) return;
  // One step waits at most: generations are written by the same role.
  if (values_wanted_ && ++value_misses_ == kMissesPerStep) role_.Post([this] { LearnValues(); });
}

void EngineCaches::AddChanges(const Memtable& changes, uint64_t version, WriteBatch& batch) {
  const bool has_values = values_.Advance(version);
  KeyCache::Bulk keys(keys_);
  changes.AddTo(batch, [&](std::string_view key, const Memtable::Change& newest) {
    // An empty value is that of a key of an index.
    if (newest.deleted) {
      keys.Erase(key);
    } else if (!newest.value.empty()) {
      keys.Put(key, newest.value.front());
    }
    if (!has_values) return true;
    if (newest.deleted || newest.value.empty()) {
      values_.Erase(key);
    } else {
      values_.Offer(key, newest.value);
    }
    return true;
  });
}

void EngineCaches::Restart() {
  keys_.Clear();
  values_.Clear();
  key_walk_.Restart();
  value_walk_.Restart();
  values_wanted_ = true;
  if (!ranges_.empty() && !std::exchange(learning_keys_, true)) LearnKeysLater();
}

RangeWalk::State EngineCaches::Step(RangeWalk& walk, size_t most, RangeWalk::Visit visit) {
  const absl::StatusOr<RangeWalk::State> state = walk.Step(engine_, most, visit);
  if (state.ok()) return *state;
  on_fill_error_(state.status());
  return RangeWalk::State::kGivenUp;
}

void EngineCaches::LearnKeysLater() {
  const bool hurry = key_misses_.exchange(0, std::memory_order_relaxed) >= kMissesForHurry;
  role_.PostAfter(hurry ? kLearnPauseInHurry : kLearnPause,
                  [this, hurry] { LearnKeys(hurry ? kLearnAtOnceInHurry : kLearnAtOnce); });
}

void EngineCaches::LearnKeys(size_t most) {
  MutexLock lock(engine_mu_);
  const RangeWalk::State state = [&]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(engine_mu_) {
    KeyCache::Bulk keys(keys_);  // ends before the cache is said to be complete
    return Step(key_walk_, most, [&](std::string_view key, std::string_view value) {
      if (!value.empty()) keys.Put(key, value.front());
      return !keys_.full();
    });
  }();
  if (state == RangeWalk::State::kComplete) keys_.SetComplete();
  learning_keys_ = state == RangeWalk::State::kUnderWay;
  if (learning_keys_) LearnKeysLater();
}

void EngineCaches::LearnValues() {
  MutexLock lock(engine_mu_);
  const RangeWalk::State state = Step(
      value_walk_, kLearnAtOnce,
      [this](std::string_view key, std::string_view value) { return values_.Offer(key, value); });
  values_wanted_ = state == RangeWalk::State::kUnderWay;
  if (!values_wanted_) {
    value_misses_ = 0;
  } else if ((value_misses_ -= kMissesPerStep) >= kMissesPerStep) {
    role_.Post([this] { LearnValues(); });
  }
}

}  // namespace kdb::storage
