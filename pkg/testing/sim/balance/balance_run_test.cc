// The balancer in a whole cluster. Meta, its log and the moves are real; the test chooses the
// weights that groups report. KDB_SEED=n runs one seed, and KDB_SEEDS=n the first n.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <chrono>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "pkg/balance/weights_test.h"
#include "pkg/meta/balance/reports_test.h"
#include "pkg/shard/goal.h"
#include "pkg/testing/seeds.h"
#include "pkg/testing/sim/cluster.h"
#include "pkg/testing/sim/meta_member.h"
#include "pkg/testing/sim/scaler.h"

namespace kdb::sim {
namespace {

using balance::kLoaded;
using balance::SlotWeights;
using balance::WithDatabases;

// Three groups. They start with databases 1 to 5, 6 to 10, and 11 to 15.
class BalanceRun {
 public:
  explicit BalanceRun(uint64_t seed)
      : world_(ScenarioOf(seed), /*print_trace=*/false), random_(seed) {
    world_.weigh = [this](metapb::ReportRequest& report) {
      *report.mutable_weight() = meta::ReportedWeightOf(
          balance::WithNoise(weights_, noise_, random_), owners(), report.gid());
    };
    EXPECT_TRUE(cluster_.Boot());
    for (const auto& calls : cluster_.operators()) calls->Stop();
  }
  ~BalanceRun() { EXPECT_EQ(world_.problems, std::vector<std::string>()); }

  void TurnOn() {
    metapb::SetBalanceRequest request;
    request.set_on(true);
    for (int i = 0; i < 30 && !world_.catalog.balance().on(); ++i) {
      CallMeta(
          world_, kDesk, world_.meta_seeds,
          [request](auto& meta, SteadyTime deadline) { return meta.SetBalance(request, deadline); },
          [](const absl::Status&) {});
      world_.loop.RunFor(std::chrono::seconds(1));
    }
    EXPECT_TRUE(world_.catalog.balance().on());
  }

  // Returns the number of slots that moved meanwhile.
  uint64_t Bear(const SlotWeights& weights, int seconds, double noise = 0) {
    weights_ = weights;
    noise_ = noise;
    const uint64_t before = moved();
    world_.loop.RunUntil([this] { return world_.catalog.moves_size() > 1; },
                         std::chrono::seconds(seconds));
    EXPECT_LE(world_.catalog.moves_size(), 1);
    return moved() - before;
  }

  // Ends meta's leader, or all of its servers.
  void RestartMeta() {
    const bool all = random_.OneIn(2);
    for (const auto& server : cluster_.meta().servers()) {
      if (!all && !server->leads()) continue;
      server->Stop(random_.OneIn(2) ? End::kKill : End::kPowerOff);
      server->Start();
    }
  }

  bool AwaitMove() {
    return world_.loop.RunUntil([this] { return !world_.catalog.moves().empty(); },
                                std::chrono::minutes(1));
  }
  bool Rebalance(const std::vector<uint64_t>& gids) {
    return scaler_.Spread(gids, std::chrono::minutes(1));
  }
  double worst() const { return balance::WorstScore(weights_, owners()); }

 private:
  static Scenario ScenarioOf(uint64_t seed) {
    Scenario scenario;
    scenario.seed = seed;
    scenario.shards = 3;
    scenario.servers = 1;
    scenario.moves = true;
    scenario.proxies = 0;
    scenario.replica.raft.wal.segment_bytes = 1 << 16;
    return scenario;
  }

  shard::SlotGroups owners() const { return shard::LayoutOf(world_.catalog.slots()); }
  uint64_t moved() const { return world_.slots.moved(); }

  World world_;
  Cluster cluster_{world_};
  Scaler scaler_{world_, cluster_};
  Random random_;
  SlotWeights weights_{};
  double noise_ = 0;
};

void ForBalanceRuns(const std::function<void(BalanceRun&)>& play) {
  const testing::Seeds seeds = testing::SeedsToRun(1);
  for (uint64_t seed = seeds.first; seed <= seeds.last; ++seed) {
    SCOPED_TRACE(fmt::format("KDB_SEED={}", seed));
    const auto run = std::make_unique<BalanceRun>(seed);
    run->TurnOn();
    play(*run);
  }
}

SlotWeights SkewedWeights() {
  const balance::Weight each = kLoaded + balance::kLarge * 0.1;
  return WithDatabases({{0, each * 2}, {1, each * 2}, {2, each}, {3, each}, {4, each}, {5, each}});
}

TEST(BalanceRunTest, SteadyAndNoisyLoadsMoveNothing) {
  ForBalanceRuns([](BalanceRun& run) {
    const balance::Weight each = kLoaded * 2;
    const SlotWeights even = WithDatabases({{0, each}, {1, each}, {6, each}, {11, each}});
    EXPECT_EQ(run.Bear(even, 30), 0u);
    EXPECT_EQ(run.Bear(even, 120, /*noise=*/0.4), 0u);
  });
}

TEST(BalanceRunTest, ASkewedLoadEndsBalancedAndRestartsOfMetaMoveNothing) {
  ForBalanceRuns([](BalanceRun& run) {
    run.Bear(SkewedWeights(), 1);
    EXPECT_GT(run.worst(), 2);
    ASSERT_TRUE(run.AwaitMove());
    run.RestartMeta();
    run.Bear(SkewedWeights(), 60);
    EXPECT_LE(run.worst(), balance::kOverload);
    for (int seconds : {1, 4, 8, 30, 30}) {
      run.RestartMeta();
      EXPECT_EQ(run.Bear(SkewedWeights(), seconds, /*noise=*/0.1), 0u);
    }
  });
}

TEST(BalanceRunTest, AlternatingLoadsEndInNoFurtherMoves) {
  ForBalanceRuns([](BalanceRun& run) {
    const auto alternate = [&run](int times, int seconds) {
      uint64_t moved = 0;
      for (int i = 0; i < times; ++i) {
        moved += run.Bear(WithDatabases({{0, kLoaded * 6}, {1, kLoaded * 2}}), seconds);
        moved += run.Bear(WithDatabases({{0, kLoaded * 6}, {6, kLoaded * 2}}), seconds);
      }
      return moved;
    };
    EXPECT_EQ(alternate(8, 3), 0u);
    EXPECT_GT(alternate(3, 25), 0u);  // each phase outlasts the rest of a slot
    EXPECT_EQ(alternate(3, 25), 0u);
    run.RestartMeta();
    EXPECT_EQ(alternate(3, 25), 0u);
  });
}

TEST(BalanceRunTest, TheBalancerAgreesWithAScaleInByWeight) {
  ForBalanceRuns([](BalanceRun& run) {
    run.Bear(SkewedWeights(), 2);
    ASSERT_TRUE(run.Rebalance({1, 2}));
    EXPECT_LE(run.worst(), balance::kNearlyEqual);
    EXPECT_EQ(run.Bear(SkewedWeights(), 40), 0u);
  });
}

}  // namespace
}  // namespace kdb::sim
