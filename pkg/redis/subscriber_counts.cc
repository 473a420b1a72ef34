#include "pkg/redis/subscriber_counts.h"

#include <map>
#include <optional>

#include "pkg/base/coding.h"
#include "pkg/redis/glob.h"

namespace kdb::redis {
namespace {

using CountsByName = std::map<std::string_view, uint64_t>;

SubscriberCounts::Kind KindAskedBy(const Command& command) {
  using Kind = SubscriberCounts::Kind;
  if (command.name == "pubsub|numpat") return Kind::kPattern;
  return command.name.starts_with("pubsub|shard") ? Kind::kShardChannel : Kind::kChannel;
}

std::optional<CountsByName> DecodeCounts(std::string_view rows, SubscriberCounts::Kind kind) {
  CountsByName counts;
  ByteReader in(rows);
  while (in.ok() && !in.rest().empty()) {
    const bool wanted = in.Little<uint8_t>() == static_cast<uint8_t>(kind);
    const std::string_view name = in.LengthPrefixed();
    const uint64_t subscribers = in.Varint();
    if (wanted) counts[name] = subscribers;
  }
  return in.ok() ? std::optional(std::move(counts)) : std::nullopt;
}

}  // namespace

void SubscriberCounts::AppendRow(std::string& out, Kind kind, std::string_view name,
                                 uint64_t subscribers) {
  AppendLittle(out, static_cast<uint8_t>(kind));
  AppendLengthPrefixed(out, name);
  AppendVarint(out, subscribers);
}

bool SubscriberCounts::Add(Kind kind, std::string_view name, uint64_t subscribers) {
  if (encoded_.front() == kTooMany) return false;
  AppendRow(encoded_, kind, name, subscribers);
  if (encoded_.size() <= kMaxBytes) return true;
  encoded_.assign(1, kTooMany);
  return false;
}

void SubscriberCounts::Answer(std::string_view encoded, const Command& command,
                              std::span<const std::string_view> args, resp::ReplyWriter& reply) {
  std::optional<CountsByName> counts;
  if (encoded.starts_with(kComplete))
    counts = DecodeCounts(encoded.substr(1), KindAskedBy(command));
  if (!counts) {
    return reply.Error(
        "ERR PUBSUB works in scripts only while all subscribed names take less than 64 KiB");
  }
  const std::span<const std::string_view> names = args.subspan(2);
  if (command.name == "pubsub|numpat") return reply.Integer(static_cast<int64_t>(counts->size()));
  if (command.name.ends_with("numsub")) {
    reply.Array(2 * names.size());
    for (const std::string_view name : names) {
      const auto found = counts->find(name);
      reply.Bulk(name);
      reply.Integer(found == counts->end() ? 0 : static_cast<int64_t>(found->second));
    }
    return;
  }
  if (names.size() > 1) return reply.Error("ERR PUBSUB CHANNELS takes at most one pattern");
  std::erase_if(*counts, [names](const auto& count) {
    return !names.empty() && !GlobMatch(names.front(), count.first);
  });
  reply.Array(counts->size());
  for (const auto& [name, subscribers] : *counts) reply.Bulk(name);
}

}  // namespace kdb::redis
