// The same scenario gives the same run: what replaying a failure stands on. kdb-sim runs the seeds.
#include "pkg/testing/sim/simulation.h"

#include <gtest/gtest.h>

#include <regex>

#include "pkg/shard/feature_versions.h"
#include "pkg/testing/sim/traffic.h"
#include "pkg/testing/sim/world.h"

namespace kdb::sim {
namespace {

uint64_t TraceOf(const Scenario& scenario) { return Run(scenario, false).trace_hash; }

TEST(SimulationDeterminismTest, SameSeedSameTrace) {
  for (uint64_t seed : {1, 2, 3}) {
    EXPECT_EQ(TraceOf(Scenario::FromSeed(seed)), TraceOf(Scenario::FromSeed(seed)));
  }
}

TEST(SimulationDeterminismTest, SameSeedSameTraceOnRocksDb) {
  for (uint64_t seed : {1, 2, 3}) {
    Scenario scenario = Scenario::FromSeed(seed);
    scenario.engine = EngineKind::kRocks;
    EXPECT_EQ(TraceOf(scenario), TraceOf(scenario));
  }
}

TEST(SimulationDeterminismTest, SameTraceWhileSlotsMove) {
  const Scenario scenario =
      *Scenario::FromSeed(1).With("moves=1 shards=3 upgrades=0 time=3s calls=500");
  const Report report = sim::Run(scenario, false);
  EXPECT_GT(report.moved_slots, 0u);
  EXPECT_EQ(report.trace_hash, TraceOf(scenario));
}

TEST(SimulationDeterminismTest, SameTraceWithARescue) {
  const Scenario scenario =
      *Scenario::FromSeed(1).With("rescue=1 loss=lent lost-groups=1 servers=3 backups=1");
  Report report = sim::Run(scenario, false);
  EXPECT_EQ(report.problems, std::vector<std::string>());
  EXPECT_GT(report.rescues["parts from COPY"], 0u);
  EXPECT_EQ(report.trace_hash, TraceOf(scenario));
}

TEST(SimulationDeterminismTest, SameTraceWithALastingFault) {
  for (const char* text : {"gray=1 course=copy", "gray=1 course=storm"}) {
    const Scenario scenario = *Scenario::FromSeed(2).With(text);
    EXPECT_EQ(TraceOf(scenario), TraceOf(Scenario::Parse(scenario.ToText()).value())) << text;
  }
}

TEST(SimulationDeterminismTest, SameTraceWithQueues) {
  const Scenario scenario =
      *Scenario::FromSeed(1).With("queues=1 page-bytes=48 shards=2 proxies=2 time=3s calls=500");
  const Report report = sim::Run(scenario, false);
  EXPECT_EQ(report.problems, std::vector<std::string>());
  EXPECT_GT(report.elements, 0u);
  EXPECT_EQ(report.trace_hash, TraceOf(scenario));
}

TEST(SimulationDeterminismTest, SameTraceWithDrawnCommandsAndLulls) {
  const Scenario scenario = *Scenario::FromSeed(1).With(
      "drawn=1 lulls=1 own-settings=1 upgrades=0 faults=transfer time=3s calls=500");
  const Report report = sim::Run(scenario, false);
  EXPECT_EQ(report.problems, std::vector<std::string>());
  EXPECT_GT(report.rows.size(), 40u);
  EXPECT_TRUE(report.rows.contains("hpexpire"));
  EXPECT_EQ(report.trace_hash, TraceOf(scenario));
}

// All times that a run draws may fall into moves or elections. The next seed then runs too.
TEST(SimulationDeterminismTest, SameTraceWithBackups) {
  uint64_t restored_times = 0;
  for (uint64_t seed = 4; seed < 10 && restored_times == 0; ++seed) {
    const Scenario scenario = *Scenario::FromSeed(seed).With(
        "backups=1 moves=1 shards=2 upgrades=0 faults=transfer log-hold=1073741824 time=4s "
        "calls=500");
    const Report report = sim::Run(scenario, false);
    EXPECT_EQ(report.problems, std::vector<std::string>()) << seed;
    EXPECT_GT(report.restored_backups, 1u) << seed;
    EXPECT_EQ(report.trace_hash, TraceOf(scenario)) << seed;
    restored_times = report.restored_times;
  }
  EXPECT_GT(restored_times, 0u);
}

TEST(SimulationSizeTest, ReplicasAndRestoresAgreeOnTinyHashRanges) {
  for (const char* text : {"backups=1 upgrades=0 log-hold=1073741824", "upgrades=1"}) {
    const Scenario scenario = *Scenario::FromSeed(4).With(text)->With(
        "hash-range=500 faults=transfer,kill gap=1500ms time=10s calls=500");
    EXPECT_EQ(sim::Run(scenario, false).problems, std::vector<std::string>()) << text;
  }
}

TEST(SimulationDeterminismTest, SameTraceWithCopies) {
  const Scenario scenario = *Scenario::FromSeed(1).With(
      "copies=1 step-work=700 at-once=2 lease-ms=100 page-bytes=48 proxies=2 think=5ms upgrades=0 "
      "faults=transfer,proxy time=4s calls=500");
  const Report report = sim::Run(scenario, false);
  EXPECT_EQ(report.problems, std::vector<std::string>());
  EXPECT_GT(report.steps, 0u);
  EXPECT_GT(report.held, 0u);
  EXPECT_GT(report.whole_sets, 0u);
  EXPECT_EQ(report.trace_hash, TraceOf(scenario));
}

TEST(SimulationDeterminismTest, SameTraceWithRounds) {
  const Scenario scenario = *Scenario::FromSeed(1).With(
      "bank=1 shards=3 flushes=0 page-bytes=48 proxies=2 think=20ms upgrades=0 quiet=0 "
      "faults=transfer,proxy time=3s calls=500");
  const Report report = sim::Run(scenario, false);
  EXPECT_EQ(report.problems, std::vector<std::string>());
  EXPECT_GT(report.decisions, 0u);
  EXPECT_GT(report.holds, 0u);
  EXPECT_GT(report.key_loans, 0u);
  EXPECT_GT(report.slot_loans, 0u);
  EXPECT_EQ(report.trace_hash, TraceOf(scenario));
}

TEST(SimulationDeterminismTest, SameTraceWithConditions) {
  Scenario scenario = *Scenario::FromSeed(1).With(
      "bank=1 conditions=1 shards=3 flushes=0 proxies=2 think=20ms upgrades=0 quiet=0 "
      "faults=transfer,proxy time=3s calls=500");
  const Report report = sim::Run(scenario, false);
  EXPECT_EQ(report.problems, std::vector<std::string>());
  EXPECT_EQ(report.trace_hash, TraceOf(scenario));
  scenario.conditions = false;
  EXPECT_NE(report.trace_hash, TraceOf(scenario));
}

TEST(SimulationDeterminismTest, SameTraceWithLeases) {
  const Scenario scenario = *Scenario::FromSeed(1).With(
      "leases=1 upgrades=0 faults=clock,freeze,partition,transfer,kill time=3s calls=500");
  const Report report = sim::Run(scenario, false);
  EXPECT_EQ(report.problems, std::vector<std::string>());
  EXPECT_GT(report.lease_reads, 0u);
  EXPECT_EQ(report.trace_hash, TraceOf(scenario));
}

TEST(SimulationDeterminismTest, SameTraceWithRollbacks) {
  const Scenario scenario = *Scenario::Parse(
      "seed=1 rollbacks=1 finalize-after=3s bank=1 rounds=1 shards=2 think=60ms "
      "faults=break-links gap=1s time=8s calls=100");
  Report report = sim::Run(scenario, false);
  EXPECT_EQ(report.problems, std::vector<std::string>());
  EXPECT_GT(report.upgrades["members rolled back"], 0u);
  EXPECT_EQ(report.upgrades["finalized by the timer"], 1u);
  EXPECT_GT(report.upgrades["rounds while groups had both versions"], 0u);
  EXPECT_EQ(report.trace_hash, TraceOf(scenario));
}

TEST(SimulatedUpgradeTest, ACallFinalizesDespiteACrashOfMeta) {
  std::map<std::string, uint64_t> cases;
  Scenario scenario = *Scenario::Parse(
      "rollbacks=1 finalize-after=never think=60ms faults=break-links gap=1s time=1s calls=10");
  for (scenario.seed = 1; scenario.seed <= 6; ++scenario.seed) {
    const Report report = sim::Run(scenario, false);
    EXPECT_EQ(report.problems, std::vector<std::string>());
    for (const auto& [what, count] : report.upgrades) cases[what] += count;
  }
  EXPECT_GT(cases["calls refused"], 0u);
  EXPECT_GT(cases["crashes of meta during its raise"], 0u);
  EXPECT_EQ(cases["finalized by a call"], 6u);
}

TEST(SimulatedUpgradeTest, OldDataOfEveryVersionReachesTheFloor) {
  std::map<std::string, uint64_t> cases;
  Scenario scenario = *Scenario::Parse(
      "upgrades=1 rounds=1 shards=2 think=60ms faults=kill gap=1s time=4s calls=10");
  for (uint32_t version = 0; version < shard::kFloor.groups; ++version) {
    scenario.seed = scenario.old_level = version;
    const Report report = sim::Run(scenario, false);
    EXPECT_EQ(report.problems, std::vector<std::string>()) << version;
    for (const auto& [what, count] : report.upgrades) cases[what] += count;
  }
  EXPECT_GT(cases["raised without a member"], 0u);
  EXPECT_GT(cases["raised beside an old member"], 0u);
  EXPECT_GT(cases["crashes during the raise to the floor"], 0u);
  EXPECT_GT(cases["requests refused below the floor"], 0u);
  EXPECT_EQ(TraceOf(scenario), TraceOf(scenario));
}

TEST(SimulatedBackupTest, RestoresTheMiddleOfACopy) {
  const Scenario scenario = *Scenario::FromSeed(3).With(
      "backups=1 copies=1 moves=0 flushes=0 shards=2 empty-shards=0 queues=0 drawn=0 lulls=0 "
      "upgrades=0 quiet=0 proxies=2 think=20ms delay=5ms apply-delay=5ms faults=proxy gap=150ms "
      "log-hold=1073741824 time=12s calls=500");
  const Report report = sim::Run(scenario, false);
  EXPECT_EQ(report.problems, std::vector<std::string>());
  EXPECT_GT(report.restored_copies, 0u);
}

// Not every archive has a point with an open transaction. The next seed then runs too.
TEST(SimulatedBackupTest, PromotesAStandbyWithAnOpenTransaction) {
  std::map<std::string, uint64_t> cases;
  auto has_all = [&cases] {
    return cases["promoted with an open transaction"] > 0 && cases["caught up"] > 0 &&
           cases["kills"] > 0 && cases["power failures"] > 0;
  };
  for (uint64_t seed = 1; seed < 12 && !has_all(); ++seed) {
    const Scenario scenario = *Scenario::FromSeed(seed).With(
        "backups=1 bank=1 moves=1 shards=2 flushes=0 queues=0 drawn=0 lulls=0 copies=0 upgrades=0 "
        "quiet=0 proxies=2 think=20ms delay=5ms apply-delay=5ms faults=transfer "
        "log-hold=1073741824 time=6s calls=500");
    Report report = sim::Run(scenario, false);
    EXPECT_EQ(report.problems, std::vector<std::string>()) << seed;
    EXPECT_EQ(report.standbys["promoted"], 1u) << seed;
    for (const auto& [what, count] : report.standbys) cases[what] += count;
  }
  EXPECT_TRUE(has_all()) << ::testing::PrintToString(cases);
}

TEST(TrafficTest, AnIdleGroupReportsOnceASecond) {
  const absl::StatusOr<std::string> table = MeasureTraffic(4);
  ASSERT_TRUE(table.ok()) << table.status();
  EXPECT_NE(table->find("| idle (10.0 s) | reports from groups | 4 |"), std::string::npos)
      << *table;
}

// The last two columns of a row of the rebalance.
Volume RebalanceRow(const std::string& table, const std::string& kind) {
  const std::regex row(R"(rebalance [^|]*\| )" + kind + R"( \| \d+ \| \d+ \| (\d+) \| (\d+) \|)");
  std::smatch found;
  if (!std::regex_search(table, found, row)) return {};
  return {.messages = std::stoull(found[1]), .bytes = std::stoull(found[2])};
}

TEST(TrafficTest, ARebalanceSendsOnlyDifferencesOfTheCatalog) {
  const absl::StatusOr<std::string> table = MeasureTraffic(16);
  ASSERT_TRUE(table.ok()) << table.status();
  SCOPED_TRACE(*table);
  const Volume versions = RebalanceRow(*table, "new versions of the catalog");
  const Volume sent = RebalanceRow(*table, "catalogs sent to kv servers");
  EXPECT_GE(versions.messages, 8u);
  EXPECT_GE(sent.messages, versions.messages * 16 * 3);
  EXPECT_GT(versions.bytes, versions.messages * 3000);
  EXPECT_LT(sent.bytes, sent.messages * 250);
}

TEST(SimulationDeterminismTest, OtherSeedOtherTrace) {
  EXPECT_NE(TraceOf(Scenario::FromSeed(1)), TraceOf(Scenario::FromSeed(2)));
}

TEST(SimulationDeterminismTest, SameTextSameTrace) {
  Scenario scenario = Scenario::FromSeed(4);
  scenario.only = {0, 2, 3};
  absl::StatusOr<Scenario> parsed = Scenario::Parse(scenario.ToText());
  ASSERT_TRUE(parsed.ok()) << parsed.status();
  EXPECT_EQ(TraceOf(scenario), TraceOf(*parsed));
}

}  // namespace
}  // namespace kdb::sim
