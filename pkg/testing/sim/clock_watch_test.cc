#include "pkg/testing/sim/clock_watch.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "pkg/base/check.h"
#include "pkg/testing/history.h"
#include "pkg/testing/sim/replica_calls_test.h"

namespace kdb::sim {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

class ClockWatchTest : public ::testing::Test {
 protected:
  ClockWatchTest() { KDB_CHECK(cluster_.Boot()); }

  static Scenario OneServerWhoseClockJumps() {
    Scenario scenario;
    scenario.metas = 1;
    scenario.servers = 1;
    scenario.proxies = 0;
    scenario.faults = {Fault::kClock};
    scenario.router.deadline = milliseconds(700);
    return scenario;
  }

  // An entry with the present log time, and a while for the replica to write it.
  void Log() {
    server::KvReplica& replica = cluster_.shard().servers().front()->kv()->replica();
    KDB_CHECK(Await<absl::StatusOr<kv::OpenedSession>>(world_.loop, [&](auto done) {
                replica.OpenSession(std::move(done));
              }).ok());
    world_.loop.RunFor(seconds(1));
  }

  void KeepLooking() {
    world_.loop.After(ClockWatch::kLookEvery, [this] {
      clocks_.Look();
      KeepLooking();
    });
  }

  World world_{OneServerWhoseClockJumps(), false};
  Cluster cluster_{world_};
  ClockWatch clocks_{world_, cluster_};
};

TEST_F(ClockWatchTest, LogTimeMayNotStandStill) {
  clocks_.Mark();
  world_.loop.RunFor(milliseconds(200));
  Log();
  clocks_.CheckWentOn(milliseconds(200));
  EXPECT_THAT(world_.problems, IsEmpty());

  clocks_.Mark();
  clocks_.CheckWentOn(milliseconds(200));  // as if so much time had passed
  EXPECT_THAT(world_.problems, ElementsAre(HasSubstr("log time of group 1 stands still")));
}

TEST_F(ClockWatchTest, ACommandIsDecidedWhenLogTimeIsBeyondItsDeadline) {
  KeepLooking();
  const int64_t call = world_.loop.Now().count();
  Log();
  EXPECT_EQ(clocks_.DecidedAt(call), testing::Operation::kOpen);
  world_.loop.RunFor(seconds(10));
  Log();
  EXPECT_GT(clocks_.DecidedAt(call), call + std::chrono::nanoseconds(seconds(6)).count());
  EXPECT_LT(clocks_.DecidedAt(call), world_.loop.Now().count());
  EXPECT_EQ(clocks_.DecidedAt(world_.loop.Now().count()), testing::Operation::kOpen);
}

}  // namespace
}  // namespace kdb::sim
