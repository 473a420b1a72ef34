#include "pkg/storage/range_walk.h"

#include <algorithm>
#include <memory>

#include "pkg/base/status.h"

namespace kdb::storage {
namespace {

// A seek and a KiB of bytes each cost as much as this many short records.
constexpr size_t kSeekCosts = 20;
constexpr size_t kKibibyteCosts = 2;

}  // namespace

// One iterator serves all ranges, and seeks only forwards. RocksDB steps over range-deleted records
// one by one, even past an iterator's end, so a seek for each range would pass them again and
// again.
absl::StatusOr<RangeWalk::State> RangeWalk::Step(const Engine& engine, size_t most, Visit visit) {
  if (progress_.ranges == ranges_.size()) return State::kComplete;
  const std::unique_ptr<Snapshot> now = engine.NewSnapshot();  // its scans leave caches alone
  const auto it = now->NewScan(std::max(ranges_[progress_.ranges].first, progress_.next),
                               ranges_.back().second);
  size_t cost = 0;
  for (it->SeekToFirst(); it->Valid() && cost < most;) {
    while (ranges_[progress_.ranges].second <= it->key()) ++progress_.ranges;
    if (const std::string& begin = ranges_[progress_.ranges].first; it->key() < begin) {
      it->Seek(begin);
      cost += kSeekCosts;
      continue;
    }
    if (!visit(it->key(), it->value())) return State::kGivenUp;
    const size_t bytes = it->key().size() + it->value().size();
    progress_.bytes += bytes;
    if (progress_.bytes > most_bytes_) return State::kGivenUp;
    cost += 1 + (kKibibyteCosts * bytes >> 10);
    it->Next();
  }
  KDB_RETURN_IF_ERROR(it->status());
  if (!it->Valid()) {
    progress_.ranges = ranges_.size();
    return State::kComplete;
  }
  progress_.next = it->key();
  return State::kUnderWay;
}

std::optional<size_t> RangeOf(std::span<const KeyRange> ranges, std::string_view key) {
  const auto range = std::ranges::partition_point(
      ranges, [key](const KeyRange& before) { return before.second <= key; });
  if (range == ranges.end() || range->first > key) return std::nullopt;
  return range - ranges.begin();
}

}  // namespace kdb::storage
