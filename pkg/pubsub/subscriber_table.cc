#include "pkg/pubsub/subscriber_table.h"

#include <set>

namespace kdb::pubsub {
namespace {

using redis::SubscriberCounts;

size_t BytesOfRow(std::string_view name, uint64_t subscribers) {
  if (subscribers == 0) return 0;
  std::string row;
  SubscriberCounts::AppendRow(row, SubscriberCounts::Kind::kChannel, name, subscribers);
  return row.size();
}

}  // namespace

void SubscriberTable::Set(Kind kind, std::string_view name, uint64_t subscribers) {
  MutexLock lock(mu_);
  Counts& counts = counts_[static_cast<size_t>(kind)];
  const auto row = counts.try_emplace(std::string(name), 0).first;
  const size_t before = BytesOfRow(name, row->second), after = BytesOfRow(name, subscribers);
  bytes_ = bytes_ + after - before;
  if (kind == Kind::kPattern) pattern_bytes_ = pattern_bytes_ + after - before;
  row->second = subscribers;
  if (subscribers == 0) counts.erase(row);
  all_.clear();
}

std::string SubscriberTable::All() const {
  MutexLock lock(mu_);
  return AllLocked();
}

const std::string& SubscriberTable::AllLocked() const {
  if (!all_.empty()) return all_;
  if (!FitsLocked()) return all_.assign(1, SubscriberCounts::kTooMany);
  SubscriberCounts all;
  for (const Kind kind : {Kind::kChannel, Kind::kPattern, Kind::kShardChannel}) {
    for (const auto& [name, subscribers] : OfLocked(kind)) all.Add(kind, name, subscribers);
  }
  return all_ = all.encoded();
}

std::string SubscriberTable::Select(std::span<const std::string_view> channels,
                                    bool wants_all) const {
  MutexLock lock(mu_);
  const bool fits = FitsLocked();
  if ((wants_all && fits) || pattern_bytes_ >= SubscriberCounts::kMaxBytes) return AllLocked();
  std::string out(1, fits ? SubscriberCounts::kSelected : SubscriberCounts::kTooMany);
  for (const auto& [pattern, subscribers] : OfLocked(Kind::kPattern)) {
    SubscriberCounts::AppendRow(out, Kind::kPattern, pattern, subscribers);
  }
  const size_t limit = fits ? bytes_.load() : kMaxSelectionBytes;
  std::set<std::string_view> seen;
  for (const std::string_view channel : channels) {
    if (out.size() > limit) break;
    if (seen.insert(channel).second) AppendChannelLocked(out, channel);
  }
  return fits && out.size() > limit ? AllLocked() : out;
}

// A channel without subscribers has a row too, which tells it from one that was not selected.
void SubscriberTable::AppendChannelLocked(std::string& out, std::string_view channel) const {
  for (const Kind kind : {Kind::kChannel, Kind::kShardChannel}) {
    const auto row = OfLocked(kind).find(channel);
    const uint64_t subscribers = row == OfLocked(kind).end() ? 0 : row->second;
    if (subscribers > 0 || kind == Kind::kChannel) {
      SubscriberCounts::AppendRow(out, kind, channel, subscribers);
    }
  }
}

}  // namespace kdb::pubsub
