#include "pkg/storage/key_learner.h"

#include <algorithm>
#include <memory>

namespace kdb::storage {
namespace {

constexpr size_t kRangeCosts = 20;  // as much as so many keys
// Bytes of records that are read for each byte of the cache at most. Beyond, values are so long
// that it would save little.
constexpr size_t kMostLearned = 16;

}  // namespace

KeyLearner::KeyLearner(KeyCache& cache, size_t cache_bytes, Ranges ranges)
    : cache_(cache), most_bytes_(kMostLearned * cache_bytes), ranges_(std::move(ranges)) {}

bool KeyLearner::Step(const Engine& engine, size_t most) {
  const std::unique_ptr<Snapshot> now = engine.NewSnapshot();  // whose scans leave caches alone
  for (size_t cost = 0; cost < most; cost += kRangeCosts) {
    if (progress_.ranges == ranges_.size()) {
      cache_.SetComplete();
      return false;
    }
    const auto& [begin, end] = ranges_[progress_.ranges];
    const auto it = now->NewScan(std::max(begin, progress_.next), end);
    KeyCache::Bulk keys(cache_);  // ends before the cache is said to be complete
    for (it->SeekToFirst(); it->Valid() && cost < most; it->Next(), ++cost) {
      if (!it->value().empty()) keys.Put(it->key(), it->value().front());
      progress_.bytes += it->key().size() + it->value().size();
    }
    // An error is for those who need what cannot be read.
    if (!it->status().ok() || cache_.full() || progress_.bytes > most_bytes_) return false;
    if (it->Valid()) {
      progress_.next = it->key();
    } else {
      ++progress_.ranges;
    }
  }
  return true;
}

}  // namespace kdb::storage
