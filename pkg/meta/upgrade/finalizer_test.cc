#include "pkg/meta/upgrade/finalizer.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "pkg/shard/feature_versions.h"
#include "pkg/testing/fake_clock.h"

namespace kdb::meta {
namespace {

using metapb::UpgradeStatus;
using std::chrono::minutes;
using ::testing::HasSubstr;

// Answers only Status.
class SurveyedServers final : public rpc::AdminCalls {
 public:
  using Addresses = std::vector<std::string>;

  Replies<shardpb::StatusReply> Status(const Addresses& addresses, Timeout) override {
    Replies<shardpb::StatusReply> replies;
    for (const std::string& address : addresses) replies.push_back(answers[address]);
    if (std::exchange(loses_next_answer, false)) replies.back() = absl::UnavailableError("lost");
    return replies;
  }
  Replies<shardpb::IdentifyReply> Identify(const Addresses&, Timeout) override { return {}; }
  Replies<shardpb::AcceptBirthReply> AcceptBirth(const Addresses&, const catalog::BirthCertificate&,
                                                 Timeout) override {
    return {};
  }
  absl::Status OwnSlots(const std::string&, const shardpb::OwnSlotsRequest&, Timeout,
                        std::string*) override {
    return Unused();
  }
  absl::Status ChangeMembers(const std::string&, const memberpb::ChangeMembersRequest&, Timeout,
                             memberpb::ChangeMembersReply*, std::string*) override {
    return Unused();
  }
  absl::Status ListMembers(const std::string&, const memberpb::ListMembersRequest&, Timeout,
                           memberpb::ListMembersReply*, std::string*) override {
    return Unused();
  }
  absl::Status TransferLeader(const std::string&, const shardpb::TransferLeaderRequest&, Timeout,
                              std::string*) override {
    return Unused();
  }

  std::map<std::string, absl::StatusOr<shardpb::StatusReply>> answers;
  bool loses_next_answer = false;

 private:
  static absl::Status Unused() { return absl::UnimplementedError("not part of a survey"); }
};

// All servers are new, and the leader has heard all proxies.
class FinalizerTest : public ::testing::Test {
 protected:
  explicit FinalizerTest(const FinalizerOptions& options = {})
      : finalizer_(options, proxies_, servers_, clock_, obs::NullLogger(), metrics_) {
    catalog_.set_apply_level(shard::kFloor.meta);
    Add(*catalog_.mutable_meta(), "meta:1");
    catalog::Group& group = *catalog_.add_groups();
    group.set_gid(1);
    group.set_state(catalog::Group::JOINED);
    Add(group, "kv:1");
    Add(group, "kv:2");
    proxies_.StartLeading(term_);
    loop_.RunFor(ProxyReports::kHearAllWithin);
  }

  void Add(catalog::Group& group, const std::string& address) {
    catalog::Member& member = *group.add_members();
    member.set_id(group.members_size());
    member.set_address(address);
    member.set_uuid(address);
    Start(address);
  }
  shardpb::StatusReply& Start(const std::string& address) {
    shardpb::StatusReply& reply = servers_.answers[address].emplace();
    reply.set_uuid(address);
    reply.set_role("follower");
    reply.set_known_apply_level(address.starts_with("kv") ? shard::kFinalized.groups
                                                          : shard::kFinalized.meta);
    return reply;
  }
  void ReportProxy(const std::string& host, uint32_t level) {
    metapb::ReportProxyRequest report;
    report.set_proxy(host);
    report.set_host(host);
    report.set_known_apply_level(level);
    EXPECT_EQ(proxies_.Record(report), absl::OkStatus());
  }
  // Returns the version that meta is to be raised to, or 0.
  uint32_t StepAfter(Clock::Duration time) {
    loop_.RunFor(time);
    return finalizer_.Step(catalog_, term_).value_or(shard::FeatureVersions()).meta;
  }
  absl::Status Check() { return finalizer_.CheckReady(catalog_, term_); }
  UpgradeStatus Shown() { return finalizer_.Status(catalog_, {}); }
  double Waiting(const std::string& reason) {
    return metrics_.AddGauge("kdb_meta_upgrade_waiting", "", {{"reason", reason}}).Value();
  }

  uint64_t term_ = 1;
  testing::SimLoop loop_{1};
  testing::FakeClock clock_{loop_, 0};
  obs::Registry metrics_;
  catalog::Catalog catalog_;
  SurveyedServers servers_;
  ProxyReports proxies_{clock_};
  Finalizer finalizer_;
};

TEST_F(FinalizerTest, FinalizesAfterAnHour) {
  EXPECT_EQ(Shown().state(), UpgradeStatus::CHECKING);
  EXPECT_FALSE(StepAfter({}));
  EXPECT_FALSE(StepAfter(minutes(59)));
  EXPECT_EQ(Shown().state(), UpgradeStatus::DELAY);
  EXPECT_EQ(Shown().left_ms(), 60'000u);
  EXPECT_EQ(StepAfter(minutes(1)), shard::kFinalized.meta);
}

TEST_F(FinalizerTest, AnOldOrSilentMemberRestartsTheHour) {
  EXPECT_FALSE(StepAfter({}));
  Start("kv:2").clear_known_apply_level();
  EXPECT_FALSE(StepAfter(minutes(60)));
  EXPECT_EQ(Shown().state(), UpgradeStatus::OLD_SERVER);
  EXPECT_EQ(Shown().text(), "member 2 of group 1 (kv:2) runs an older release");
  servers_.answers.erase("meta:1");
  EXPECT_FALSE(StepAfter(minutes(60)));
  EXPECT_EQ(Shown().state(), UpgradeStatus::SERVER_DOWN);
  EXPECT_THAT(Shown().text(), HasSubstr("(meta:1) does not answer; 2 servers in all"));
  Start("kv:2");
  Start("meta:1");
  EXPECT_FALSE(StepAfter({}));
  EXPECT_FALSE(StepAfter(minutes(59)));
  EXPECT_EQ(StepAfter(minutes(1)), shard::kFinalized.meta);
}

TEST_F(FinalizerTest, OneLostAnswerDoesNotRestartTheHour) {
  EXPECT_FALSE(StepAfter({}));
  servers_.loses_next_answer = true;
  EXPECT_FALSE(StepAfter(minutes(59)));
  EXPECT_EQ(StepAfter(minutes(1)), shard::kFinalized.meta);
}

TEST_F(FinalizerTest, ANewLeaderFirstHearsTheProxiesAndThenRestartsTheHour) {
  EXPECT_FALSE(StepAfter({}));
  loop_.RunFor(minutes(60));
  proxies_.StartLeading(++term_);
  finalizer_.StartOver();
  EXPECT_TRUE(absl::IsUnavailable(Check()));
  EXPECT_FALSE(StepAfter(ProxyReports::kHearAllWithin));
  EXPECT_EQ(Check(), absl::OkStatus());
  EXPECT_EQ(StepAfter(minutes(60)), shard::kFinalized.meta);
}

TEST_F(FinalizerTest, ACallAsksAnewAndNamesTheMember) {
  EXPECT_FALSE(StepAfter({}));
  EXPECT_EQ(Check(), absl::OkStatus());
  servers_.answers.erase("kv:1");
  EXPECT_TRUE(absl::IsFailedPrecondition(Check()));
  Start("kv:1").set_uuid("another");
  EXPECT_THAT(Check().ToString(), HasSubstr("(kv:1) is down: another data directory"));
  Start("kv:1").set_role("quarantined");
  EXPECT_THAT(Check().ToString(), HasSubstr("(kv:1) is quarantined"));
  Start("kv:1").set_known_apply_level(shard::kFloor.groups);
  EXPECT_THAT(Check().ToString(), HasSubstr("(kv:1) runs an older release"));
}

TEST_F(FinalizerTest, OnlyGroupsThatMayServeCount) {
  servers_.answers.erase("kv:1");
  for (const auto state : {catalog::Group::REGISTERED, catalog::Group::ABANDONED}) {
    catalog_.mutable_groups(0)->set_state(state);
    EXPECT_EQ(Check(), absl::OkStatus());
  }
  for (const auto state : {catalog::Group::BORN, catalog::Group::LEAVING}) {
    catalog_.mutable_groups(0)->set_state(state);
    EXPECT_FALSE(Check().ok());
  }
}

TEST_F(FinalizerTest, AnOldProxyCountsUntilItStops) {
  ReportProxy("old", 0);
  EXPECT_FALSE(StepAfter({}));
  EXPECT_EQ(Shown().text(), "a proxy on old runs an older release");
  EXPECT_TRUE(absl::IsUnavailable(Check()));
  loop_.RunFor(ProxyReports::kHearAllWithin + std::chrono::seconds(1));
  ReportProxy("new", shard::kFinalized.groups);
  EXPECT_EQ(Check(), absl::OkStatus());
}

TEST_F(FinalizerTest, AGroupAtTheNewVersionEndsTheWaitOnceMetaIsNew) {
  Start("kv:1").set_apply_level(shard::kFinalized.groups);
  servers_.answers.erase("kv:2");
  Start("meta:1").clear_known_apply_level();
  EXPECT_FALSE(StepAfter({}));
  Start("meta:1");
  EXPECT_EQ(StepAfter({}), shard::kFinalized.meta);
}

TEST_F(FinalizerTest, AClusterOfThePreviousReleaseWaitsLikeAnyOther) {
  Start("kv:1").set_apply_level(shard::kFloor.groups);
  Start("kv:2").set_known_apply_level(shard::kFloor.groups);
  EXPECT_FALSE(StepAfter(minutes(60)));
  EXPECT_EQ(Shown().state(), UpgradeStatus::OLD_SERVER);
  Start("kv:2");
  ReportProxy("old", shard::kFloor.groups);
  EXPECT_FALSE(StepAfter({}));
  EXPECT_EQ(Shown().state(), UpgradeStatus::OLD_PROXY);
  EXPECT_FALSE(StepAfter(minutes(60)));
  EXPECT_EQ(Shown().target_level(), shard::kFinalized.meta);
  EXPECT_EQ(StepAfter(minutes(60)), shard::kFinalized.meta);
}

TEST_F(FinalizerTest, AnotherDirectorysVersionDoesNotEndTheWait) {
  shardpb::StatusReply& ahead = Start("kv:1");
  ahead.set_apply_level(shard::kFinalized.groups);
  ahead.set_uuid("another");
  EXPECT_FALSE(StepAfter({}));
}

TEST_F(FinalizerTest, SurveysEndWithTheFinalizationAndALateGroupIsNamed) {
  EXPECT_FALSE(StepAfter({}));
  EXPECT_FALSE(finalizer_.IsSurveyDue(catalog_));
  loop_.RunFor(Finalizer::kSurveyEvery);
  EXPECT_TRUE(finalizer_.IsSurveyDue(catalog_));
  catalog_.set_apply_level(shard::kFinalized.meta);
  EXPECT_FALSE(finalizer_.IsSurveyDue(catalog_));
  EXPECT_EQ(Shown().state(), UpgradeStatus::FINALIZED);
  metapb::GroupUsage late;
  late.set_gid(1);
  late.set_apply_level(shard::kFloor.groups);
  EXPECT_THAT(finalizer_.Status(catalog_, {late}).text(), HasSubstr("group 1 has not reached"));
}

TEST_F(FinalizerTest, OnlyTheLeaderShowsAReason) {
  const obs::Gauge& possible = metrics_.AddGauge("kdb_meta_upgrade_rollback_possible", "");
  EXPECT_FALSE(StepAfter({}));
  finalizer_.Show(catalog_, /*leads=*/true);
  EXPECT_EQ(Waiting("delay"), 1);
  EXPECT_EQ(Waiting("checking"), 0);
  finalizer_.Show(catalog_, /*leads=*/false);
  EXPECT_EQ(Waiting("delay"), 0);
  EXPECT_EQ(possible.Value(), 1);
  catalog_.set_apply_level(shard::kFinalized.meta);
  finalizer_.Show(catalog_, /*leads=*/true);
  EXPECT_EQ(Waiting("delay"), 0);
  EXPECT_EQ(possible.Value(), 0);
}

TEST_F(FinalizerTest, TheLongestWaitOfAllMetaServersCounts) {
  Add(*catalog_.mutable_meta(), "meta:2");
  Start("meta:2").set_finalize_after_ms(FinalizerOptions::kNeverMs);
  EXPECT_FALSE(StepAfter({}));
  EXPECT_FALSE(StepAfter(minutes(61)));
  EXPECT_EQ(Shown().state(), UpgradeStatus::MANUAL);
}

TEST_F(FinalizerTest, AServerMayJoinWhileItsReleaseReadsTheData) {
  Start("kv:3").set_version("0.11.0");
  shardpb::StatusReply& older = Start("kv:4");
  older.set_version("0.9.0");
  older.set_known_apply_level(shard::kFloor.groups - 1);
  shardpb::StatusReply& old = Start("kv:5");
  old.set_version("0.10.0");
  old.set_known_apply_level(shard::kFloor.groups);
  EXPECT_EQ(CheckMayJoin(servers_, catalog_, 2, {"kv:3", "kv:5"}), absl::OkStatus());
  EXPECT_THAT(CheckMayJoin(servers_, catalog_, 2, {"kv:3", "kv:4"}).ToString(),
              HasSubstr("kv:4 runs release 0.9.0, and a member of group 2 needs 0.10.0"));
  catalog_.set_apply_level(shard::kFinalized.meta);
  EXPECT_EQ(CheckMayJoin(servers_, catalog_, 2, {"kv:3", "silent:1"}), absl::OkStatus());
  EXPECT_THAT(CheckMayJoin(servers_, catalog_, 2, {"kv:3", "kv:5"}).ToString(),
              HasSubstr("kv:5 runs release 0.10.0, and a member of group 2 needs 0.11.0"));
}

class ManualFinalizerTest : public FinalizerTest {
 protected:
  ManualFinalizerTest() : FinalizerTest({.after = std::nullopt}) {}
};

TEST_F(ManualFinalizerTest, OnlyACallFinalizes) {
  EXPECT_FALSE(StepAfter({}));
  EXPECT_FALSE(StepAfter(std::chrono::hours(10'000)));
  EXPECT_EQ(Shown().state(), UpgradeStatus::MANUAL);
  EXPECT_EQ(Check(), absl::OkStatus());
}

}  // namespace
}  // namespace kdb::meta
