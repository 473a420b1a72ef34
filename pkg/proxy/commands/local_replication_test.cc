#include "pkg/proxy/commands/local_replication.h"

#include "pkg/proxy/commands/local_fixture_test.h"

namespace kdb::proxy {
namespace {

class LocalReplicationTest : public LocalCommandTest {};

void AddGroup(catalog::Catalog& catalog, catalog::Group::State state, int voters, int learners) {
  catalog::Group& group = *catalog.add_groups();
  group.set_state(state);
  for (int i = 0; i < voters + learners; ++i) {
    group.add_members()->set_role(i < voters ? catalog::Member::VOTER : catalog::Member::LEARNER);
  }
}

TEST_F(LocalReplicationTest, TimeIsTheWallClocks) {
  EXPECT_EQ(Run({"time"}), "*2\r\n$10\r\n1700000000\r\n$6\r\n123456\r\n");
}

TEST_F(LocalReplicationTest, EveryProxyIsAMasterWithoutReplicas) {
  EXPECT_EQ(Run({"role"}), "*3\r\n$6\r\nmaster\r\n:0\r\n*0\r\n");
}

TEST_F(LocalReplicationTest, AMajorityIsCertainToHaveAWrite) {
  catalog::Catalog catalog;
  EXPECT_EQ(CertainReplicas(catalog), 0) << "no group has joined";
  AddGroup(catalog, catalog::Group::JOINED, 5, 2);
  EXPECT_EQ(CertainReplicas(catalog), 2);
  AddGroup(catalog, catalog::Group::JOINED, 3, 0);
  AddGroup(catalog, catalog::Group::REGISTERED, 1, 0);
  EXPECT_EQ(CertainReplicas(catalog), 1) << "the least of the groups that have joined";
}

TEST_F(LocalReplicationTest, WaitAsksNobody) {
  catalog_.reply = absl::UnavailableError("nobody there");
  info_.certain_replicas = 2;
  EXPECT_EQ(Run({"wait", "1", "0"}), ":2\r\n");
  EXPECT_EQ(Run({"wait", "5", "100"}), ":2\r\n");
}

TEST_F(LocalReplicationTest, WaitAofCountsTheLeaderAsLocal) {
  info_.certain_replicas = 2;
  EXPECT_EQ(Run({"waitaof", "1", "1", "0"}), "*2\r\n:1\r\n:2\r\n");
  EXPECT_EQ(Run({"waitaof", "x", "1", "0"}), "-ERR value is not an integer or out of range\r\n");
}

TEST_F(LocalReplicationTest, WaitForNoReplicaFindsNone) {
  info_.certain_replicas = 2;
  EXPECT_EQ(Run({"wait", "0", "10"}), ":0\r\n");
  EXPECT_EQ(Run({"wait", "-1", "10"}), ":0\r\n");
}

TEST_F(LocalReplicationTest, WaitRefusesInRedissWords) {
  EXPECT_EQ(Run({"wait", "x", "0"}), "-ERR value is not an integer or out of range\r\n");
  EXPECT_EQ(Run({"wait", "0", "x"}), "-ERR timeout is not an integer or out of range\r\n");
  EXPECT_EQ(Run({"wait", "0", "-1"}), "-ERR timeout is negative\r\n");
}

TEST_F(LocalReplicationTest, AnAnswerThatComesLaterIsInTheVersionOfTheQuestion) {
  catalog_.hold = true;
  EXPECT_EQ(Run({"info", "meta"}), "");
  client_.version = resp::Version::kResp3;
  catalog_.held(metapb::QueryReply());
  EXPECT_EQ(later_, "$8\r\n# Meta\r\n\r\n");
}

}  // namespace
}  // namespace kdb::proxy
