// Compares the geo commands with Redis 7.4, and searches with a look at every point.
#include "pkg/exec/types/geo.h"

#include <fmt/format.h>
#include <gmock/gmock.h>

#include <algorithm>
#include <cmath>
#include <tuple>

#include "pkg/base/random.h"
#include "pkg/exec/compare/redis_comparison_test.h"

namespace kdb::exec {
namespace {

// Points lie on a grid, so several are equally far away, and COUNT must not cut between them.
constexpr std::string_view kGeoForms[] = {
    "geoadd $G +1|1.25|-2.5|0.001|3,1|-1.5|0.002|2.75,$m",
    "geoadd $G ?nx ?xx ?ch +1|1.25|-2.5,1|-1.5|2.75,$m",
    "geoadd $G $i $i $m",
    "geoadd $G 180|-180|181|$s 85.05112878|-85.05112878|85.06|$s $m",
    "geodist $G $m $m ?m|km|FT|mi|yd",
    "geohash $G ?$m ?$m",
    "geopos $G ?$m ?$m",
    "georadius $G $s $s 0|200|500|-1 km|mi ?withdist ?withhash ?withcoord ?asc ?count,1000 ?any",
    "georadius $G $s $s 300 km ?store|storedist,out ?withdist ?store,out",
    "georadius_ro $G $s $s 400000 m|ft ?withdist ?store,out",
    "georadiusbymember $G $m 0|300 km ?withdist ?store|storedist,out",
    "georadiusbymember_ro $G $m 300 km ?withcoord ?count,1000|0",
    "geosearch $G fromlonlat $s $s byradius 300 km ?withdist ?withhash ?withcoord ?asc",
    "geosearch $G frommember $m bybox 400|900|-1 300|0|700 km ?withdist ?storedist",
    "geosearch $G ?frommember,$m ?fromlonlat,$s,$s ?bybox,500,500,km ?byradius,300,km asc desc",
    "geosearchstore out $G fromlonlat $s $s bybox 800 600 km ?storedist ?withhash",
    "geosearchstore $G $G frommember $m byradius 700 km ?count,1000",
    "zcard out",
    "zscore $G $m",
    "zrem $G +$m",
    "set other1 1"};

class GeoDifferentialTest : public RedisComparison {
 protected:
  std::string Canonical(const Args& args, const resp::Reply& reply) override {
    return Describe(reply,
                    !ordered_ && (args[0].starts_with("georadius") || args[0] == "geosearch"));
  }

  bool ordered_ = false;
};

double RandomDegrees(Random& random, double limit) {
  return (static_cast<double>(random.Uniform(2'000'001)) / 1e6 - 1) * limit;
}

TEST_F(GeoDifferentialTest, RepliesAndEventsAreThoseOfRedis) { PlayAll(kGeoForms, 1000); }

TEST_F(GeoDifferentialTest, RowsAreAsCommandInfoSays) {
  for (const redis::Command* command : redis::AllCommands()) {
    if (command->group != "geo") continue;
    CompareRow(command->name);
    EXPECT_TRUE(Makes(kGeoForms, command->name)) << command->name;
  }
}

TEST_F(GeoDifferentialTest, TheNearestAndFarthestComeInTheSameOrder) {
  ordered_ = true;
  Random random(1);
  auto degrees = [&random](double limit) {
    return fmt::format("{}", RandomDegrees(random, limit));
  };
  for (int i = 0; i < 300; ++i)
    Compare({"geoadd", "g", degrees(180), degrees(70), std::to_string(i)});
  for (int i = 0; i < 60; ++i) {
    Compare({"geosearch", "g", "fromlonlat", degrees(180), degrees(55), "byradius", "2000", "km",
             "count", "4", i % 2 == 0 ? "withdist" : "desc"});
    Compare({"georadiusbymember", "g", std::to_string(i), "1500", "km", "storedist", "out"});
    Compare({"zrange", "out", "0", "-1"});
  }
}

TEST_F(GeoDifferentialTest, ScoresThatAreNoPositionsAreReadAlike) {
  for (const char* score : {"0", "1.5", "-1", "-1e30", "1e17", "1e19", "1e30", "inf", "-inf"}) {
    Compare({"zadd", "g", score, "m"});
    Compare({"geopos", "g", "m"});
    Compare({"geohash", "g", "m"});
  }
}

// Points wrap around the date line, and some lie exactly on it or on a limit of latitude.
GeoPoint RandomPointNear(Random& random, GeoPoint center, double degrees) {
  double longitude = center.longitude + RandomDegrees(random, std::min(degrees, 180.0));
  if (std::abs(longitude) > 180)
    longitude = random.OneIn(4) ? 180 : longitude - std::copysign(360, longitude);
  return {longitude, std::clamp(center.latitude + RandomDegrees(random, degrees),
                                -redis::kMaxLatitude, redis::kMaxLatitude)};
}

TEST(GeoAreaTest, AFewCellsCoverEveryPointOfAnArea) {
  Random random(1);
  int inside = 0;
  for (int i = 0; i < 400; ++i) {
    const GeoPoint edge{random.OneIn(2) ? 180.0 : 0.0, random.OneIn(3) ? 85.0 : -40.0};
    const double meters = std::ldexp(1.3, static_cast<int>(random.Uniform(27))),
                 degrees = meters / 111'000;
    const GeoPoint center = RandomPointNear(random, edge, degrees);
    const GeoArea area(
        script::MathOf(kNewestLevel), center,
        {.is_box = i % 2 == 0, .radius = meters, .width = 3 * meters, .height = meters});
    const std::vector<GeoCell> cells = area.Cells();
    EXPECT_LE(cells.size(), 50u);
    for (int j = 0; j < 40; ++j) {
      const double score = GeoScore(RandomPointNear(random, center, degrees * (1 + j % 4 * 3)));
      if (!area.Estimate(GeoPointOf(score))) continue;
      ++inside;
      EXPECT_TRUE(area.MayContain(GeoPointOf(score))) << i;
      EXPECT_EQ(std::ranges::count_if(cells,
                                      [score](const GeoCell& cell) {
                                        return cell.first <= score && score < cell.end;
                                      }),
                1)
          << i;
    }
  }
  EXPECT_GT(inside, 2000);
}

TEST(GeoAreaTest, EstimatesChangeNoResult) {
  const script::MathFunctions& math = script::MathOf(kNewestLevel);
  Random random(1);
  for (int i = 0; i < 3000; ++i) {
    const GeoPoint center = RandomPointNear(random, {}, 180);
    const GeoPoint antipode{center.longitude - std::copysign(180, center.longitude),
                            -center.latitude};
    const GeoPoint point =
        RandomPointNear(random, i % 3 == 0 ? antipode : center, std::ldexp(180, -(i % 25)));
    const double exact = MetersBetween(math, center, point);
    const GeoArea wide(math, center, {.radius = 1e8});
    const double estimate = wide.Estimate(point).value();
    EXPECT_LE(std::abs(estimate - exact), GeoDoubt(estimate) / 100) << i;
    EXPECT_EQ(wide.DistanceText(point, estimate + GeoDoubt(estimate) / 2), FormatDistance(exact))
        << i;
    EXPECT_TRUE(GeoArea(math, center, {.radius = exact}).Estimate(point)) << i;
    EXPECT_FALSE(GeoArea(math, center, {.radius = std::nextafter(exact, -1)}).Estimate(point)) << i;
  }
}

// Points that mirror each other at the center's meridian are equally far away, or nearly so.
TEST(GeoTest, CloseDistancesComeInTheirExactOrder) {
  TestShard shard(storage::NewMemoryEngine());
  const GeoPoint center = GeoPointOf(GeoScore({13, 52}));
  std::vector<std::tuple<double, double, std::string>> members;  // meters, score, name
  for (int i = 0; i < 300; ++i) {
    const double cells = (i % 2 == 0 ? 1000 : -1000) * (1 + i / 2 % 50);
    const double score = GeoScore({center.longitude + cells * 360 / 0x1p26, 52.1});
    members.emplace_back(MetersBetween(script::MathOf(kNewestLevel), center, GeoPointOf(score)),
                         score, std::to_string(i));
    shard(fmt::format("ZADD g {} {}", score, i));
  }
  for (const char* order : {"ASC", "DESC"}) {
    std::ranges::sort(members);
    for (const size_t count : {1, 4, 300}) {
      std::string expected = fmt::format("*{}\r\n", count);
      resp::ReplyWriter writer(resp::Version::kResp2, expected);
      for (size_t i = 0; i < count; ++i) writer.Bulk(std::get<2>(members[i]));
      EXPECT_EQ(shard(fmt::format("GEOSEARCH g FROMLONLAT {} {} BYRADIUS 99 km {} COUNT {}",
                                  center.longitude, center.latitude, order, count)),
                expected);
    }
    for (auto& member : members) std::get<0>(member) *= -1;
  }
}

TEST(GeoTest, SearchesAreBounded) {
  TestShard shard(storage::NewMemoryEngine());
  Random random(1);
  std::vector<std::string> args = {"GEOADD", "g"};
  for (int i = 0; i < 5000; ++i) {
    args.insert(args.end(), {std::to_string(RandomDegrees(random, 180)),
                             std::to_string(RandomDegrees(random, 80)), std::to_string(i)});
  }
  shard.Run(args);
  shard.set_max_work(20'000);
  EXPECT_THAT(shard("GEOSEARCH g FROMMEMBER 7 BYRADIUS 1 km"), "*1\r\n$1\r\n7\r\n");
  EXPECT_THAT(shard("GEOSEARCH g FROMMEMBER 7 BYRADIUS inf km COUNT 3 ANY"),
              ::testing::StartsWith("*3\r\n"));
  EXPECT_THAT(shard("GEOSEARCHSTORE out g FROMMEMBER 7 BYBOX inf inf km"),
              ::testing::HasSubstr("steps"));
  EXPECT_EQ(shard("EXISTS out"), ":0\r\n");
}

}  // namespace
}  // namespace kdb::exec
