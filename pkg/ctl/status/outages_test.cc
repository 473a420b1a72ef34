#include "pkg/ctl/status/outages.h"

#include <gmock/gmock.h>

#include "pkg/ctl/moves/move_test_util.h"
#include "pkg/ctl/role/role_view.h"

namespace kdb::ctl {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

// Meta and two shard groups, each with a leader and a follower, and two proxies.
class OutagesTest : public ::testing::Test {
 protected:
  OutagesTest() {
    survey_.meta = TwoGroups(512);
    survey_.catalog = survey_.meta->catalog();
    for (const uint64_t gid : {0, 1, 2}) {
      for (const uint64_t id : {1, 2}) {
        shardpb::StatusReply status;
        status.set_role(id == 1 ? "leader" : "follower");
        status.set_leader(1);
        status.add_slots(0);
        status.set_wall_time_ms(1'700'000'000'000);
        survey_.members.push_back({gid, id, "kv:1", "", false, status});
      }
    }
    Proxies().set_complete(true);
    for (const char* host : {"a", "b"}) Proxies().add_all()->set_host(host);
  }

  shardpb::StatusReply& Leader(uint64_t gid) { return *survey_.members[2 * gid].status; }
  metapb::RunningProxies& Proxies() { return *survey_.meta->mutable_proxies(); }
  void LoseQuorum(uint64_t gid) {
    survey_.members[2 * gid].status.reset();
    survey_.members[2 * gid + 1].status->set_leader(0);
  }
  MemberRow& AddFollower(uint64_t gid, uint64_t id) {
    MemberRow row = survey_.members[2 * gid + 1];
    row.id = id;
    return survey_.members.emplace_back(row);
  }
  std::vector<std::string> Kinds() const {
    std::vector<std::string> kinds;
    for (const Outage& outage : FindOutages(survey_)) kinds.push_back(outage.kind);
    return kinds;
  }
  std::string Text(size_t i = 0) const { return FindOutages(survey_).at(i).text; }

  ClusterSurvey survey_;
};

TEST_F(OutagesTest, ALostFollowerAndASlowClockWithinBoundsAreNoOutage) {
  AddFollower(1, 3).status.reset();
  Leader(2).set_wall_time_ms(Leader(1).wall_time_ms() - 2500);
  Leader(1).set_oldest_lock_ms(9000);
  EXPECT_THAT(Kinds(), IsEmpty());
}

TEST_F(OutagesTest, ALeaderWhoseFollowersAreAllSilentFailsTheCheck) {
  survey_.members[3].status.reset();
  survey_.members.push_back({1, 3, "kv:3", ""});
  EXPECT_THAT(Kinds(), ElementsAre("unchecked"));
  EXPECT_THAT(Text(), HasSubstr("group 1: half or more of its voters do not answer"));
}

TEST_F(OutagesTest, ADemotionNamesItsSuccessorItsCauseAndItsFinalPoint) {
  EXPECT_EQ(RoleJson(survey_)["role"], "primary");
  catalog::Demotion& demotion = *survey_.catalog.mutable_demotion();
  EXPECT_THAT(Kinds(), ElementsAre("demoted"));
  EXPECT_THAT(Text(), HasSubstr("without a successor, so commands get -READONLY; no final"));
  demotion.set_successor("west");
  demotion.set_final_ms(1500);
  EXPECT_THAT(Text(), HasSubstr("for the successor west"));
  EXPECT_THAT(Text(), HasSubstr("1970-01-01T00:00:01.500Z"));
  demotion.set_fenced(true);
  EXPECT_THAT(Text(), HasSubstr("by the fence of cluster west"));
  EXPECT_EQ(RoleJson(survey_)["demotion"]["fenced"], true);
}

TEST_F(OutagesTest, AStandbyNeedsAReplayerThatKeepsUpButNoOwnersOrProxies) {
  survey_.catalog.set_cluster_id("west");
  survey_.catalog.mutable_standby()->set_primary("east");
  survey_.catalog.clear_slots();
  Proxies().clear_all();
  survey_.now_ms = 100'000;
  EXPECT_THAT(Kinds(), ElementsAre("no_replayer"));
  metapb::StandbyProgress& report = *survey_.meta->mutable_standby();
  report.set_activity("filling\x1b");
  EXPECT_THAT(Kinds(), ElementsAre("standby_behind"));
  report.set_time_ms(40'000);
  EXPECT_THAT(Kinds(), IsEmpty());
  EXPECT_EQ(RoleText(survey_),
            "cluster west is a standby of cluster east, and serves no client\n"
            "standby lag: 1 min 0 s, at the recovery point 1970-01-01T00:00:40.000Z\n"
            "replayer: filling\\x1b\n");
  EXPECT_EQ(RoleJson(survey_)["standby"]["replayer"]["lag_seconds"], 60);
  report.set_time_ms(39'000);
  report.set_problem("the store is away");
  EXPECT_THAT(Kinds(), ElementsAre("standby_problem", "standby_behind"));
  report.set_age_ms(16'000);
  EXPECT_THAT(Kinds(), ElementsAre("standby_problem", "no_replayer"));
  survey_.catalog.mutable_standby()->set_promoted(true);
  EXPECT_THAT(Kinds(), ElementsAre("no_owner", "no_proxy"));
}

TEST_F(OutagesTest, HalfOfTheVotersAreNoQuorum) {
  for (const uint64_t id : {3, 4}) AddFollower(1, id).status.reset();
  EXPECT_THAT(Kinds(), ElementsAre("unchecked"));
}

TEST_F(OutagesTest, ALearnerThatAnswersMakesNoQuorum) {
  AddFollower(1, 3).learner = true;
  survey_.members[3].status.reset();
  EXPECT_THAT(Kinds(), ElementsAre("unchecked"));
}

TEST_F(OutagesTest, SilentLearnersBreakNoQuorum) {
  for (const uint64_t id : {3, 4, 5}) {
    MemberRow& row = AddFollower(1, id);
    row.learner = true;
    row.status.reset();
  }
  EXPECT_THAT(Kinds(), IsEmpty());
}

TEST_F(OutagesTest, SlotsWithoutAnOwnerGetTheCommandThatAssignsThem) {
  survey_.catalog.mutable_slots()->RemoveLast();
  EXPECT_THAT(Kinds(), ElementsAre("no_owner"));
  EXPECT_THAT(Text(), HasSubstr("kdbctl shard move 1 512-1023"));
  survey_.catalog.Clear();
  EXPECT_THAT(Text(), HasSubstr("kdbctl shard join"));
}

TEST_F(OutagesTest, TwoLostMachinesBeginWithTheRecoveryOfMeta) {
  LoseQuorum(0);
  LoseQuorum(1);
  EXPECT_THAT(Kinds(), ElementsAre("no_meta_leader", "no_leader"));
  EXPECT_THAT(Text(0), HasSubstr("begin with kdbctl recover"));
  EXPECT_THAT(Text(1), HasSubstr("kdbctl rescue 1 shows what can be saved once meta is recovered"));
}

TEST_F(OutagesTest, AnAbandonedGroupIsAnOutage) {
  survey_.catalog.mutable_groups(1)->set_state(catalog::Group::ABANDONED);
  survey_.catalog.add_abandoned(2);
  survey_.catalog.mutable_rescue()->add_groups()->set_gid(2);
  EXPECT_THAT(Kinds(), ElementsAre("recovery"));
}

TEST_F(OutagesTest, RefusedWritesAreAnOutageAlthoughReadsWork) {
  survey_.full_databases.emplace_back().set_number(3);
  metapb::GroupUsage& usage = *survey_.meta->add_groups();
  usage.set_gid(2);
  usage.set_no_room(true);
  EXPECT_THAT(Kinds(), ElementsAre("database_full", "disks_full"));
  EXPECT_THAT(Text(0), HasSubstr("kdbctl database set 3"));
  EXPECT_THAT(Text(1), HasSubstr("the disks of group 2"));
}

TEST_F(OutagesTest, ALeaderMayLeadWithoutServing) {
  Leader(1).set_trouble_code(shardpb::StatusReply::NOT_READY);
  Leader(2).set_oldest_lock_ms(70'000);
  EXPECT_THAT(Kinds(), ElementsAre("leader_not_ready", "stuck_lock"));
  EXPECT_THAT(Text(1), HasSubstr("group 2 for 1 min 10 s"));
}

TEST_F(OutagesTest, ClocksDifferOnlyBeyondTheTimeThatTheAnswersTook) {
  Leader(2).set_wall_time_ms(Leader(1).wall_time_ms() + 4000);
  EXPECT_THAT(Text(), HasSubstr("the clock of group 2 is 4 s ahead of group 1"));
  survey_.span = std::chrono::seconds(2);
  EXPECT_THAT(Kinds(), IsEmpty());
}

TEST_F(OutagesTest, AMigrationIsAnOutageOnlyWhileItWaitsWithFrozenSlots) {
  survey_.meta = WithMove(*survey_.meta, 0, 9);
  Leader(1).set_frozen_slots(4);
  EXPECT_THAT(Kinds(), IsEmpty());
  survey_.meta->mutable_moves(0)->mutable_progress()->set_wait(metapb::MoveProgress::TARGET);
  EXPECT_THAT(Text(), HasSubstr("commands on 4 slots of group 1 time out"));
  Leader(1).set_frozen_slots(0);
  EXPECT_THAT(Kinds(), IsEmpty());
}

TEST_F(OutagesTest, AProxyIsBlamedOnlyIfAllGroupsHaveLeaders) {
  Proxies().mutable_all(1)->set_misses_group(true);
  EXPECT_THAT(Text(), HasSubstr("a proxy on b"));
  LoseQuorum(2);
  EXPECT_THAT(Kinds(), ElementsAre("no_leader"));
}

TEST_F(OutagesTest, NoProxyIsAnOutageOnceMetaCouldHaveHeardOne) {
  Proxies().clear_all();
  EXPECT_THAT(Kinds(), ElementsAre("no_proxy"));
  Proxies().set_complete(false);
  EXPECT_THAT(Kinds(), IsEmpty());
}

TEST_F(OutagesTest, MissingEvidenceIsNotHealthy) {
  survey_.meta = absl::DeadlineExceededError("late");
  survey_.members[2].status.reset();
  survey_.quota_errors[2] = absl::PermissionDeniedError("refused");
  EXPECT_THAT(Kinds(), ElementsAre("unchecked", "unchecked", "unchecked"));
  EXPECT_EQ(Text(2), "cannot check the quotas in group 2: refused");
}

}  // namespace
}  // namespace kdb::ctl
