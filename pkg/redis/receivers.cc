#include "pkg/redis/receivers.h"

#include <algorithm>

#include "pkg/base/coding.h"
#include "pkg/redis/glob.h"
#include "pkg/redis/subscriber_counts.h"

namespace kdb::redis {

std::optional<int64_t> Receivers::Count(std::string_view channel, bool shard_channel,
                                        bool may_defer) {
  if (!std::exchange(decoded_, true)) Decode();
  const auto found = channels_.find(channel);
  if (found == channels_.end() && !encoded_.starts_with(SubscriberCounts::kComplete)) {
    if (!may_defer || !SubscriberCounts::IsPartial(encoded_)) return kUnknown;
    const bool selected = encoded_.starts_with(SubscriberCounts::kSelected);
    need_ = selected ? Publishers::Need::kAllNames : Publishers::Need::kArguments;
    return std::nullopt;
  }
  const Channel counts = found == channels_.end() ? Channel() : found->second;
  if (shard_channel) return counts.shard_subscribers;
  const std::optional<int64_t> by_pattern = CountByPattern(channel);
  return by_pattern ? counts.subscribers + *by_pattern : kUnknown;
}

// Damaged bytes count as no bytes.
void Receivers::Decode() {
  using Kind = SubscriberCounts::Kind;
  ByteReader in(encoded_);
  bool sound = in.Little<uint8_t>() <= SubscriberCounts::kSelected;
  while (sound && in.ok() && !in.rest().empty()) {
    const auto kind = static_cast<Kind>(in.Little<uint8_t>());
    const std::string_view name = in.LengthPrefixed();
    const auto subscribers = static_cast<int64_t>(std::min<uint64_t>(in.Varint(), UINT32_MAX));
    if (kind == Kind::kPattern) patterns_.emplace_back(name, subscribers);
    if (kind == Kind::kChannel) channels_[name].subscribers = subscribers;
    if (kind == Kind::kShardChannel) channels_[name].shard_subscribers = subscribers;
    sound = kind <= Kind::kShardChannel;
  }
  if (sound && in.ok()) return;
  encoded_ = {};
  channels_.clear();
}

// Scripts do not pay for this work, so other clients' patterns cannot make a script fail.
std::optional<int64_t> Receivers::CountByPattern(std::string_view channel) {
  const auto spend = [this](int64_t comparisons) {
    return (comparisons_left_ -= comparisons) >= 0;
  };
  int64_t receivers = 0;
  for (const auto& [pattern, subscribers] : patterns_) {
    if (spend(1) && GlobMatch(pattern, channel, spend)) receivers += subscribers;
    if (comparisons_left_ < 0) return std::nullopt;
  }
  return receivers;
}

}  // namespace kdb::redis
