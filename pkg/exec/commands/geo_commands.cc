// The geo commands. Their keys are sorted sets whose scores are positions (geo.h).
#include <algorithm>
#include <bit>
#include <cmath>
#include <span>

#include "pkg/exec/call.h"
#include "pkg/exec/types/collection.h"
#include "pkg/exec/types/geo.h"

namespace kdb::exec {
namespace {

using redis::GeoSearch;
using redis::GeoSearchForm;
using GeoCenter = GeoSearchForm::Center;

constexpr int64_t kStepsPerDistance = 400;
constexpr int64_t kStepsPerPrintedPoint = 100;
// This number decides results, so it stays fixed when GeoMatch changes.
constexpr size_t kBytesPerGeoMatch = 16;

struct GeoMatch {
  uint64_t position;  // in the sorted set
  double score;
  double meters;  // an estimate
};

std::optional<GeoPoint> LocateMember(SortedSet& set, std::string_view member) {
  const std::optional<double> score = set.Score(member);
  return score ? std::optional(GeoPointOf(*score)) : std::nullopt;
}

void WriteGeoPoint(Call& call, GeoPoint point) {
  call.keys.work().Spend(kStepsPerPrintedPoint);
  call.reply.Array(2);
  for (const double degrees : {point.longitude, point.latitude}) {
    const std::string text = redis::FormatLongDouble(degrees);
    call.resp3() ? call.reply.Raw("," + text + "\r\n") : call.Element(text);
  }
}

absl::Status GeoAdd(Call& call) {
  redis::Arguments args = call.ArgumentsFrom(2);
  bool only_new = false, only_old = false, counts_changes = false;
  for (;;) {
    if (args.Option("NX")) {
      only_new = true;
    } else if (args.Option("XX")) {
      only_old = true;
    } else if (args.Option("CH")) {
      counts_changes = true;
    } else {
      break;
    }
  }
  if (args.done() || args.rest().size() % 3 != 0 || (only_new && only_old))
    return redis::SyntaxError();
  std::vector<SortedSet::Scored> members;
  while (!args.done()) {
    KDB_ASSIGN_OR_RETURN(const GeoPoint point, redis::ParseGeoPoint(args));
    members.push_back({args.Next(), GeoScore(point)});
  }
  KDB_ASSIGN_OR_RETURN(const auto set, call.keys.Open<SortedSet>(call.args[1]));
  int64_t added = 0, moved = 0;
  for (const auto& [member, score] : members) {
    const std::optional<double> before = set->Score(member);
    if (before == score || (before ? only_new : only_old)) continue;
    set->Put(member, score);
    ++(before ? moved : added);
  }
  if (added + moved > 0) call.keys.Save(*set, "zadd");
  return call.ReplyInteger(added + (counts_changes ? moved : 0));
}

absl::Status GeoDist(Call& call) {
  if (call.args.size() > 5) return redis::SyntaxError();
  KDB_ASSIGN_OR_RETURN(const double unit,
                       redis::ParseGeoUnit(call.args.size() == 5 ? call.args[4] : "m"));
  KDB_ASSIGN_OR_RETURN(const auto set, call.keys.Open<SortedSet>(call.args[1]));
  const std::optional<GeoPoint> from = LocateMember(*set, call.args[2]);
  const std::optional<GeoPoint> to = LocateMember(*set, call.args[3]);
  if (!from || !to) return call.ReplyNull();
  call.keys.work().Spend(kStepsPerDistance);
  call.Element(FormatDistance(MetersBetween(script::MathOf(call.env.level), *from, *to) / unit));
  return absl::OkStatus();
}

absl::Status GeoHash(Call& call) {
  KDB_ASSIGN_OR_RETURN(const auto set, call.keys.Open<SortedSet>(call.args[1]));
  call.reply.Array(call.args.size() - 2);
  for (const std::string_view member : call.args.subspan(2)) {
    const std::optional<GeoPoint> point = LocateMember(*set, member);
    point ? call.Element(GeoHashText(*point)) : call.reply.Null();
  }
  return absl::OkStatus();
}

absl::Status GeoPos(Call& call) {
  KDB_ASSIGN_OR_RETURN(const auto set, call.keys.Open<SortedSet>(call.args[1]));
  call.reply.Array(call.args.size() - 2);
  for (const std::string_view member : call.args.subspan(2)) {
    const std::optional<GeoPoint> point = LocateMember(*set, member);
    point ? WriteGeoPoint(call, *point) : call.reply.NullArray();
  }
  return absl::OkStatus();
}

// Returns the members in the area by score. With ANY it stops when it has enough.
std::vector<GeoMatch> FindGeoMatches(Work& work, SortedSet& set, const GeoSearch& search,
                                     const GeoArea& area) {
  work.Spend(kStepsPerDistance);
  std::vector<GeoMatch> matches;
  for (const GeoCell& cell : area.Cells()) {
    const Ranks positions =
        set.Between(redis::ScoreBound{cell.first, false}, redis::ScoreBound{cell.end, true});
    for (uint64_t position = positions.first; position < positions.last; ++position) {
      const double score = set.At(position).score;
      const GeoPoint point = GeoPointOf(score);
      if (!area.MayContain(point)) continue;
      work.Spend(kStepsPerDistance * (search.shape.is_box ? 2 : 1) +
                 std::ssize(search.shape.vertices));
      const std::optional<double> meters = area.Estimate(point);
      if (!meters) continue;
      work.Hold(kBytesPerGeoMatch);
      matches.push_back({position, score, *meters});
      if (search.any && matches.size() == search.count) return matches;
    }
  }
  return matches;
}

// Whether the estimates cannot tell which of the two is nearer.
bool AreCloseMatches(const GeoMatch& a, const GeoMatch& b) {
  return std::abs(a.meters - b.meters) <= GeoDoubt(a.meters) + GeoDoubt(b.meters);
}

// Members at the same distance stay in the order of the sorted set. Members at one place share one
// exact distance.
void OrderExactly(const GeoArea& area, double sign, std::span<GeoMatch> matches) {
  std::ranges::sort(matches, {}, &GeoMatch::position);
  for (size_t i = 0; i < matches.size(); ++i) {
    const bool same_place = i > 0 && matches[i].score == matches[i - 1].score;
    matches[i].meters =
        same_place ? matches[i - 1].meters : area.MetersTo(GeoPointOf(matches[i].score));
  }
  std::ranges::stable_sort(matches, {},
                           [sign](const GeoMatch& match) { return sign * match.meters; });
}

// Sorts by the estimates. Then it orders each run of close ones that reaches into the result.
void OrderGeoMatches(Work& work, const GeoSearch& search, const GeoArea& area,
                     std::vector<GeoMatch>& matches) {
  if (search.order == GeoSearch::Order::kNone) return;
  work.Spend(std::ssize(matches) * static_cast<int64_t>(std::bit_width(matches.size())));
  const double sign = search.order == GeoSearch::Order::kNearestFirst ? 1 : -1;
  std::ranges::sort(matches, {}, [sign](const GeoMatch& match) { return sign * match.meters; });
  const size_t kept =
      search.count > 0 ? std::min<size_t>(search.count, matches.size()) : matches.size();
  for (size_t first = 0, end = 1; first < kept; first = end++) {
    while (end < matches.size() && AreCloseMatches(matches[end - 1], matches[end])) ++end;
    if (end - first > 1) OrderExactly(area, sign, std::span(matches).subspan(first, end - first));
  }
  matches.resize(kept);
}

void WriteGeoMatches(Call& call, SortedSet& set, const GeoSearch& search, const GeoArea& area,
                     const std::vector<GeoMatch>& matches) {
  const size_t extras =
      (search.with_distance ? 1 : 0) + (search.with_hash ? 1 : 0) + (search.with_point ? 1 : 0);
  call.reply.Array(matches.size());
  for (const GeoMatch& match : matches) {
    const auto [member, score] = set.At(match.position);
    if (extras > 0) call.reply.Array(1 + extras);
    call.Element(member);
    if (search.with_distance) call.Element(area.DistanceText(GeoPointOf(score), match.meters));
    if (search.with_hash) call.reply.Integer(static_cast<int64_t>(GeoBits(score)));
    if (search.with_point) WriteGeoPoint(call, GeoPointOf(score));
  }
}

absl::Status SearchGeo(Call& call, GeoSearchForm form) {
  KDB_ASSIGN_OR_RETURN(const auto set,
                       call.keys.Open<SortedSet>(call.args[form.stores_first() ? 2 : 1]));
  auto locate = [&set](std::string_view member) { return LocateMember(*set, member); };
  KDB_ASSIGN_OR_RETURN(const GeoSearch search, redis::ParseGeoSearch(call.args, form, !set->empty(),
                                                                     locate, call.env.level));
  call.keys.work().Spend(kStepsPerDistance * std::ssize(search.shape.vertices));
  const GeoArea area(script::MathOf(call.env.level), search.center, search.shape);
  std::vector<GeoMatch> matches = FindGeoMatches(call.keys.work(), *set, search, area);
  OrderGeoMatches(call.keys.work(), search, area, matches);
  if (!search.store) {
    WriteGeoMatches(call, *set, search, area, matches);
    return absl::OkStatus();
  }
  KDB_ASSIGN_OR_RETURN(const auto target, call.keys.Create<SortedSet>(*search.store));
  target->Expect(matches.size());
  for (const GeoMatch& match : matches) {
    const auto [member, score] = set->At(match.position);
    target->Put(member, search.stores_distance
                            ? area.MetersTo(GeoPointOf(score)) / search.shape.unit
                            : score);
  }
  call.keys.Save(*target, form.stores_first() ? "geosearchstore" : "georadiusstore");
  return call.ReplyCount(matches.size());
}

template <GeoCenter Center, bool MayStore>
absl::Status SearchGeoAs(Call& call) {
  return SearchGeo(call, {Center, MayStore});
}

constexpr ExecutorRow kGeoRows[] = {
    {"geoadd", GeoAdd},
    {"geodist", GeoDist},
    {"geohash", GeoHash},
    {"geopos", GeoPos},
    {"georadius", SearchGeoAs<GeoCenter::kPoint, true>},
    {"georadius_ro", SearchGeoAs<GeoCenter::kPoint, false>},
    {"georadiusbymember", SearchGeoAs<GeoCenter::kMember, true>},
    {"georadiusbymember_ro", SearchGeoAs<GeoCenter::kMember, false>},
    {"geosearch", SearchGeoAs<GeoCenter::kOption, false>},
    {"geosearchstore", SearchGeoAs<GeoCenter::kOption, true>},
};

}  // namespace

std::span<const ExecutorRow> GeoExecutors() { return kGeoRows; }

}  // namespace kdb::exec
