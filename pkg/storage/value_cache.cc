#include "pkg/storage/value_cache.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "pkg/base/mutant.h"
#include "pkg/base/mutex.h"
#include "pkg/base/random.h"
#include "pkg/storage/prefetch.h"
#include "pkg/storage/record_ring.h"
#include "pkg/storage/system_record.h"

namespace kdb::storage {
namespace {

constexpr size_t kFewestBytes = 16 << 10;
constexpr size_t kSegmentBytes = 4 << 20;  // at least, unless there is only one

SipKey ValueSeedOf(uint64_t seed) {
  Random random(~seed);
  return {random.Next(), random.Next()};
}

}  // namespace

class ValueCache::Segment {
 public:
  Segment(size_t bytes, RecordRing::Hasher hasher) : ring(bytes, std::move(hasher)) {}

  Mutex mu;
  RecordRing ring ABSL_GUARDED_BY(mu);
};

ValueCache::ValueCache(size_t bytes, uint64_t seed)
    : seed_(ValueSeedOf(seed)),
      max_system_bytes_(std::clamp(bytes / 16, kMaxRecordBytes, kMaxSystemRecordBytes)) {
  if (bytes < kFewestBytes) return;
  segments_.resize(std::max<size_t>(bytes / kSegmentBytes, 1));
  for (std::unique_ptr<Segment>& segment : segments_) {
    segment = std::make_unique<Segment>(bytes / segments_.size(),
                                        [this](std::string_view key) { return PlaceOf(key).hash; });
  }
}

ValueCache::~ValueCache() = default;

bool ValueCache::IsShort(std::string_view key, std::string_view value) const {
  const size_t bytes = key.size() + value.size();
  return bytes <= kMaxRecordBytes || (bytes <= max_system_bytes_ && key >= SystemRecordKey());
}

ValueCache::Place ValueCache::PlaceOf(std::string_view key) const {
  const uint64_t hash = SipHash24(seed_, key);
  return {*segments_[(hash >> 32) * segments_.size() >> 32], static_cast<uint32_t>(hash)};
}

bool ValueCache::Get(std::string_view key, uint64_t version, std::string* value) const {
  if (!used_ || !IsShort(key, {})) return false;
  const Place place = PlaceOf(key);
  MutexLock lock(place.segment.mu);
  if (version_ > version) return false;
  const std::optional<std::string_view> found = place.segment.ring.Find(key, place.hash);
  if (found) *value = *found;
  return found.has_value();
}

void ValueCache::Prefetch(std::span<const std::string_view> keys) const {
  if (!used_) return;
  std::vector<Place> places;
  std::vector<const char*> next;
  places.reserve(keys.size());
  next.reserve(keys.size());
  for (const std::string_view key : keys) {
    if (!IsShort(key, {})) continue;
    const Place& place = places.emplace_back(PlaceOf(key));
    MutexLock lock(place.segment.mu);
    next.push_back(place.segment.ring.AddressInIndex(place.hash));
  }
  PrefetchLines<char>(next, 1);
  next.clear();
  for (const Place& place : places) {
    MutexLock lock(place.segment.mu);
    next.push_back(place.segment.ring.AddressOfRecord(place.hash));
  }
  PrefetchLines<char>(next, 3);
}

bool ValueCache::Fill(std::string_view key, std::string_view value, uint64_t version) {
  if (segments_.empty() || !IsShort(key, value)) return false;
  const Place place = PlaceOf(key);
  MutexLock lock(place.segment.mu);
  // In this order: either Advance sees that the cache is used, or this sees its version.
  if (!used_) used_ = true;
  if (version_ != version) return false;
  place.segment.ring.Put(key, place.hash, value, RecordRing::WhenFull::kDropOldest);
  return true;
}

bool ValueCache::Advance(uint64_t version) {
  version_ = version;
  return used_;
}

bool ValueCache::Offer(std::string_view key, std::string_view value) {
  if (segments_.empty()) return false;
  if (!IsShort(key, value)) return Erase(key), true;
  const Place place = PlaceOf(key);
  MutexLock lock(place.segment.mu);
  if (!used_) used_ = true;
  return place.segment.ring.Put(key, place.hash, value, RecordRing::WhenFull::kForget);
}

void ValueCache::Erase(std::string_view key) {
  if (segments_.empty() || !IsShort(key, {}) || KDB_MUTANT(cache_keeps_deleted_value)) return;
  const Place place = PlaceOf(key);
  MutexLock lock(place.segment.mu);
  place.segment.ring.Erase(key, place.hash);
}

bool ValueCache::EraseIf(absl::FunctionRef<bool(std::string_view key)> doomed) {
  bool any_left = false;
  for (const std::unique_ptr<Segment>& segment : segments_) {
    MutexLock lock(segment->mu);
    segment->ring.EraseIf(doomed);
    any_left |= !segment->ring.empty();
  }
  // No reader has the new version yet, so Fill adds nothing meanwhile.
  used_ = any_left;
  return any_left;
}

}  // namespace kdb::storage
