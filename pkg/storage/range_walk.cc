#include "pkg/storage/range_walk.h"

#include <algorithm>
#include <memory>

#include "pkg/base/status.h"

namespace kdb::storage {
namespace {

// Each costs as much as so many short records.
constexpr size_t kRangeCosts = 20;
constexpr size_t kKibibyteCosts = 2;

}  // namespace

absl::StatusOr<RangeWalk::State> RangeWalk::Step(const Engine& engine, size_t most, Visit visit) {
  const std::unique_ptr<Snapshot> now = engine.NewSnapshot();  // whose scans leave caches alone
  for (size_t cost = 0; cost < most; cost += kRangeCosts) {
    if (progress_.ranges == ranges_.size()) return State::kComplete;
    const auto& [begin, end] = ranges_[progress_.ranges];
    const auto it = now->NewScan(std::max(begin, progress_.next), end);
    for (it->SeekToFirst(); it->Valid() && cost < most; it->Next()) {
      if (!visit(it->key(), it->value())) return State::kGivenUp;
      const size_t bytes = it->key().size() + it->value().size();
      progress_.bytes += bytes;
      cost += 1 + (kKibibyteCosts * bytes >> 10);
    }
    KDB_RETURN_IF_ERROR(it->status());
    if (progress_.bytes > most_bytes_) return State::kGivenUp;
    if (it->Valid()) {
      progress_.next = it->key();
    } else {
      ++progress_.ranges;
    }
  }
  return State::kUnderWay;
}

std::optional<size_t> RangeOf(std::span<const KeyRange> ranges, std::string_view key) {
  const auto range = std::ranges::partition_point(
      ranges, [key](const KeyRange& before) { return before.second <= key; });
  if (range == ranges.end() || range->first > key) return std::nullopt;
  return range - ranges.begin();
}

}  // namespace kdb::storage
