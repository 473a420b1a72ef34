#include "pkg/ctl/upgrade/upgrade_commands.h"

#include <gmock/gmock.h>
#include <grpcpp/grpcpp.h>

#include <atomic>
#include <deque>
#include <nlohmann/json.hpp>

#include "pkg/ctl/moves/move_test_util.h"
#include "pkg/rpc/channel.h"

namespace kdb::ctl {
namespace {

using metapb::UpgradeStatus;
using ::testing::HasSubstr;

// `versions` are those that groups 1 and 2 have reported.
metapb::ListMovesReply UpgradeIn(UpgradeStatus::State state,
                                 const std::vector<uint32_t>& versions = {15, 15}) {
  metapb::ListMovesReply reply = TwoGroups(512);
  reply.mutable_catalog()->set_apply_level(state == UpgradeStatus::FINALIZED ? 9 : 8);
  reply.mutable_upgrade()->set_target_level(9);
  reply.mutable_upgrade()->set_state(state);
  reply.mutable_upgrade()->set_text("the cause");
  if (state == UpgradeStatus::DELAY) reply.mutable_upgrade()->set_left_ms(89'500);
  for (const uint32_t version : versions) {
    metapb::GroupUsage& usage = *reply.add_groups();
    usage.set_gid(reply.groups_size());
    usage.set_apply_level(version);
  }
  return reply;
}

// The same from a leader of 0.10.0, which describes the upgrade to the floor.
metapb::ListMovesReply UnderPreviousRelease(UpgradeStatus::State state,
                                            const std::vector<uint32_t>& versions = {14, 14}) {
  metapb::ListMovesReply reply = UpgradeIn(state, versions);
  reply.mutable_catalog()->set_apply_level(state == UpgradeStatus::FINALIZED ? 8 : 7);
  reply.mutable_upgrade()->set_target_level(8);
  return reply;
}

// Acts as meta: answers ListMoves from a script, and repeats the last answer.
class UpgradeCommandsTest : public ::testing::Test, private metapb::Meta::Service {
 protected:
  UpgradeCommandsTest() {
    grpc::ServerBuilder builder;
    builder.RegisterService(this);
    int port = 0;
    server_ = *rpc::StartServer(builder, "127.0.0.1:0", &port);
    options_.meta = {"127.0.0.1:" + std::to_string(port)};
  }

  UpgradeCommands With(std::deque<metapb::ListMovesReply> listings) {
    MutexLock lock(mu_);
    listings_ = std::move(listings);
    return {options_, terminal_};
  }

  ClusterOptions options_;
  FakeTerminal terminal_;
  std::atomic<int> calls_ = 0;
  std::atomic<uint32_t> target_level_ = 0;  // of the last call
  std::atomic<bool> refuses_ = false;

 private:
  grpc::Status Query(grpc::ServerContext*, const metapb::QueryRequest*,
                     metapb::QueryReply*) override {
    return grpc::Status::OK;
  }
  grpc::Status ListMoves(grpc::ServerContext*, const metapb::ListMovesRequest*,
                         metapb::ListMovesReply* reply) override {
    MutexLock lock(mu_);
    *reply = listings_.front();
    if (listings_.size() > 1) listings_.pop_front();
    return grpc::Status::OK;
  }
  grpc::Status FinalizeUpgrade(grpc::ServerContext*, const metapb::FinalizeUpgradeRequest* request,
                               metapb::FinalizeUpgradeReply*) override {
    ++calls_;
    target_level_ = request->target_level();
    if (refuses_) return {grpc::StatusCode::FAILED_PRECONDITION, "member 2 is down"};
    return grpc::Status::OK;
  }

  Mutex mu_;
  std::deque<metapb::ListMovesReply> listings_ ABSL_GUARDED_BY(mu_);
  std::unique_ptr<grpc::Server> server_;
};

TEST_F(UpgradeCommandsTest, StatusNamesTheReleaseTheWaitAndTheCommand) {
  ASSERT_TRUE(With({UpgradeIn(UpgradeStatus::DELAY)}).Status().ok());
  EXPECT_EQ(terminal_.out,
            "upgrade: not finalized, feature version 15; a rollback to 0.10.0 is possible\n"
            "finalization follows in 1 min 30 s; to finalize now, run kdbctl upgrade finalize\n");
}

TEST_F(UpgradeCommandsTest, BelowTheFloorStatusNamesTheStep) {
  const metapb::ListMovesReply listing = UnderPreviousRelease(UpgradeStatus::DELAY);
  const std::string step(shard::CheckFloor(0, 7).message());
  ASSERT_TRUE(With({listing}).Status().ok());
  EXPECT_EQ(terminal_.out,
            "upgrade: the earlier upgrade to 0.10.0 is not finalized, feature version 14\n"
            "finalization follows in 1 min 30 s; to finalize now, run kdbctl upgrade finalize\n" +
                step + "\n");
  EXPECT_TRUE(IsUnderWay(UpgradeViewOf({}, listing)));
  EXPECT_EQ(UpgradeJson(UpgradeViewOf({}, listing))["text"], "the cause; " + step);
}

TEST_F(UpgradeCommandsTest, BelowTheFloorFinalizeAsksOnlyForTheFloor) {
  EXPECT_THAT(With({UnderPreviousRelease(UpgradeStatus::MANUAL)}).Finalize(false).ToString(),
              HasSubstr("a rollback to a release before 0.10.0 for good"));
  EXPECT_EQ(With({UnderPreviousRelease(UpgradeStatus::MANUAL),
                  UnderPreviousRelease(UpgradeStatus::FINALIZED, {15, 14}),
                  UnderPreviousRelease(UpgradeStatus::FINALIZED, {15, 15})})
                .Finalize(true),
            absl::OkStatus());
  EXPECT_EQ(calls_, 1);
  EXPECT_EQ(target_level_, 8u);
  EXPECT_EQ(terminal_.out,
            "upgrade: the earlier upgrade to 0.10.0 is finalized, feature version 15\n");
}

TEST_F(UpgradeCommandsTest, ANewLeaderThatReachesTheFloorMeanwhileIsNotAskedForMore) {
  EXPECT_EQ(With({UnderPreviousRelease(UpgradeStatus::CHECKING), UpgradeIn(UpgradeStatus::MANUAL)})
                .Finalize(true),
            absl::OkStatus());
  EXPECT_EQ(calls_, 0);
}

TEST_F(UpgradeCommandsTest, AGroupBelowTheFloorIsNamed) {
  const metapb::ListMovesReply listing = UnderPreviousRelease(UpgradeStatus::FINALIZED, {15, 14});
  EXPECT_TRUE(IsUnderWay(UpgradeViewOf({}, listing)));
  EXPECT_THAT(With({listing}).Finalize(true).ToString(),
              HasSubstr("group 2 has not reported feature version 15"));
  EXPECT_EQ(calls_, 0);
}

TEST_F(UpgradeCommandsTest, ALeaderBelowTheFloorIsNotCalled) {
  metapb::ListMovesReply listing = UnderPreviousRelease(UpgradeStatus::DELAY);
  listing.mutable_upgrade()->clear_target_level();
  EXPECT_THAT(With({listing}).Finalize(true).ToString(),
              HasSubstr("Upgrade all servers to 0.10.0 first"));
  EXPECT_EQ(calls_, 0);
  ASSERT_TRUE(With({listing}).Status().ok());
  EXPECT_THAT(terminal_.out, HasSubstr("upgrade all servers to 0.10.0 and run"));
}

TEST(UpgradeViewTest, AStaleCatalogBelowTheFloorNamesNoStep) {
  catalog::Catalog stale;
  stale.set_apply_level(7);
  EXPECT_EQ(UpgradeViewOf(stale, absl::UnavailableError("")).floor_step, "");
  const UpgradeView view = UpgradeViewOf(stale, UpgradeIn(UpgradeStatus::DELAY, {15, 14}));
  EXPECT_EQ(view.floor_step, "");
  EXPECT_FALSE(view.is_to_floor());
}

TEST_F(UpgradeCommandsTest, JsonHasTheLowestVersionOfAnyGroup) {
  options_.output = Output::kJson;
  ASSERT_TRUE(With({UpgradeIn(UpgradeStatus::OLD_SERVER, {15, 14})}).Status().ok());
  EXPECT_EQ(nlohmann::json::parse(terminal_.out), nlohmann::json::parse(R"({
      "finalized": false, "rollback_possible": true, "rollback_to": "0.10.0", "feature_version": 14,
      "waits_for": "old_server", "text": "the cause", "left_seconds": 0})"));
}

TEST_F(UpgradeCommandsTest, FinalizeWaitsForProxiesAndThenForGroups) {
  EXPECT_EQ(With({UpgradeIn(UpgradeStatus::CHECKING), UpgradeIn(UpgradeStatus::OLD_PROXY),
                  UpgradeIn(UpgradeStatus::MANUAL), UpgradeIn(UpgradeStatus::FINALIZED, {16, 15}),
                  UpgradeIn(UpgradeStatus::FINALIZED, {16, 16})})
                .Finalize(true),
            absl::OkStatus());
  EXPECT_EQ(calls_, 1);
  EXPECT_EQ(target_level_, 9u);
  EXPECT_EQ(terminal_.out,
            "upgrade: finalized, feature version 16; a rollback to 0.10.0 is not possible\n");
}

TEST_F(UpgradeCommandsTest, OnlyAChangeNeedsConfirmation) {
  EXPECT_THAT(With({UpgradeIn(UpgradeStatus::DELAY)}).Finalize(false).ToString(),
              HasSubstr("--yes"));
  EXPECT_TRUE(With({UpgradeIn(UpgradeStatus::FINALIZED, {16, 16})}).Finalize(false).ok());
  EXPECT_EQ(calls_, 0);
}

TEST_F(UpgradeCommandsTest, AnOldProxyEndsInARefusal) {
  EXPECT_THAT(With({UpgradeIn(UpgradeStatus::OLD_PROXY)}).Finalize(true).ToString(),
              HasSubstr("FAILED_PRECONDITION: the upgrade is not finalized: the cause. Upgrade"));
  EXPECT_EQ(terminal_.now, SteadyTime() + UpgradeCommands::kPatience);
  EXPECT_EQ(terminal_.err, "waiting up to 18 s: the cause\n");
  EXPECT_EQ(calls_, 0);
}

TEST_F(UpgradeCommandsTest, AnOldLeaderIsNotCalled) {
  EXPECT_THAT(
      With({UnderPreviousRelease(UpgradeStatus::FINALIZED, {15, 15})}).Finalize(true).ToString(),
      HasSubstr("meta's leader runs an older release"));
  EXPECT_EQ(calls_, 0);
}

TEST_F(UpgradeCommandsTest, AnOldLeaderThatTakesOverFinalizesNothing) {
  EXPECT_THAT(With({UpgradeIn(UpgradeStatus::MANUAL),
                    UnderPreviousRelease(UpgradeStatus::FINALIZED, {15, 15})})
                  .Finalize(true)
                  .ToString(),
              HasSubstr("the upgrade is not finalized: meta's leader runs an older release"));
}

TEST_F(UpgradeCommandsTest, MetaJudgesAServerThatWasDown) {
  refuses_ = true;
  EXPECT_EQ(With({UpgradeIn(UpgradeStatus::SERVER_DOWN)}).Finalize(true),
            absl::FailedPreconditionError("member 2 is down"));
}

TEST_F(UpgradeCommandsTest, CtrlCPreventsTheCall) {
  terminal_.pauses = 0;
  EXPECT_TRUE(absl::IsCancelled(With({UpgradeIn(UpgradeStatus::DELAY)}).Finalize(true)));
  EXPECT_EQ(calls_, 0);
}

TEST_F(UpgradeCommandsTest, AGroupWithoutAReportIsLate) {
  EXPECT_THAT(With({UpgradeIn(UpgradeStatus::FINALIZED, {16})}).Finalize(true).ToString(),
              ::testing::ContainsRegex("is finalized, but.*group 2 has not reported"));
}

TEST(UpgradeViewTest, AGroupAheadOfMetaRulesOutARollback) {
  const UpgradeView view = UpgradeViewOf({}, UpgradeIn(UpgradeStatus::CHECKING, {15, 16}));
  EXPECT_THAT(UpgradeText(view), HasSubstr("is not possible"));
}

TEST(UpgradeViewTest, WithoutALeaderOnlyAFinalizedCatalogCounts) {
  catalog::Catalog catalog;
  catalog.set_apply_level(8);
  EXPECT_EQ(UpgradeJson(UpgradeViewOf(catalog, absl::UnavailableError("")))["rollback_possible"],
            false);
  catalog.set_apply_level(9);
  EXPECT_TRUE(UpgradeViewOf(catalog, absl::UnavailableError("")).finalized());
}

TEST_F(UpgradeCommandsTest, AnOldClusterHasNothingToRollBack) {
  ASSERT_TRUE(With({UnderPreviousRelease(UpgradeStatus::FINALIZED, {15, 15})}).Status().ok());
  EXPECT_EQ(
      terminal_.out,
      "upgrade: not started, feature version 15; the servers run an older release than kdbctl\n");
}

TEST(UpgradeViewTest, AnUpgradeLastsWhileAGroupReportsTheOldVersion) {
  EXPECT_TRUE(IsUnderWay(UpgradeViewOf({}, UpgradeIn(UpgradeStatus::FINALIZED, {16, 15}))));
  EXPECT_FALSE(IsUnderWay(UpgradeViewOf({}, UpgradeIn(UpgradeStatus::FINALIZED, {16, 16}))));
  EXPECT_FALSE(IsUnderWay(UpgradeViewOf({}, UpgradeIn(UpgradeStatus::FINALIZED, {16}))));
}

}  // namespace
}  // namespace kdb::ctl
