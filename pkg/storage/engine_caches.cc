#include "pkg/storage/engine_caches.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <utility>

#include "pkg/base/check.h"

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
// Records that are read to find the keys in deleted parts of key ranges: about 50 ms.
constexpr size_t kMostReadForParts = 100'000;

// How deletions meet the key ranges.
struct Overlap {
  KeyCache::Tags whole;         // by the index of the key range
  std::vector<KeyRange> parts;  // of other key ranges, in order
};

Overlap OverlapOf(std::span<const KeyRange> ranges, std::span<const KeyRange> deleted) {
  Overlap overlap;
  for (const KeyRange& gone : deleted) {
    auto range = std::ranges::partition_point(
        ranges, [&gone](const KeyRange& before) { return before.second <= gone.first; });
    for (; range != ranges.end() && range->first < gone.second; ++range) {
      if (gone.first <= range->first && range->second <= gone.second) {
        overlap.whole.set(range - ranges.begin());
      } else {
        overlap.parts.emplace_back(std::max(gone.first, range->first),
                                   std::min(gone.second, range->second));
      }
    }
  }
  return overlap;
}

// Finds the tags of keys that come in ascending order. A key's tag is the index of its key range.
class TagCursor {
 public:
  explicit TagCursor(std::span<const KeyRange> ranges) : ranges_(ranges) {}

  std::optional<KeyCache::Tag> TagOf(std::string_view key) {
    while (at_ < ranges_.size() && ranges_[at_].second <= key) ++at_;
    if (at_ == ranges_.size() || key < ranges_[at_].first) return std::nullopt;
    return at_;
  }

 private:
  const std::span<const KeyRange> ranges_;
  KeyCache::Tag at_ = 0;
};

}  // namespace

EngineCaches::EngineCaches(const Engine& engine, const BufferOptions& options, GatedExecutor& role)
    : engine_(engine),
      role_(role),
      ranges_(options.key_ranges),
      value_ranges_(options.value_ranges),
      on_fill_error_(options.on_fill_error),
      keys_(options.key_bytes, options.seed),
      values_(options.value_bytes, options.seed),
      key_walk_(ranges_, kMostReadForKeys * options.key_bytes),
      value_walk_(ranges_, kMostReadForValues * options.value_bytes) {
  const size_t most = std::max(ranges_.size(), value_ranges_.size());
  KDB_CHECK(most <= KeyCache::kTags, "{} ranges are too many", most);
}

bool EngineCaches::IsKnownAbsent(std::string_view key) const {
  if (!keys_.complete() || !RangeOf(ranges_, key)) return false;
  const KeyCache::Answer known = keys_.Find(key);
  return known.certain && !known.first_byte;
}

// AddChanges raises the version before it changes a key, so the version is checked afterwards.
KeyCache::Answer EngineCaches::FindKey(std::string_view key, uint64_t version) const {
  if (!RangeOf(ranges_, key)) return {};
  const KeyCache::Answer known = keys_.Find(key);
  return values_.version() <= version ? known : KeyCache::Answer();
}

void EngineCaches::KeyMissed(std::string_view key, std::optional<char> first_byte) {
  key_misses_.fetch_add(1, std::memory_order_relaxed);
  if (!first_byte) return;
  if (const std::optional<size_t> range = RangeOf(ranges_, key)) {
    keys_.Put(key, *first_byte, static_cast<KeyCache::Tag>(*range));
  }
}

void EngineCaches::ValueMissed(std::string_view key, std::string_view value, uint64_t version) {
  if (!RangeOf(ranges_, key)) {
    if (RangeOf(value_ranges_, key)) values_.Fill(key, value, version);
    return;
  }
  if (!values_.Fill(key, value, version)) return;
  // One step waits at most: generations are written by the same role.
  if (values_wanted_ && ++value_misses_ == kMissesPerStep) role_.Post([this] { LearnValues(); });
}

void EngineCaches::AddChanges(const Generation& changes, uint64_t version, WriteBatch& batch) {
  const auto add_keys = [&](Memtable::Wanted wanted) { changes.table->AddTo(batch, wanted); };
  AddChanges(changes.ranges.get(), add_keys, version, batch);
}

void EngineCaches::AddChanges(const NetChanges& changes, uint64_t version, WriteBatch& batch) {
  const auto add_keys = [&](Memtable::Wanted wanted) { changes.LendTo(batch, wanted); };
  AddChanges(&changes.ranges(), add_keys, version, batch);
}

void EngineCaches::Forget() {
  values_.EraseIf([](std::string_view /*key*/) { return true; });
  keys_.Clear();
  key_walk_.Restart();
  StartLearning();
}

void EngineCaches::AddChanges(const DeletedRanges* deleted,
                              absl::FunctionRef<void(Memtable::Wanted)> add_keys, uint64_t version,
                              WriteBatch& batch) {
  bool has_values = values_.Advance(version);
  // The ranges go first: the changes that are left in them are newer.
  if (deleted != nullptr) {
    deleted->AddTo(batch);
    const Overlap values = OverlapOf(value_ranges_, deleted->Joined());
    const bool forgot_keys = ForgetKeys(deleted->Joined());
    if (forgot_keys || values.whole.any() || !values.parts.empty()) {
      has_values = has_values && values_.EraseIf([deleted](std::string_view key) {
        return deleted->Contains(key);
      });
    }
    if (forgot_keys) StartLearning();  // there may be room now
  }
  KeyCache::Bulk keys(keys_);
  TagCursor tags(ranges_), value_tags(value_ranges_);
  add_keys([&](std::string_view key, const Memtable::Change& newest) {
    if (deleted != nullptr && deleted->DeletedAfter(key, newest.moment)) return false;
    const std::optional<KeyCache::Tag> tag = tags.TagOf(key);
    if (tag) newest.deleted ? keys.Erase(key) : keys.Put(key, FirstByteOf(newest.value), *tag);
    if (!has_values || (!tag && !value_tags.TagOf(key))) return true;
    if (newest.deleted || newest.value.empty()) {
      values_.Erase(key);
    } else {
      values_.Offer(key, newest.value);
    }
    return true;
  });
}

bool EngineCaches::ForgetKeys(std::span<const KeyRange> deleted) {
  const Overlap overlap = OverlapOf(ranges_, deleted);
  if (overlap.whole.any()) keys_.EraseTagged(overlap.whole);
  if (overlap.parts.empty()) return overlap.whole.any();
  // Tags cannot name a part of a key range, but the engine still has its keys.
  RangeWalk walk(overlap.parts, SIZE_MAX);
  const RangeWalk::State state =
      Step(walk, kMostReadForParts, [this](std::string_view key, std::string_view) {
        keys_.Erase(key);
        return true;
      });
  if (state != RangeWalk::State::kComplete) {
    keys_.Clear();
    key_walk_.Restart();
  }
  return true;
}

void EngineCaches::StartLearning() {
  value_walk_.Restart();
  values_wanted_ = true;
  if (keys_.complete() || (learning_keys_ && !keys_.full())) return;
  keys_.Reopen();
  key_walk_.Restart();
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
    TagCursor tags(ranges_);
    return Step(key_walk_, most, [&](std::string_view key, std::string_view value) {
      keys.Put(key, FirstByteOf(value), *tags.TagOf(key));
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
