// CLUSTER SLOT-STATS, from the groups' reports to meta. Groups measure their own slots, each of
// which spans 16 of Redis Cluster. The first of the 16 gets the figures, so that sums stay right.
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <numeric>
#include <string>
#include <utility>
#include <vector>

#include "pkg/base/status.h"
#include "pkg/proxy/commands/local_command.h"
#include "pkg/redis/arguments.h"
#include "pkg/redis/table/cluster_rows.h"
#include "pkg/shard/slot.h"

namespace kdb::proxy {
namespace {

constexpr std::array<std::string_view, 3> kSlotMetrics = {"key-count", "memory-bytes", "cpu-usec"};
using SlotFigures = std::array<uint64_t, kSlotMetrics.size()>;

struct SlotStatsQuery {
  size_t first = 0;
  size_t count = redis::kClusterSlots;
  bool ordered = false;
  size_t metric = 0;
  bool ascending = false;
};

absl::StatusOr<SlotStatsQuery> ParseSlotsRange(redis::Arguments args) {
  constexpr char kBadSlot[] = "ERR Invalid or out of range slot";
  KDB_ASSIGN_OR_RETURN(const uint64_t first, args.Between(0, redis::kClusterSlots - 1, kBadSlot));
  KDB_ASSIGN_OR_RETURN(const uint64_t last, args.Between(0, redis::kClusterSlots - 1, kBadSlot));
  if (first <= last) return SlotStatsQuery{.first = first, .count = last - first + 1};
  return redis::ClientError(
      fmt::format("ERR Start slot number {} is greater than end slot number {}", first, last));
}

absl::StatusOr<SlotStatsQuery> ParseSlotsOrder(redis::Arguments args) {
  constexpr char kBadLimit[] =
      "ERR Limit has to lie in between 1 and 16384 (maximum number of slots).";
  SlotStatsQuery query{.ordered = true};
  while (!args.Option(kSlotMetrics[query.metric])) {
    if (++query.metric == kSlotMetrics.size())
      return redis::ClientError("ERR Unrecognized sort metric for ORDERBY.");
  }
  for (int limits = 0, directions = 0; !args.done();) {
    if (args.Option("limit", 1)) {
      KDB_ASSIGN_OR_RETURN(query.count, args.Between(1, redis::kClusterSlots, kBadLimit));
      ++limits;
    } else {
      KDB_ASSIGN_OR_RETURN(query.ascending, args.Either("asc", "desc"));
      ++directions;
    }
    if (limits > 1 || directions > 1)
      return redis::ClientError("ERR Multiple filters of the same type are disallowed.");
  }
  return query;
}

// Returns them by the slots of Redis Cluster.
absl::StatusOr<std::vector<SlotFigures>> FiguresOfSlots(
    const absl::StatusOr<metapb::ListWeightsReply>& weights) {
  if (!weights.ok()) {
    return redis::ClientError(fmt::format("ERR cannot get slot statistics from meta: {}",
                                          redis::ErrorText(weights.status())));
  }
  std::vector<SlotFigures> figures(redis::kClusterSlots);
  for (const catalog::SlotRange& range : weights->catalog().slots()) {
    if (range.gid() == 0) continue;
    const auto stats = weights->slot_stats().find(range.gid());
    if (stats == weights->slot_stats().end()) {
      return redis::ClientError(fmt::format(
          "ERR shard group {} has not reported its slots recently; try again in a few seconds",
          range.gid()));
    }
    for (const metapb::SlotStats::Slot& row : stats->second.slots()) {
      if (row.slot() < range.first() || row.slot() > range.last() || row.slot() >= shard::kSlots)
        continue;
      figures[row.slot() * (figures.size() / shard::kSlots)] = {row.keys(), row.bytes(),
                                                                row.cpu_us()};
    }
  }
  return figures;
}

void WriteSlotStats(const SlotStatsQuery& query,
                    const absl::StatusOr<std::vector<SlotFigures>>& figures,
                    resp::ReplyWriter reply) {
  if (!figures.ok()) return reply.Error(redis::ErrorText(figures.status()));
  std::vector<uint16_t> slots(figures->size());
  std::iota(slots.begin(), slots.end(), 0);
  if (query.ordered) {
    std::ranges::sort(slots, {}, [&](uint16_t slot) {
      const uint64_t value = (*figures)[slot][query.metric];
      return std::pair(query.ascending ? value : UINT64_MAX - value, slot);
    });
  }
  reply.Array(query.count);
  for (const uint16_t slot : std::span(slots).subspan(query.first, query.count)) {
    reply.Array(2);
    reply.Integer(slot);
    reply.Map(kSlotMetrics.size());
    for (size_t i = 0; i < kSlotMetrics.size(); ++i) {
      reply.Field(kSlotMetrics[i], static_cast<int64_t>((*figures)[slot][i]));
    }
  }
}

}  // namespace

void ReplySlotStats(LocalCall& call) {
  redis::Arguments args(call.args.subspan(2));
  const bool is_range = args.rest().size() == 3 && args.Option("slotsrange");
  if (!is_range && !args.Option("orderby")) return ReplyBadSubcommand(call);
  const absl::StatusOr<SlotStatsQuery> query =
      is_range ? ParseSlotsRange(args) : ParseSlotsOrder(args);
  if (!query.ok()) return call.reply.Error(redis::ErrorText(query.status()));
  call.proxy.catalog.ListSlotStats(
      [query = *query, version = call.client.version,
       done = call.Later()](const absl::StatusOr<metapb::ListWeightsReply>& weights) mutable {
        std::string out;
        WriteSlotStats(query, FiguresOfSlots(weights), {version, out});
        done(std::move(out));
      });
}

}  // namespace kdb::proxy
