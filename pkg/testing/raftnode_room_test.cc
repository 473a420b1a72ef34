// RaftNode on disks that fill up.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <optional>

#include "pkg/testing/raft_cluster.h"

namespace kdb::testing {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

// Writes are refused by the part of the disk that is used alone, which no spares change.
raftnode::Options UpToTheLastByte() {
  raftnode::Options options = RaftCluster::DefaultOptions();
  options.wal.spare_segments = 0;
  options.disk.min_free_bytes = 0;
  return options;
}

void Use(RaftCluster& cluster, RaftMember& member, uint64_t percent) {
  member.FillDisk(percent);
  cluster.loop.RunFor(seconds(2));
}

TEST(RaftNodeRoom, WarnsThenRefusesGrowthThenTakesItAgain) {
  RaftCluster cluster(33, 1, UpToTheLastByte());
  cluster.StartAll();
  RaftMember& only = cluster.AwaitLeader();
  Use(cluster, only, 86);
  EXPECT_EQ(only.disk_status.level, raftnode::DiskLevel::kWarn);
  EXPECT_FALSE(only.disk_status.refuses_growth());
  EXPECT_THAT(only.degraded, IsEmpty());
  Use(cluster, only, 93);
  EXPECT_TRUE(only.disk_status.refuses_growth());
  EXPECT_THAT(only.degraded, HasSubstr("93.0 % of the disk used"));
  EXPECT_TRUE(only.degraded_by_full_disk);
  EXPECT_TRUE(cluster.Propose(only, "a deletion").ok());
  EXPECT_TRUE(cluster.Read(only).ok());
  Use(cluster, only, 91);
  EXPECT_TRUE(only.disk_status.refuses_growth()) << "a disk at the limit would flap";
  Use(cluster, only, 89);
  EXPECT_FALSE(only.disk_status.refuses_growth());
  EXPECT_THAT(only.degraded, IsEmpty());
}

TEST(RaftNodeRoom, AFullMajorityRefusesGrowthAndOneFullFollowerDoesNot) {
  RaftCluster cluster(34, 3, UpToTheLastByte());
  cluster.StartAll();
  RaftMember& leader = cluster.AwaitLeader();
  RaftMember& second = cluster.member(leader.id() % 3 + 1);
  RaftMember& third = cluster.member(second.id() % 3 + 1);
  Use(cluster, second, 93);
  EXPECT_TRUE(second.disk_status.refuses_growth());
  EXPECT_FALSE(leader.disk_status.refuses_growth());
  EXPECT_EQ(leader.Sum("kdb_raft_full_peers"), 1);
  Use(cluster, third, 93);
  EXPECT_TRUE(leader.disk_status.quorum_full);
  EXPECT_THAT(leader.degraded, IsEmpty());
  Use(cluster, second, 80);
  EXPECT_FALSE(leader.disk_status.refuses_growth());
}

// So that what is left of a full disk is enough for the log.
void AddBallast(RaftCluster& cluster) {
  for (raft::NodeId id : {1, 2, 3}) {
    ASSERT_TRUE(
        WriteFileDurably(cluster.member(id).fs, "/ballast", std::string(4 << 20, 'x')).ok());
  }
}

// A leader without room would refuse what the others have room for.
TEST(RaftNodeRoom, AMemberWithoutRoomLeadsOnlyWhileNoOtherCan) {
  RaftCluster cluster(35, 3, UpToTheLastByte());
  AddBallast(cluster);
  cluster.StartAll();
  RaftMember& first = cluster.AwaitLeader();
  RaftMember& second = cluster.member(first.id() % 3 + 1);
  RaftMember& third = cluster.member(second.id() % 3 + 1);
  Use(cluster, second, 93);
  EXPECT_EQ(first.node().Status().successor, third.id());
  Use(cluster, first, 93);
  EXPECT_TRUE(third.leads());
  Use(cluster, first, 80);
  Use(cluster, third, 93);
  EXPECT_TRUE(first.leads());

  // All are full: whoever leads goes on, also when another comes back and has not looked yet.
  const raft::Term term = first.term();
  Use(cluster, first, 93);
  second.Crash();
  cluster.loop.RunFor(seconds(2));
  ASSERT_TRUE(second.Start().ok());
  cluster.loop.RunFor(seconds(60));
  EXPECT_TRUE(first.leads());
  EXPECT_EQ(first.term(), term);
  // When it dies, another does.
  first.Crash();
  cluster.AwaitLeader();
}

// Replicas hold the same data: on equal disks they are full together.
TEST(RaftNodeRoom, AGroupWithoutRoomHandsOverAndElectsAsEver) {
  const raftnode::Options options = UpToTheLastByte();
  RaftCluster cluster(37, 3, options);
  AddBallast(cluster);
  cluster.StartAll();
  cluster.AwaitLeader();
  for (raft::NodeId id : {1, 2, 3}) Use(cluster, cluster.member(id), 93);
  RaftMember& old = cluster.AwaitLeader();
  RaftMember& next = cluster.member(old.id() % 3 + 1);
  EXPECT_EQ(cluster.Transfer(old, next.id()), absl::OkStatus());
  cluster.loop.RunFor(seconds(10));
  EXPECT_TRUE(next.leads());
  EXPECT_NE(next.node().Status().successor, raft::kNoNode);
  EXPECT_EQ(next.Sum("kdb_raft_cordoned"), 0);

  next.Crash();
  const auto since = cluster.loop.Now();
  cluster.AwaitLeaderOtherThan(next.id());
  // Each waits for one to two election timeouts.
  EXPECT_LT(cluster.loop.Now() - since, 3 * options.election_timeout());
}

TEST(RaftNodeRoom, ALeaderThatRunsOutOfRoomRefusesNobodyForIt) {
  raftnode::Options options = RaftCluster::DefaultOptions();
  options.flush_interval = seconds(1);
  std::map<absl::StatusCode, int> ended;
  RaftCluster cluster(38, 3, options);
  cluster.StartAll();
  RaftMember& old = cluster.AwaitLeader();
  old.machine().set_flush_fault([] { return absl::ResourceExhaustedError("no space"); });
  for (int i = 0; i < 3000; ++i) {
    RaftMember* leader = cluster.leader();
    (leader != nullptr ? *leader : old)
        .node()
        .Propose(Payload("x"), [&](absl::StatusOr<Payload> r) { ++ended[r.status().code()]; });
    cluster.loop.RunFor(milliseconds(1));
  }
  EXPECT_FALSE(old.leads());
  EXPECT_THAT(old.degraded, HasSubstr("no space"));
  EXPECT_EQ(ended[absl::StatusCode::kResourceExhausted], 0);
  EXPECT_GT(ended[absl::StatusCode::kOk], 2900);
}

TEST(RaftNodeRoom, LowSpaceRefusesProposalsUntilThereIsRoom) {
  raftnode::Options options = RaftCluster::DefaultOptions();
  options.disk.min_free_bytes = 1 << 20;
  RaftCluster cluster(24, 1, options);
  cluster.StartAll();
  RaftMember& only = cluster.AwaitLeader();
  only.fs.SetCapacity((1 << 20) + 1000);
  cluster.loop.RunFor(seconds(2));
  EXPECT_THAT(only.degraded, HasSubstr("MiB free"));
  auto refused = cluster.Propose(only, "a");
  EXPECT_TRUE(absl::IsResourceExhausted(refused.status())) << refused.status();
  EXPECT_TRUE(raftnode::IsDiskFull(refused.status())) << refused.status();
  EXPECT_TRUE(cluster.Read(only).ok());
  only.fs.SetCapacity(1 << 30);
  cluster.loop.RunFor(seconds(2));
  EXPECT_THAT(only.degraded, IsEmpty());
  EXPECT_TRUE(cluster.Propose(only, "b").ok());
}

TEST(RaftNodeRoom, FullLogDiskStopsWritesUntilThereIsRoom) {
  raftnode::Options options = RaftCluster::DefaultOptions();
  options.disk = {.warn_percent = 101, .full_percent = 101, .min_free_bytes = 0};  // no warning
  RaftCluster cluster(32, 3, options);
  cluster.StartAll();
  ASSERT_TRUE(cluster.Propose(cluster.AwaitLeader(), "a").ok());
  for (raft::NodeId id : {1, 2, 3}) cluster.member(id).fs.SetCapacity(1 << 18);
  int acknowledged = 0;
  for (int i = 0; i < 100; ++i) {
    RaftMember* leader = cluster.leader();
    if (leader == nullptr) break;
    leader->node().Propose(Payload(std::string(10'000, 'x')),
                           [&](absl::StatusOr<Payload> r) { acknowledged += r.ok(); });
    cluster.loop.RunFor(milliseconds(10));
  }
  cluster.loop.RunFor(seconds(5));
  EXPECT_LT(acknowledged, 50);
  for (raft::NodeId id : {1, 2, 3}) EXPECT_TRUE(cluster.member(id).fatal.ok());
  for (raft::NodeId id : {1, 2, 3}) cluster.member(id).fs.SetCapacity(1 << 30);
  ASSERT_TRUE(cluster.Propose(cluster.AwaitLeader(), "b").ok());
  ASSERT_TRUE(cluster.AwaitSameState());
  EXPECT_GE(cluster.member(1).machine().values().size(), acknowledged + 2);
  for (raft::NodeId id : {1, 2, 3}) EXPECT_THAT(cluster.member(id).degraded, IsEmpty());
}

TEST(RaftNodeRoom, FullDiskOfTheStateMachineIsRetried) {
  RaftCluster cluster(25, 1);
  cluster.StartAll();
  RaftMember& only = cluster.AwaitLeader();
  only.machine().set_apply_fault([] { return absl::ResourceExhaustedError("no space"); });
  std::optional<absl::Status> first;
  only.node().Propose(Payload("a"), [&](absl::StatusOr<Payload> r) { first = r.status(); });
  cluster.loop.RunFor(seconds(1));
  EXPECT_THAT(only.degraded, HasSubstr("no space"));
  EXPECT_TRUE(only.degraded_by_full_disk);
  EXPECT_FALSE(first.has_value());
  EXPECT_TRUE(absl::IsResourceExhausted(cluster.Propose(only, "b").status()));
  only.machine().set_apply_fault(nullptr);
  ASSERT_TRUE(cluster.loop.RunUntil([&] { return first.has_value(); }, seconds(5)));
  EXPECT_TRUE(first->ok());
  cluster.loop.RunFor(milliseconds(1));
  EXPECT_THAT(only.degraded, IsEmpty());
  EXPECT_TRUE(cluster.Propose(only, "c").ok());
  EXPECT_THAT(only.machine().values(), ElementsAre("a", "c"));
}

TEST(RaftNodeRoom, FullDiskAtFlushRefusesProposalsAndIsRetried) {
  raftnode::Options options = RaftCluster::DefaultOptions();
  options.flush_interval = seconds(1);
  RaftCluster cluster(26, 1, options);
  cluster.StartAll();
  RaftMember& only = cluster.AwaitLeader();
  only.machine().set_flush_fault([] { return absl::ResourceExhaustedError("no space"); });
  ASSERT_TRUE(cluster.Propose(only, "a").ok());
  cluster.loop.RunFor(seconds(3));
  EXPECT_TRUE(absl::IsResourceExhausted(cluster.Propose(only, "b").status()));
  only.machine().set_flush_fault(nullptr);
  cluster.loop.RunFor(seconds(3));
  EXPECT_THAT(only.degraded, IsEmpty());
  EXPECT_THAT(only.disk.values, ElementsAre("a"));
  EXPECT_TRUE(cluster.Propose(only, "c").ok());
}

}  // namespace
}  // namespace kdb::testing
