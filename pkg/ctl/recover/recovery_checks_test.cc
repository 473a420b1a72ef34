#include "pkg/ctl/recover/recovery_checks.h"

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "pkg/ctl/recover/recovery_plan.h"
#include "pkg/shard/feature_versions.h"

namespace kdb::ctl {
namespace {

class RecoveryChecksTest : public ::testing::Test {
 protected:
  RecoveryChecksTest() {
    cached_.set_cluster_id("c1");
    for (uint64_t id : {1, 2, 5}) {
      catalog::Member* member = cached_.mutable_meta()->add_members();
      member->set_id(id);
      member->set_uuid(fmt::format("old-{}", id));
      member->set_address(fmt::format("m{}:1", id));
      answers_.emplace_back(absl::UnavailableError("no answer"));
      NewMetaServer& server = servers_.emplace_back();
      server.address = member->address();
      server.identity.set_program("kdb-meta");
      server.identity.set_uuid(fmt::format("new-{}", id));
    }
  }

  void Answers(size_t at, const std::string& uuid, const std::string& role) {
    shardpb::StatusReply status;
    status.set_uuid(uuid);
    status.set_role(role);
    answers_[at] = status;
  }
  std::string Lost() const { return CheckMetaIsLost(cached_.meta(), answers_).ToString(); }
  std::string Successor() const {
    const auto birth = SuccessorOf(cached_, servers_);
    if (!birth.ok()) return birth.status().ToString();
    std::string text;
    for (const auto& m : birth->members()) text += fmt::format("{}={} ", m.id(), m.uuid());
    return text;
  }

  catalog::Catalog cached_;
  std::vector<absl::StatusOr<shardpb::StatusReply>> answers_;
  std::vector<NewMetaServer> servers_;
};

TEST_F(RecoveryChecksTest, NoOldMemberMayRun) {
  Answers(0, "new-1", "passive");
  EXPECT_EQ(Lost(), "OK");
  Answers(1, "old-2", "follower");
  EXPECT_THAT(Lost(), ::testing::HasSubstr("still run at m2:1, without a majority"));
  Answers(2, "old-5", "quarantined");
  EXPECT_THAT(Lost(), ::testing::HasSubstr("still run at m2:1,m5:1, without a majority"));
  Answers(2, "old-5", "candidate");
  EXPECT_THAT(Lost(), ::testing::HasSubstr("meta is not lost: 2 of its 3"));
}

TEST_F(RecoveryChecksTest, ARefusalIsNoProofOfLoss) {
  answers_[0] = absl::PermissionDeniedError("wrong role");
  EXPECT_EQ(Lost(), "PERMISSION_DENIED: wrong role");
}

TEST_F(RecoveryChecksTest, ARepeatedCallGetsTheSameCertificate) {
  EXPECT_EQ(Successor(), "6=new-1 7=new-2 8=new-5 ");
  servers_[1].identity.set_cluster_id("c1");
  servers_[1].identity.set_member_id(7);
  std::swap(servers_[0], servers_[2]);
  EXPECT_EQ(Successor(), "6=new-1 7=new-2 8=new-5 ");
  servers_.pop_back();
  EXPECT_THAT(Successor(), ::testing::HasSubstr("name the same servers as before"));
}

TEST_F(RecoveryChecksTest, WrongServersAreRefused) {
  servers_[2].identity.set_uuid("new-1");
  EXPECT_THAT(Successor(), ::testing::HasSubstr("named twice"));
  servers_[1].identity.set_cluster_id("c2");
  EXPECT_THAT(Successor(), ::testing::HasSubstr("of cluster c2: start it on an empty directory"));
  servers_[0].identity.set_program("kdb-kv");
  EXPECT_THAT(Successor(), ::testing::HasSubstr("is a kdb-kv"));
}

TEST_F(RecoveryChecksTest, AnEarlierRecoveryIsRecognised) {
  cached_.set_version(kIndexBaseStep + 3);
  EXPECT_FALSE(IsRecoveredOn(cached_, servers_));
  *cached_.mutable_meta()->mutable_members() = SuccessorOf(cached_, servers_)->members();
  EXPECT_TRUE(IsRecoveredOn(cached_, servers_));
  cached_.set_version(3);
  EXPECT_FALSE(IsRecoveredOn(cached_, servers_));
}

// Group 1 has three voters. Group 2 is only registered, and group 3 was rescued.
class GroupsToAbandonTest : public ::testing::Test {
 protected:
  GroupsToAbandonTest() {
    cached_.set_cluster_id("c1");
    cached_.add_groups()->set_gid(1);
    cached_.mutable_groups(0)->set_state(catalog::Group::JOINED);
    cached_.add_groups()->set_gid(2);
    cached_.add_abandoned(3);
  }

  rescuepb::ServerState& Runs(uint64_t id) {
    rescuepb::ServerState& state = answers_.emplace_back().state;
    state.set_cluster_id("c1");
    state.set_gid(1);
    state.set_member_id(id);
    state.set_uuid(std::to_string(id));
    state.set_running(true);
    for (const uint64_t voter : {1, 2, 3}) {
      state.add_voters(voter);
      catalog::Member* member = state.add_members();
      member->set_id(voter);
      member->set_uuid(std::to_string(voter));
    }
    return state;
  }
  absl::StatusOr<std::set<uint64_t>> Listing(const std::vector<uint64_t>& gids) const {
    return GroupsToAbandon(cached_, gids, answers_);
  }

  catalog::Catalog cached_;
  std::vector<rescue::Answer> answers_;
};

TEST_F(GroupsToAbandonTest, OnlyAMinorityMayAnswer) {
  EXPECT_THAT(Listing({}).value(), ::testing::IsEmpty());
  Runs(1);
  EXPECT_THAT(Listing({1, 3}).value(), ::testing::ElementsAre(1));
  Runs(2);
  EXPECT_TRUE(absl::IsFailedPrecondition(Listing({1}).status()));
}

TEST_F(GroupsToAbandonTest, OneFencedMemberShowsThatMetaHadAbandonedTheGroup) {
  Runs(1).set_fenced(true);
  Runs(2).set_leads(true);
  Runs(3);
  EXPECT_THAT(Listing({}).value(), ::testing::ElementsAre(1));
  EXPECT_THAT(Listing({1}).value(), ::testing::ElementsAre(1));
}

TEST_F(GroupsToAbandonTest, TheGroupMustHaveJoined) {
  EXPECT_TRUE(absl::IsFailedPrecondition(Listing({2}).status()));
  EXPECT_TRUE(absl::IsNotFound(Listing({9}).status()));
}

TEST_F(RecoveryChecksTest, OnlyAFinalizedClusterRefusesAMetaServerOfThePreviousRelease) {
  shardpb::StatusReply status;
  status.set_known_apply_level(shard::kFloor.meta);
  cached_.set_apply_level(shard::kFloor.meta);
  EXPECT_TRUE(CheckMetaRelease(cached_, "m1:1", status).ok());
  cached_.set_apply_level(shard::kFinalized.meta);
  EXPECT_THAT(CheckMetaRelease(cached_, "m1:1", status).ToString(),
              ::testing::HasSubstr("m1:1 runs an older release"));
  status.set_known_apply_level(shard::kFinalized.meta);
  EXPECT_TRUE(CheckMetaRelease(cached_, "m1:1", status).ok());
}

TEST_F(RecoveryChecksTest, TheCatalogMayBeBelowTheFloorButNotTheNewMetaServers) {
  shardpb::StatusReply status;
  status.set_known_apply_level(shard::kFloor.meta);
  cached_.set_apply_level(shard::kFloor.meta - 1);
  EXPECT_TRUE(CheckMetaRelease(cached_, "m1:1", status).ok());
  status.set_known_apply_level(shard::kFloor.meta - 1);
  EXPECT_THAT(CheckMetaRelease(cached_, "m1:1", status).ToString(),
              ::testing::HasSubstr("needs release 0.10.0 or later"));
}

}  // namespace
}  // namespace kdb::ctl
