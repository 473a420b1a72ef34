// The commands that read, count, store or remove a range of a sorted set. Each finds the positions
// of its range first, in O(log n), whatever the range holds and whatever LIMIT skips.
#include <algorithm>
#include <bit>
#include <variant>

#include "pkg/base/coding.h"
#include "pkg/exec/call.h"
#include "pkg/exec/steps.h"
#include "pkg/exec/types/collection.h"

namespace kdb::exec {
namespace {

enum class By : uint8_t { kRank, kScore, kLex };

using Indexes = std::pair<int64_t, int64_t>;
using ScoreBounds = std::pair<redis::ScoreBound, redis::ScoreBound>;
using Strings = std::pair<redis::LexBound, redis::LexBound>;
using Bounds = std::variant<Indexes, ScoreBounds, Strings>;

template <typename Parse>
absl::StatusOr<Bounds> ParseBoth(std::string_view min, std::string_view max, Parse parse) {
  KDB_ASSIGN_OR_RETURN(const auto low, parse(min));
  KDB_ASSIGN_OR_RETURN(const auto high, parse(max));
  return Bounds(std::pair(low, high));
}

absl::StatusOr<Bounds> ParseBounds(By by, std::string_view min, std::string_view max) {
  if (by == By::kRank) return ParseBoth(min, max, redis::IntegerArgument);
  if (by == By::kScore) return ParseBoth(min, max, redis::ParseScoreBound);
  return ParseBoth(min, max, redis::ParseLexBound);
}

// With `reverse`, indexes count from the highest score.
Ranks PositionsOf(SortedSet& set, const Bounds& bounds, bool reverse = false) {
  if (const auto* scores = std::get_if<ScoreBounds>(&bounds))
    return set.Between(scores->first, scores->second);
  if (const auto* strings = std::get_if<Strings>(&bounds))
    return set.Between(strings->first, strings->second);
  const auto [start, stop] = std::get<Indexes>(bounds);
  const Ranks ranks = RanksOf(start, stop, set.size());
  return reverse ? Ranks{set.size() - ranks.last, set.size() - ranks.first} : ranks;
}

struct Query {
  By by = By::kRank;
  bool reverse = false;
  bool with_scores = false;
  int64_t offset = 0;
  int64_t limit = -1;  // negative: none
  Bounds bounds = {};
};

// `args` begin with the bounds. The older commands have their kind of range in `fixed`.
absl::StatusOr<Query> ParseQuery(redis::Arguments args, std::optional<Query> fixed, bool stores) {
  Query query = fixed.value_or(Query());
  std::string_view min = args.Next(), max = args.Next();
  while (!args.done()) {
    if (!stores && args.Option("WITHSCORES")) {
      query.with_scores = true;
    } else if (args.Option("LIMIT", 2)) {
      KDB_ASSIGN_OR_RETURN(query.offset, args.Integer());
      KDB_ASSIGN_OR_RETURN(query.limit, args.Integer());
    } else if (!fixed && !query.reverse && args.Option("REV")) {
      query.reverse = true;
    } else if (!fixed && query.by == By::kRank) {
      KDB_ASSIGN_OR_RETURN(const bool by_score, args.Either("BYSCORE", "BYLEX"));
      query.by = by_score ? By::kScore : By::kLex;
    } else {
      return redis::SyntaxError();
    }
  }
  if (query.limit != -1 && query.by == By::kRank) {
    return ClientError(
        "ERR syntax error, LIMIT is only supported in combination with either BYSCORE or BYLEX");
  }
  if (query.with_scores && query.by == By::kLex) {
    return ClientError("ERR syntax error, WITHSCORES not supported in combination with BYLEX");
  }
  if (query.reverse && query.by != By::kRank) std::swap(min, max);
  KDB_ASSIGN_OR_RETURN(query.bounds, ParseBounds(query.by, min, max));
  return query;
}

Ranks SelectRanks(SortedSet& set, const Query& query) {
  const Ranks all = PositionsOf(set, query.bounds, query.reverse);
  if (query.by == By::kRank) return all;
  const auto offset = static_cast<uint64_t>(query.offset);
  if (query.offset < 0 || offset >= all.size()) return {};
  uint64_t count = all.size() - offset;
  if (query.limit >= 0) count = std::min(count, static_cast<uint64_t>(query.limit));
  const uint64_t first = query.reverse ? all.last - offset - count : all.first + offset;
  return {first, first + count};
}

absl::Status ReplyRange(Call& call, std::optional<Query> fixed) {
  KDB_ASSIGN_OR_RETURN(const Query query,
                       ParseQuery(call.ArgumentsFrom(2), fixed, /*stores=*/false));
  KDB_ASSIGN_OR_RETURN(const auto set, call.keys.Open<SortedSet>(call.args[1]));
  const Ranks positions = SelectRanks(*set, query);
  call.Expect(positions.size());
  call.reply.Array(positions.size() * (query.with_scores && !call.resp3() ? 2 : 1));
  for (uint64_t i = 0; i < positions.size(); ++i) {
    const auto [member, score] =
        set->At(query.reverse ? positions.last - 1 - i : positions.first + i);
    if (query.with_scores && call.resp3()) call.reply.Array(2);
    call.Element(member);
    if (query.with_scores) call.Score(score);
  }
  return absl::OkStatus();
}

absl::Status ZRange(Call& call) { return ReplyRange(call, std::nullopt); }

template <By kBy, bool kReverse>
absl::Status FixedRange(Call& call) {
  return ReplyRange(call, Query{kBy, kReverse});
}

absl::Status ZRangeStore(Call& call) {
  KDB_ASSIGN_OR_RETURN(const Query query,
                       ParseQuery(call.ArgumentsFrom(3), std::nullopt, /*stores=*/true));
  KDB_ASSIGN_OR_RETURN(const auto source, call.keys.Open<SortedSet>(call.args[2]));
  KDB_ASSIGN_OR_RETURN(const auto target, call.keys.Create<SortedSet>(call.args[1]));
  const Ranks positions = SelectRanks(*source, query);
  target->Expect(positions.size());
  for (uint64_t i = positions.first; i < positions.last; ++i) {
    const auto [member, score] = source->At(i);
    target->Put(member, score);
  }
  call.keys.Save(*target, "zrangestore");
  return call.ReplyCount(positions.size());
}

template <By kBy>
absl::Status Count(Call& call) {
  KDB_ASSIGN_OR_RETURN(const Bounds bounds, ParseBounds(kBy, call.args[2], call.args[3]));
  KDB_ASSIGN_OR_RETURN(const auto set, call.keys.Open<SortedSet>(call.args[1]));
  return call.ReplyCount(PositionsOf(*set, bounds).size());
}

// A removal goes on between two members, because ranks shift while other clients write.
void AppendPlace(const SortedSet::Scored& scored, std::string& out) {
  AppendLittle(out, std::bit_cast<uint64_t>(scored.score));
  AppendLengthPrefixed(out, scored.member);
}

SortedSet::Scored ReadPlace(ByteReader& in) {
  const auto score = std::bit_cast<double>(in.Little<uint64_t>());
  return {in.LengthPrefixed(), score};
}

absl::StatusOr<Ranks> RanksLeft(SortedSet& set, std::string_view place) {
  ByteReader in(place);
  const SortedSet::Scored first = ReadPlace(in), last = ReadPlace(in);
  if (!in.done()) return BadCursor();
  const uint64_t begin = set.PositionOf(first.member, first.score);
  const uint64_t end = set.PositionOf(std::string(last.member) + '\0', last.score);
  return Ranks{begin, std::max(begin, end)};
}

// Removes `positions`, or as many as fit into one step.
absl::Status RemovePositions(Call& call, Removal& removal, SortedSet& set, Ranks positions) {
  if (positions.size() == 0) return call.ReplyCount(removal.removed());
  if (positions.size() == set.size()) {
    set.Clear();
    call.keys.Save(set, call.command.name);
    return call.ReplyCount(removal.removed() + positions.size());
  }
  auto remove_first = [&] { set.Remove(set.At(positions.first).member); };
  const uint64_t left = removal.Run(set.generation(), positions.size(), remove_first);
  std::string place;
  if (left > 0) {
    AppendPlace(set.At(positions.first), place);
    AppendPlace(set.At(positions.first + left - 1), place);
  }
  call.keys.Save(set, call.command.name);
  if (left == 0) return call.ReplyCount(removal.removed());
  removal.Pause(place);
  return absl::OkStatus();
}

template <By kBy>
absl::Status RemoveRange(Call& call) {
  KDB_ASSIGN_OR_RETURN(const Bounds bounds, ParseBounds(kBy, call.args[2], call.args[3]));
  KDB_ASSIGN_OR_RETURN(Removal removal, Removal::Open(call.keys, call.args[1]));
  if (removal.lost_value()) return call.ReplyCount(removal.removed());
  KDB_ASSIGN_OR_RETURN(const auto set, call.keys.Open<SortedSet>(call.args[1]));
  KDB_ASSIGN_OR_RETURN(const Ranks positions, removal.continues() ? RanksLeft(*set, removal.place())
                                                                  : PositionsOf(*set, bounds));
  return RemovePositions(call, removal, *set, positions);
}

constexpr ExecutorRow kSortedSetRangesRows[] = {
    {"zcount", Count<By::kScore>},
    {"zlexcount", Count<By::kLex>},
    {"zrange", ZRange},
    {"zrangebylex", FixedRange<By::kLex, false>},
    {"zrangebyscore", FixedRange<By::kScore, false>},
    {"zrangestore", ZRangeStore},
    {"zremrangebylex", RemoveRange<By::kLex>},
    {"zremrangebyrank", RemoveRange<By::kRank>},
    {"zremrangebyscore", RemoveRange<By::kScore>},
    {"zrevrange", FixedRange<By::kRank, true>},
    {"zrevrangebylex", FixedRange<By::kLex, true>},
    {"zrevrangebyscore", FixedRange<By::kScore, true>},
};

}  // namespace

std::span<const ExecutorRow> SortedSetRangeExecutors() { return kSortedSetRangesRows; }

}  // namespace kdb::exec
