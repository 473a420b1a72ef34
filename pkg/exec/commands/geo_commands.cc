// The geo commands. Their keys are sorted sets whose scores are positions (geo.h).
#include <algorithm>
#include <bit>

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
  double meters;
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
std::vector<GeoMatch> FindGeoMatches(Work& work, SortedSet& set, const GeoSearch& search) {
  work.Spend(kStepsPerDistance);
  const GeoArea area(script::MathOf(work.env().level), search.center, search.shape);
  std::vector<GeoMatch> matches;
  for (const GeoCell& cell : area.Cells()) {
    const Ranks positions =
        set.Between(redis::ScoreBound{cell.first, false}, redis::ScoreBound{cell.end, true});
    for (uint64_t position = positions.first; position < positions.last; ++position) {
      const GeoPoint point = GeoPointOf(set.At(position).score);
      if (!area.MayContain(point)) continue;
      work.Spend(kStepsPerDistance * (search.shape.is_box ? 2 : 1));
      const std::optional<double> meters = area.MetersTo(point);
      if (!meters) continue;
      work.Hold(kBytesPerGeoMatch);
      matches.push_back({position, *meters});
      if (search.any && matches.size() == search.count) return matches;
    }
  }
  return matches;
}

// Members at the same distance stay in the order of the sorted set.
void OrderGeoMatches(Work& work, const GeoSearch& search, std::vector<GeoMatch>& matches) {
  if (search.order == GeoSearch::Order::kNone) return;
  work.Spend(std::ssize(matches) * static_cast<int64_t>(std::bit_width(matches.size())));
  const double sign = search.order == GeoSearch::Order::kNearestFirst ? 1 : -1;
  std::ranges::stable_sort(matches, {},
                           [sign](const GeoMatch& match) { return sign * match.meters; });
  if (search.count > 0 && matches.size() > search.count) matches.resize(search.count);
}

void WriteGeoMatches(Call& call, SortedSet& set, const GeoSearch& search,
                     const std::vector<GeoMatch>& matches) {
  const size_t extras =
      (search.with_distance ? 1 : 0) + (search.with_hash ? 1 : 0) + (search.with_point ? 1 : 0);
  call.reply.Array(matches.size());
  for (const GeoMatch& match : matches) {
    const auto [member, score] = set.At(match.position);
    if (extras > 0) call.reply.Array(1 + extras);
    call.Element(member);
    if (search.with_distance) call.Element(FormatDistance(match.meters / search.shape.unit));
    if (search.with_hash) call.reply.Integer(static_cast<int64_t>(GeoBits(score)));
    if (search.with_point) WriteGeoPoint(call, GeoPointOf(score));
  }
}

absl::Status SearchGeo(Call& call, GeoSearchForm form) {
  KDB_ASSIGN_OR_RETURN(const auto set,
                       call.keys.Open<SortedSet>(call.args[form.stores_first() ? 2 : 1]));
  auto locate = [&set](std::string_view member) { return LocateMember(*set, member); };
  KDB_ASSIGN_OR_RETURN(const GeoSearch search,
                       redis::ParseGeoSearch(call.args, form, !set->empty(), locate));
  std::vector<GeoMatch> matches = FindGeoMatches(call.keys.work(), *set, search);
  OrderGeoMatches(call.keys.work(), search, matches);
  if (!search.store) {
    WriteGeoMatches(call, *set, search, matches);
    return absl::OkStatus();
  }
  KDB_ASSIGN_OR_RETURN(const auto target, call.keys.Create<SortedSet>(*search.store));
  target->Expect(matches.size());
  for (const GeoMatch& match : matches) {
    const auto [member, score] = set->At(match.position);
    target->Put(member, search.stores_distance ? match.meters / search.shape.unit : score);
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
