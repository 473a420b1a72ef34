// RaftNode and cordons: leases by which a member does not lead while another can.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <optional>

#include "pkg/testing/raft_cluster.h"

namespace kdb::testing {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;
using ::testing::HasSubstr;

TEST(RaftNodeCordon, ALeaderHandsOverUnderLoadAndNothingIsLeftUnknown) {
  RaftCluster cluster(61, 3);
  cluster.StartAll();
  RaftMember& old = cluster.AwaitLeader();
  cluster.loop.RunFor(seconds(2));
  std::map<absl::StatusCode, int> ended;
  // To whoever leads, as proxies do; without a leader they wait.
  auto load = [&](seconds duration) {
    for (const auto end = cluster.loop.Now() + duration; cluster.loop.Now() < end;) {
      if (RaftMember* leader = cluster.leader()) {
        leader->node().Propose(Payload("x"),
                               [&](absl::StatusOr<Payload> r) { ++ended[r.status().code()]; });
      }
      cluster.loop.RunFor(milliseconds(1));
    }
  };
  load(seconds(1));
  old.node().Cordon(seconds(60));
  load(seconds(1));
  ASSERT_TRUE(cluster.AwaitSameState());
  EXPECT_FALSE(old.leads());
  EXPECT_EQ(old.Sum("kdb_raft_cordoned"), 1);
  constexpr char kElected[] = "kdb_raft_elected_timestamp_seconds";
  EXPECT_NEAR(cluster.AwaitLeader().Sum(kElected) - old.Sum(kElected), 3.5, 0.6);
  // Refused before the log, or never: those may be sent again.
  EXPECT_EQ(ended[absl::StatusCode::kAborted], 0);
  EXPECT_LT(ended[absl::StatusCode::kUnavailable] + ended[absl::StatusCode::kFailedPrecondition],
            50);
  EXPECT_GT(ended[absl::StatusCode::kOk], 1900);
}

TEST(RaftNodeCordon, LapsesByItself) {
  RaftCluster cluster(62, 3);
  cluster.StartAll();
  RaftMember& old = cluster.AwaitLeader();
  old.node().Cordon(seconds(10));
  RaftMember& next = cluster.AwaitLeaderOtherThan(old.id());
  cluster.loop.RunFor(seconds(8));
  const absl::Status refused = cluster.Transfer(next, old.id());
  EXPECT_THAT(std::string(refused.message()), HasSubstr("is cordoned"));
  cluster.loop.RunFor(seconds(3));
  EXPECT_EQ(cluster.Transfer(next, old.id()), absl::OkStatus());
  cluster.loop.RunFor(seconds(3));
  EXPECT_TRUE(old.leads());
}

// A planned restart: cordon, transfer, stop.
TEST(RaftNodeCordon, ATransferJoinsTheOneThatIsUnderWay) {
  RaftCluster cluster(64, 3);
  cluster.StartAll();
  RaftMember& first = cluster.AwaitLeader();
  cluster.loop.RunFor(seconds(2));
  const raft::NodeId successor = first.node().Status().successor;
  first.node().Cordon(seconds(60));
  EXPECT_EQ(cluster.Transfer(first, successor), absl::OkStatus());
  RaftMember& second = cluster.member(successor);
  EXPECT_TRUE(second.leads());
  cluster.loop.RunFor(seconds(2));
  second.node().Cordon(seconds(60));
  EXPECT_EQ(cluster.Transfer(second, std::nullopt), absl::OkStatus());
  EXPECT_FALSE(second.leads());
  // Both are cordoned: nobody is left, and nothing is under way.
  RaftMember& third = cluster.AwaitLeader();
  cluster.loop.RunFor(seconds(2));
  EXPECT_TRUE(absl::IsFailedPrecondition(cluster.Transfer(third, raft::kNoNode)));
}

TEST(RaftNodeCordon, LeadsWhenNobodyElseCan) {
  RaftCluster cluster(63, 3);
  cluster.StartAll();
  RaftMember& first = cluster.AwaitLeader();
  RaftMember& second = cluster.member(first.id() % 3 + 1);
  RaftMember& third = cluster.member(second.id() % 3 + 1);
  third.Crash();
  ASSERT_TRUE(cluster.Propose(first, "only two have it").ok());
  second.node().Cordon(seconds(600));
  cluster.loop.RunFor(seconds(1));
  first.Crash();
  ASSERT_TRUE(third.Start().ok());
  const auto since = cluster.loop.Now();
  EXPECT_EQ(cluster.AwaitLeader().id(), second.id());
  // 10 ticks of 50 ms are an election timeout: it lets two of up to 20 ticks pass, and then its
  // own.
  EXPECT_LT(cluster.loop.Now() - since, seconds(4));
  RaftMember& last = cluster.AwaitLeaderOtherThan(second.id());
  EXPECT_EQ(last.id(), third.id());
}

}  // namespace
}  // namespace kdb::testing
