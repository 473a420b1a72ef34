// The commands of sorted sets that use single members, and their pops. Ranges are in
// sorted_set_ranges.cc, and unions and their like in set_algebra.cc.
#include <algorithm>
#include <cmath>
#include <vector>

#include "pkg/exec/commands/dictionary_commands.h"

namespace kdb::exec {
namespace {

struct Addition {
  bool nx = false, xx = false, gt = false, lt = false;
  bool counts_changes = false;
  bool increments = false;
  std::vector<SortedSet::Scored> members = {};
};

absl::StatusOr<Addition> ParseAddition(redis::Arguments args, bool increments) {
  Addition add{.increments = increments};
  const std::pair<std::string_view, bool*> options[] = {{"NX", &add.nx},
                                                        {"XX", &add.xx},
                                                        {"GT", &add.gt},
                                                        {"LT", &add.lt},
                                                        {"CH", &add.counts_changes},
                                                        {"INCR", &add.increments}};
  auto take = [&args](const auto& option) {
    return args.Option(option.first) && (*option.second = true);
  };
  while (std::ranges::any_of(options, take)) {
  }
  if (args.done() || args.rest().size() % 2 != 0) return redis::SyntaxError();
  if (add.nx && add.xx)
    return ClientError("ERR XX and NX options at the same time are not compatible");
  if ((add.gt && add.lt) || (add.nx && (add.gt || add.lt))) {
    return ClientError("ERR GT, LT, and/or NX options at the same time are not compatible");
  }
  if (add.increments && args.rest().size() > 2) {
    return ClientError("ERR INCR option supports a single increment-element pair");
  }
  while (!args.done()) {
    const std::optional<double> score = redis::ParseScore(args.Next());
    if (!score) return redis::NotAFloat();
    add.members.push_back({args.Next(), *score});
  }
  return add;
}

template <bool kIncrements>
absl::Status Add(Call& call) {
  KDB_ASSIGN_OR_RETURN(const Addition add, ParseAddition(call.ArgumentsFrom(2), kIncrements));
  KDB_ASSIGN_OR_RETURN(const auto set, call.keys.Open<SortedSet>(call.args[1]));
  int64_t added = 0, changed = 0;
  std::optional<double> last_score;
  for (auto [member, score] : add.members) {
    const std::optional<double> before = set->Score(member);
    if (before ? add.nx : add.xx) continue;
    if (before && add.increments) score += *before;
    if (std::isnan(score)) return ClientError("ERR resulting score is not a number (NaN)");
    if (before && ((add.gt && score <= *before) || (add.lt && score >= *before))) continue;
    last_score = score;
    if (before == score) continue;
    set->Put(member, score);
    ++(before ? changed : added);
  }
  if (added + changed > 0) call.keys.Save(*set, add.increments ? "zincr" : "zadd");
  if (!add.increments) return call.ReplyInteger(add.counts_changes ? added + changed : added);
  last_score ? call.Score(*last_score) : call.reply.Null();
  return absl::OkStatus();
}

absl::Status ZRem(Call& call) {
  KDB_ASSIGN_OR_RETURN(const auto set, call.keys.Open<SortedSet>(call.args[1]));
  return RemoveMembers(call, *set, "zrem");
}

absl::Status ZCard(Call& call) {
  KDB_ASSIGN_OR_RETURN(const auto set, call.keys.Open<SortedSet>(call.args[1]));
  return call.ReplyCount(set->size());
}

template <bool kAsArray>
absl::Status Scores(Call& call) {
  KDB_ASSIGN_OR_RETURN(const auto set, call.keys.Open<SortedSet>(call.args[1]));
  if (kAsArray) call.reply.Array(call.args.size() - 2);
  for (const std::string_view member : call.args.subspan(2)) {
    const std::optional<double> score = set->Score(member);
    score ? call.Score(*score) : call.reply.Null();
  }
  return absl::OkStatus();
}

template <bool kReverse>
absl::Status Rank(Call& call) {
  if (call.args.size() > 4) return redis::WrongArgumentCount(call.command.name);
  redis::Arguments args = call.ArgumentsFrom(3);
  const bool with_score = args.Option("WITHSCORE");
  KDB_RETURN_IF_ERROR(args.End());
  KDB_ASSIGN_OR_RETURN(const auto set, call.keys.Open<SortedSet>(call.args[1]));
  const std::optional<double> score = set->Score(call.args[2]);
  if (!score) return with_score ? call.ReplyNullArray() : call.ReplyNull();
  const uint64_t position = set->PositionOf(call.args[2], *score);
  if (with_score) call.reply.Array(2);
  call.reply.Integer(static_cast<int64_t>(kReverse ? set->size() - 1 - position : position));
  if (with_score) call.Score(*score);
  return absl::OkStatus();
}

// Appends `count` members from one end to the reply with their scores, and removes them.
absl::Status PopMembers(Call& call, SortedSet& set, bool lowest, uint64_t count, bool as_pairs) {
  const uint64_t size = set.size();
  call.Expect(2 * count);
  for (uint64_t i = 0; i < count; ++i) {
    const auto [member, score] = set.At(lowest ? i : size - 1 - i);
    if (as_pairs) call.reply.Array(2);
    call.Element(member);
    call.Score(score);
  }
  set.Erase(lowest ? Ranks{0, count} : Ranks{size - count, size});
  if (count > 0) call.keys.Save(set, lowest ? "zpopmin" : "zpopmax");
  return absl::OkStatus();
}

template <bool kLowest>
absl::Status PopScored(Call& call) {
  if (call.args.size() > 3) return redis::SyntaxError();
  const bool counted = call.args.size() == 3;
  KDB_ASSIGN_OR_RETURN(uint64_t count, counted ? call.ArgumentsFrom(2).Count() : 1);
  KDB_ASSIGN_OR_RETURN(const auto set, call.keys.Open<SortedSet>(call.args[1]));
  count = std::min(count, set->size());
  const bool as_pairs = counted && call.resp3();
  call.reply.Array(as_pairs ? count : 2 * count);
  return PopMembers(call, *set, kLowest, count, as_pairs);
}

// Pops from the first key that has members. With a count, they are pairs in an array of their own.
absl::Status PopFirstScored(Call& call, redis::ArgSpan keys, bool lowest,
                            std::optional<uint64_t> count) {
  KDB_RETURN_IF_ERROR(redis::ParseTimeout(call.command, call.args).status());
  for (const std::string_view key : keys) {
    KDB_ASSIGN_OR_RETURN(const auto set, call.keys.Open<SortedSet>(key));
    if (set->empty()) continue;
    const uint64_t taken = std::min(count.value_or(1), set->size());
    call.reply.Array(count ? 2 : 3);
    call.reply.Bulk(key);
    if (count) call.reply.Array(taken);
    return PopMembers(call, *set, lowest, taken, count.has_value());
  }
  return call.ReplyNullArray();
}

template <bool kLowest>
absl::Status BlockingPopScored(Call& call) {
  return PopFirstScored(call, call.args.subspan(1, call.args.size() - 2), kLowest, std::nullopt);
}

absl::Status MultiPopScored(Call& call) {
  const redis::Arguments args = call.ArgumentsFrom(static_cast<size_t>(call.command.key_count_at));
  KDB_ASSIGN_OR_RETURN(const redis::MultiPop pop, redis::ParseMultiPop(args, "MIN", "MAX"));
  return PopFirstScored(call, pop.keys, pop.first_end, pop.count);
}

absl::Status ZRandMember(Call& call) {
  KDB_ASSIGN_OR_RETURN(const RandomDraw draw, ParseRandomDraw(call, "WITHSCORES"));
  KDB_ASSIGN_OR_RETURN(const auto set, call.keys.Open<SortedSet>(call.args[1]));
  return ReplyRandom(call, *set, draw, [&](uint64_t rank) { call.Score(set->ScoreAt(rank)); });
}

absl::Status ZScan(Call& call) {
  KDB_ASSIGN_OR_RETURN(const uint64_t cursor, ParseCursor(call));
  KDB_ASSIGN_OR_RETURN(const auto set, call.keys.Open<SortedSet>(call.args[1]));
  return ReplyScan(call, *set, cursor, ScanValues::kAlways,
                   [&](uint64_t rank) { call.Element(redis::FormatScore(set->ScoreAt(rank))); });
}

constexpr ExecutorRow kSortedSetRows[] = {
    {"bzmpop", MultiPopScored},
    {"bzpopmax", BlockingPopScored<false>},
    {"bzpopmin", BlockingPopScored<true>},
    {"zadd", Add<false>},
    {"zcard", ZCard},
    {"zincrby", Add<true>},
    {"zmpop", MultiPopScored},
    {"zmscore", Scores<true>},
    {"zpopmax", PopScored<false>},
    {"zpopmin", PopScored<true>},
    {"zrandmember", ZRandMember},
    {"zrank", Rank<false>},
    {"zrem", ZRem},
    {"zrevrank", Rank<true>},
    {"zscan", ZScan},
    {"zscore", Scores<false>},
};

}  // namespace

std::span<const ExecutorRow> SortedSetExecutors() { return kSortedSetRows; }

}  // namespace kdb::exec
