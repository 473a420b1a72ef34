#include "pkg/testing/sim/excuses/troubles.h"

#include <gtest/gtest.h>

#include "pkg/base/check.h"
#include "pkg/testing/sim/excuses/link_watch.h"
#include "pkg/testing/sim/excuses/trouble_watch.h"
#include "pkg/wire/batch.h"

namespace kdb::sim {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

class TroublesTest : public ::testing::Test {
 protected:
  static constexpr char kUnanswered[] = "UNKNOWN no answer for slot 7 within 10 s";
  static constexpr char kTooNew[] = "ERR 'hexpire' is not available yet";
  static constexpr char kSkewed[] = "ERR the clocks of two shard groups differ";

  TroublesTest() { KDB_CHECK(cluster_.Boot()); }

  static Scenario TwoGroups() {
    Scenario scenario;
    scenario.shards = 2;
    scenario.spare_servers = 0;
    scenario.router.max_batch_ops = 3;
    scenario.faults = {Fault::kClock};
    return scenario;
  }

  // Returns the time at its start.
  Troubles::Time Pass(milliseconds span) {
    const Troubles::Time began = world_.loop.Now();
    while (world_.loop.Now() < began + span) {
      world_.loop.RunFor(milliseconds(20));
      watch_.Look();
    }
    return began;
  }
  bool ExcusesSilence(Troubles::Time began) const {
    return world_.troubles.ExcusesSilence(world_.scenario, began, kUnanswered);
  }
  bool ExcusesSkew(Troubles::Time began) const {
    return world_.troubles.ExcusesSkew(world_.scenario, began, kSkewed);
  }

  World world_{TwoGroups(), false};
  Cluster cluster_{world_};
  TroubleWatch watch_{world_, cluster_};
};

TEST_F(TroublesTest, AFailoverIsNoExcuse) {
  Pass(seconds(10));
  cluster_.shard().leader()->Stop(End::kKill);
  EXPECT_FALSE(ExcusesSilence(Pass(seconds(10))));
}

TEST_F(TroublesTest, AnOutageUntilTheDeadlineIsAnExcuse) {
  Pass(seconds(10));
  for (const auto& server : cluster_.shard().servers()) server->Stop(End::kKill);
  EXPECT_TRUE(ExcusesSilence(Pass(seconds(10))));
}

TEST_F(TroublesTest, AShortDeadlineIsAnExcuseOnlyNearAFault) {
  const milliseconds deadline(700);
  Pass(seconds(15));
  EXPECT_FALSE(ExcusesSilence(Pass(deadline)));
  cluster_.shard().leader()->Stop(End::kKill);
  EXPECT_TRUE(ExcusesSilence(Pass(deadline)));
  for (SimServer* server : cluster_.servers()) server->Start();
  Pass(seconds(15));
  EXPECT_FALSE(ExcusesSilence(Pass(deadline)));
  world_.troubles.NoteHindrance(world_.loop.Now());
  Pass(seconds(2));
  EXPECT_TRUE(ExcusesSilence(Pass(deadline))) << "a dead proxy may have left locks";
}

TEST_F(TroublesTest, AnOutageOfMetaIsNoExcuse) {
  Pass(seconds(10));
  for (const auto& server : cluster_.meta().servers()) server->Stop(End::kKill);
  EXPECT_FALSE(ExcusesSilence(Pass(seconds(10))));
}

TEST_F(TroublesTest, OnlyABacklogThatLeavesLittleTimeIsAnExcuse) {
  Pass(seconds(10));
  const Troubles::Time began = Pass(seconds(10));
  const Troubles::Time now = world_.loop.Now();
  world_.troubles.spare.NoteBacklog(began + seconds(3), now);
  EXPECT_FALSE(ExcusesSilence(began));
  world_.troubles.spare.NoteBacklog(began + seconds(2), now);
  EXPECT_TRUE(ExcusesSilence(began));
}

TEST_F(TroublesTest, ABacklogIsABatchThatFollowsTheAnswerToAFullOne) {
  const auto batch_of = [](size_t ops) {
    wire::BatchBuilder builder;
    wire::Op op;
    op.commands = {{"get", "key"}};
    for (size_t i = 0; i < ops; ++i) builder.AddOp(op);
    return builder.Finish({});
  };
  LinkWatch links(world_);
  const auto waits = [&](size_t ops, milliseconds pause) {
    const Troubles::Time began = Pass(seconds(1)) + seconds(1);
    links.NoteSent(1, LinkWatch::kReads, batch_of(ops));
    links.NoteAnswer(1);
    world_.loop.RunFor(pause);
    links.NoteSent(1, LinkWatch::kReads, batch_of(1));
    return world_.troubles.spare.HadBacklogSince(began);
  };
  const size_t full = world_.scenario.router.max_batch_ops;
  EXPECT_FALSE(waits(full - 1, milliseconds(0)));
  EXPECT_FALSE(waits(full, milliseconds(5)));
  EXPECT_TRUE(waits(full, milliseconds(0)));
}

TEST_F(TroublesTest, AFullLogEntryIsABacklogOnlyOnASlowNetwork) {
  using wire::ResultCode;
  wire::BatchBuilder builder;
  wire::Op op;
  op.commands = {{"incr", "key"}};
  builder.AddOp(op);
  const std::string batch = builder.Finish({});
  LinkWatch links(world_);
  const auto waits = [&](const std::vector<ResultCode>& codes, milliseconds round_trip) {
    const Troubles::Time began = Pass(seconds(1)) + seconds(1);
    links.NoteSent(1, LinkWatch::kWrites, batch);
    world_.loop.RunFor(round_trip);
    wire::BatchReplyBuilder reply;
    reply.Start(/*session=*/1, /*seq=*/1, /*log_time_ms=*/0);
    for (const ResultCode code : codes) reply.AddResult({.code = code});
    links.NoteAnswer(1);
    links.NoteWriteReply(1, reply.Finish());
    links.NoteSent(1, LinkWatch::kWrites, batch);
    return world_.troubles.spare.HadBacklogSince(began);
  };
  EXPECT_FALSE(waits({ResultCode::kReply, ResultCode::kDeferred}, milliseconds(20)));
  EXPECT_FALSE(waits({ResultCode::kReply, ResultCode::kFrozen}, milliseconds(100)));
  EXPECT_FALSE(waits({ResultCode::kDeferred}, milliseconds(100)));
  EXPECT_TRUE(waits({ResultCode::kReply, ResultCode::kDeferred}, milliseconds(100)));
}

TEST_F(TroublesTest, NoFeatureVersionIsAnExcuse) {
  EXPECT_FALSE(world_.troubles.Excuses(world_.scenario, Troubles::Time(0), kTooNew));
}

TEST_F(TroublesTest, OnlyAGroupsMajorityOfWrongClocksIsAnExcuse) {
  Pass(seconds(15));
  cluster_.shard().servers()[0]->machine().clock.JumpWall(5000);
  EXPECT_FALSE(ExcusesSkew(Pass(seconds(1))));
  cluster_.shard().servers()[1]->machine().clock.JumpWall(5000);
  EXPECT_TRUE(ExcusesSkew(Pass(seconds(1))));
}

TEST_F(TroublesTest, LogTimesThatPartBetweenTwoLooksAreAnExcuse) {
  world_.troubles.look_again = [this] { watch_.Look(); };
  Pass(seconds(15));
  const Troubles::Time began = world_.loop.Now();
  EXPECT_FALSE(ExcusesSkew(began));
  world_.log_times_are_parted = true;
  EXPECT_TRUE(ExcusesSkew(began));
}

}  // namespace
}  // namespace kdb::sim
