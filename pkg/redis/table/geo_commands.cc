// In complexities, N is the number of members that the key has.
#include "pkg/redis/ascii.h"
#include "pkg/redis/replay.h"
#include "pkg/redis/table/rows.h"

namespace kdb::redis {
namespace {

constexpr std::string_view kGeoSearchAdvice = "search a smaller area, or use COUNT with ANY";
constexpr KeySpec kGeoSource = Key(1, kRO | kAccess);
constexpr std::string_view kGeoSearchCost = "O(log N + M) for M members near the area";
constexpr std::string_view kGeoMemberCost = "O(M log N) for M arguments";

// Options begin at `First`. Only the last STORE or STOREDIST counts.
template <size_t First>
void FindGeoStore(std::span<const std::string_view> args, std::vector<int>* positions) {
  size_t key = 0;
  for (size_t i = First; i + 1 < args.size(); ++i) {
    if (EqualsIgnoreCase(args[i], "STORE") || EqualsIgnoreCase(args[i], "STOREDIST")) key = ++i;
  }
  if (key != 0) positions->push_back(static_cast<int>(key));
}

template <int First>
constexpr Row StoringGeoRadius(std::string_view name, uint32_t level) {
  return kGeo
      .Write(name, -First, kGeoSource, KeysAfter("STORE", First, kOW | kUpdate),
             KeysAfter("STOREDIST", First, kOW | kUpdate))
      .Level(level)
      .Grows()
      .FindsKeys(FindGeoStore<First>)
      .Deprecated("6.2.0", "`GEOSEARCH` and `GEOSEARCHSTORE`");
}

constexpr Command kGeoCommands[] = {
    kGeo.Write("geoadd", -5, Key(1, kRW | kUpdate))
        .Level(kStreamLevel)
        .Grows()
        .Is(kQuick | kPushes)
        .Doc("3.2.0",
             "key [NX | XX] [CH] longitude latitude member [longitude latitude member ...]",
             "Adds members with their positions to a sorted set", kGeoMemberCost),
    kGeo.Read("geodist", -4, kGeoSource)
        .Level(kStreamLevel)
        .Doc("3.2.0", "key member1 member2 [M | KM | FT | MI]",
             "Returns the distance between two members", "O(log N)"),
    kGeo.Read("geohash", -2, kGeoSource)
        .Level(kStreamLevel)
        .Doc("3.2.0", "key [member [member ...]]", "Returns the positions of members as geohashes",
             kGeoMemberCost),
    kGeo.Read("geopos", -2, kGeoSource)
        .Level(kStreamLevel)
        .ElementArguments(1)
        .Doc("3.2.0", "key [member [member ...]]",
             "Returns the longitudes and latitudes of members", kGeoMemberCost),
    StoringGeoRadius<6>("georadius", kStreamLevel)
        .ReadForm("georadius_ro")
        .Advice(kGeoSearchAdvice)
        .Is(kPushes)
        .Inexact(IsInexactGeoStore)
        .Doc("3.2.0",
             "key longitude latitude radius <M | KM | FT | MI> [WITHCOORD] [WITHDIST] [WITHHASH] "
             "[COUNT count [ANY]] [ASC | DESC] [STORE key | STOREDIST key]",
             "Returns or stores the members around a point", kGeoSearchCost),
    kGeo.Read("georadius_ro", -6, kGeoSource)
        .Level(kStreamLevel)
        .Deprecated("6.2.0", "`GEOSEARCH`")
        .Advice(kGeoSearchAdvice)
        .Doc("3.2.10",
             "key longitude latitude radius <M | KM | FT | MI> [WITHCOORD] [WITHDIST] [WITHHASH] "
             "[COUNT count [ANY]] [ASC | DESC]",
             "Returns the members around a point", kGeoSearchCost),
    StoringGeoRadius<5>("georadiusbymember", kStreamLevel)
        .ReadForm("georadiusbymember_ro")
        .Advice(kGeoSearchAdvice)
        .Is(kPushes)
        .Inexact(IsInexactGeoStore)
        .Doc("3.2.0",
             "key member radius <M | KM | FT | MI> [WITHCOORD] [WITHDIST] [WITHHASH] [COUNT count "
             "[ANY]] [ASC | DESC] [STORE key | STOREDIST key]",
             "Returns or stores the members around a member", kGeoSearchCost),
    kGeo.Read("georadiusbymember_ro", -5, kGeoSource)
        .Level(kStreamLevel)
        .Deprecated("6.2.0", "`GEOSEARCH`")
        .Advice(kGeoSearchAdvice)
        .Doc("3.2.10",
             "key member radius <M | KM | FT | MI> [WITHCOORD] [WITHDIST] [WITHHASH] [COUNT count "
             "[ANY]] [ASC | DESC]",
             "Returns the members around a member", kGeoSearchCost),
    kGeo.Read("geosearch", -7, kGeoSource)
        .Level(kStreamLevel)
        .Advice(kGeoSearchAdvice)
        .Doc("6.2.0",
             "key <<FROMMEMBER member | FROMLONLAT longitude latitude> <BYRADIUS radius <M | KM | "
             "FT | MI> | BYBOX width height <M | KM | FT | MI>> | BYPOLYGON count longitude "
             "latitude ...> [ASC | DESC] [COUNT count [ANY]] [WITHCOORD] [WITHDIST] [WITHHASH]",
             "Returns the members in a circle, a box or a polygon", kGeoSearchCost),
    kGeo.Write("geosearchstore", -8, Key(1, kOW | kUpdate), Key(2, kRO | kAccess))
        .Level(kStreamLevel)
        .Grows()
        .Advice(kGeoSearchAdvice)
        .Is(kPushes)
        .Inexact(IsInexactGeoStore)
        .Doc("6.2.0",
             "destination source <<FROMMEMBER member | FROMLONLAT longitude latitude> <BYRADIUS "
             "radius <M | KM | FT | MI> | BYBOX width height <M | KM | FT | MI>> | BYPOLYGON count "
             "longitude latitude ...> [ASC | DESC] [COUNT count [ANY]] [STOREDIST]",
             "Stores the members in a circle, a box or a polygon", kGeoSearchCost),
};

}  // namespace

Subcommands GeoCommands() { return kGeoCommands; }

}  // namespace kdb::redis
