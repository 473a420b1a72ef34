// The calls that move slots, on real meta servers. The tests report in place of the groups.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <optional>

#include "pkg/balance/weights_test.h"
#include "pkg/meta/balance/reports_test.h"
#include "pkg/meta/slot_owners.h"
#include "pkg/meta/test_cluster_test.h"
#include "pkg/shard/goal.h"

namespace kdb::meta {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::SizeIs;

MATCHER_P(IsRefusedWith, text, "") {
  return absl::IsFailedPrecondition(arg) && arg.message().find(text) != absl::string_view::npos;
}

class MoveCallsTest : public ::testing::Test {
 protected:
  // Groups 1 and 2 join, and group 1 gets slots 0 to 3.
  void Start(int servers = 1) {
    cluster_.emplace(servers);
    cluster_->Bootstrap();
    Join(1);
    Join(2);
    ASSERT_EQ(meta().Move(1, {0, 1, 2, 3}, kPatience), absl::OkStatus());
  }
  void Join(uint64_t gid) {
    kvs_[gid] = FakeKvs(1);
    kvs_[gid][0]->Lead(true, 1);
    ASSERT_EQ(meta().Join(gid, AddressesOf(kvs_[gid]), kPatience), absl::OkStatus());
  }
  rpc::MetaClient& meta() { return cluster_->client(); }
  catalog::Catalog Catalog() { return cluster_->Catalog(); }

  metapb::ReportRequest ReportOf(uint64_t gid) {
    metapb::ReportRequest report;
    report.set_cluster_id(Catalog().cluster_id());
    report.set_gid(gid);
    report.set_leader(1);
    report.set_term(1);
    report.set_apply_level(shard::kFinalized.groups);
    return report;
  }
  metapb::ReportRequest ReportOf(const catalog::Move& move, const std::vector<uint32_t>& moved) {
    metapb::ReportRequest report = ReportOf(move.from());
    metapb::MoveReport* part = report.add_moves();
    part->set_index(move.index());
    part->set_to(move.to());
    part->mutable_moved()->Assign(moved.begin(), moved.end());
    return report;
  }
  void Send(const metapb::ReportRequest& report) {
    EXPECT_EQ(meta().Report(report, kPatience).status(), absl::OkStatus());
  }
  // Repeats the reports with the call, since they grow old on a slow machine.
  absl::Status WithReports(const std::vector<metapb::ReportRequest>& reports,
                           absl::FunctionRef<absl::Status(rpc::MetaClient::Timeout)> call) {
    absl::Status status;
    Eventually("an answer", [&] {
      for (const metapb::ReportRequest& report : reports) Send(report);
      status = call(std::chrono::seconds(2));
      return !absl::IsDeadlineExceeded(status);
    });
    return status;
  }
  absl::Status Move(uint64_t gid, const std::vector<uint32_t>& slots) {
    return WithReports({ReportOf(1), ReportOf(2)},
                       [&](auto timeout) { return meta().Move(gid, slots, timeout); });
  }
  absl::Status SetGroups(const std::vector<uint64_t>& gids) {
    return WithReports({ReportOf(1), ReportOf(2)},
                       [&](auto timeout) { return meta().SetGroups(gids, timeout); });
  }
  // Waits for the only move of the plan that is due, and reports all of its slots as moved.
  void FinishPlan() {
    Eventually("the plan", [&] { return !Catalog().plan_due(); });
    ASSERT_THAT(Catalog().moves(), SizeIs(1));
    const catalog::Move move = Catalog().moves(0);
    Send(ReportOf(move, {move.slots().begin(), move.slots().end()}));
  }
  int64_t SlotsOf(uint64_t gid) {
    const Owners owners = OwnersOf(Catalog());
    return std::count_if(owners.begin(), owners.end(), [gid](auto o) { return o.gid == gid; });
  }

  std::optional<TestCluster> cluster_;
  std::map<uint64_t, std::vector<std::unique_ptr<FakeKv>>> kvs_;
};

TEST_F(MoveCallsTest, AMoveIsLoggedAndFollowsTheReportsOfItsSource) {
  Start();
  ASSERT_EQ(Move(2, {2, 3, 4}), absl::OkStatus());
  EXPECT_EQ(SlotsOf(2), 1);  // slot 4 had no owner
  const metapb::ListMovesReply listed = *meta().ListMoves(kPatience);
  ASSERT_THAT(listed.moves(), SizeIs(1));
  EXPECT_THAT(listed.groups(), SizeIs(2));
  EXPECT_EQ(listed.moves(0).progress().wait(), metapb::MoveProgress::SOURCE);
  const catalog::Move move = listed.moves(0).move();
  EXPECT_THAT(move.slots(), ElementsAre(2, 3));
  MetaProcess& leader = cluster_->process(0);
  Eventually("the gauges", [&] {
    return leader.Gauge("kdb_meta_moves") == 1 && leader.Gauge("kdb_meta_move_slots_left") == 2;
  });
  EXPECT_THAT(meta().Leave(2, kPatience), IsRefusedWith("group 2 owns 1 slots"));

  metapb::ReportRequest report = ReportOf(move, {3});
  report.mutable_moves(0)->mutable_progress()->set_keys_left(7);
  Send(report);
  EXPECT_EQ(meta().ListMoves(kPatience)->moves(0).progress().keys_left(), 7u);
  EXPECT_EQ(OwnersOf(Catalog())[3], (shard::SlotOwner{2, move.index()}));

  // Repeated calls and reports are not logged: the next change gets the next index.
  const uint64_t version = Catalog().version();
  Send(report);
  EXPECT_EQ(Move(2, {2, 3, 4}), absl::OkStatus());
  Send(ReportOf(move, {2, 3}));
  EXPECT_EQ(Catalog().version(), version + 1);
  EXPECT_THAT(Catalog().moves(), IsEmpty());
  Eventually("the gauge to fall", [&] { return leader.Gauge("kdb_meta_moves") == 0; });
}

TEST_F(MoveCallsTest, AMoveIsRefusedAsAWholeForLackOfRoom) {
  Start();
  const uint64_t version = Catalog().version();
  metapb::ReportRequest full = ReportOf(2);
  full.set_no_room(true);
  const auto move = [&](auto timeout) { return meta().Move(2, {3, 4}, timeout); };
  const auto spread = [&](auto timeout) { return meta().SetGroups({2}, timeout); };
  EXPECT_THAT(WithReports({ReportOf(1), full}, move), IsRefusedWith("group 2 has no room"));
  EXPECT_THAT(WithReports({ReportOf(1), full}, spread), IsRefusedWith("group 2 has no room"));
  EXPECT_EQ(Catalog().version(), version);
  EXPECT_THAT(kvs_[2][0]->owned(), IsEmpty());
}

TEST_F(MoveCallsTest, ACancelledMoveEndsWhenItsSourceSaysSo) {
  Start();
  ASSERT_EQ(Move(2, {2, 3}), absl::OkStatus());
  const catalog::Move move = Catalog().moves(0);
  EXPECT_EQ(meta().CancelMoves(move.index() + 1, kPatience)->cancelled(), 0u);
  EXPECT_EQ(meta().CancelMoves(move.index(), kPatience)->cancelled(), 1u);
  EXPECT_EQ(meta().CancelMoves(0, kPatience)->cancelled(), 1u);
  metapb::ReportRequest report = ReportOf(move, {3});
  report.mutable_moves(0)->set_ended(true);
  Send(report);
  EXPECT_THAT(Catalog().moves(), IsEmpty());
  EXPECT_EQ(SlotsOf(2), 1);
  EXPECT_EQ(meta().CancelMoves(move.index(), kPatience)->cancelled(), 0u);
}

TEST_F(MoveCallsTest, SetGroupsSpreadsAllSlotsAndRetiresAGroupOnceItHasDrained) {
  Start();
  ASSERT_EQ(SetGroups({1, 2}), absl::OkStatus());
  Eventually("the slots to be assigned", [&] { return SlotsOf(1) == 512 && SlotsOf(2) == 512; });

  ASSERT_EQ(SetGroups({1}), absl::OkStatus());
  EXPECT_EQ(Catalog().groups(1).state(), catalog::Group::LEAVING);
  EXPECT_THAT(meta().Join(2, {}, kPatience), IsRefusedWith("group 2 is leaving"));
  EXPECT_THAT(Move(2, {0}), IsRefusedWith("group 2 is leaving"));
  Eventually("the plan", [&] { return !Catalog().plan_due(); });
  EXPECT_THAT(meta().Leave(2, kPatience), IsRefusedWith("of which 512 are moving away"));
  const catalog::Move move = Catalog().moves(0);
  metapb::ReportRequest report = ReportOf(move, {move.slots().begin(), move.slots().end()});
  report.set_sessions(2);
  EXPECT_THAT(WithReports({report}, [&](auto timeout) { return meta().Leave(2, timeout); }),
              IsRefusedWith("still has 2 open sessions"));
  EXPECT_EQ(SlotsOf(1), 1024);

  Eventually("group 2 to be retired",
             [&] { return absl::IsNotFound(meta().Report(ReportOf(2), kPatience).status()); });
  EXPECT_THAT(Catalog().retired(), ElementsAre(2));
}

TEST_F(MoveCallsTest, AMoveByHandStaysUntilSetGroupsIsCalledAgain) {
  Start();
  ASSERT_EQ(SetGroups({1, 2}), absl::OkStatus());
  Eventually("the slots to be assigned", [&] { return SlotsOf(1) + SlotsOf(2) == 1024; });
  ASSERT_EQ(Move(2, {0}), absl::OkStatus());
  FinishPlan();
  EXPECT_FALSE(Catalog().plan_due());
  EXPECT_EQ(SlotsOf(2), 513);
  ASSERT_EQ(SetGroups({1, 2}), absl::OkStatus());
  FinishPlan();
  EXPECT_EQ(SlotsOf(2), 512);
}

TEST_F(MoveCallsTest, CrossSlotCountsComeFromProxiesAndGroups) {
  Start();
  metapb::ReportProxyRequest proxy;
  proxy.set_known_apply_level(shard::kFloor.groups);
  proxy.set_proxy("p1");
  proxy.add_counts()->set_command("mset");
  ASSERT_EQ(meta().ReportProxy(proxy, kPatience).status(), absl::OkStatus());
  metapb::ReportRequest report = ReportOf(1);
  report.set_undeclared_scripts(4);
  Send(report);
  const metapb::ListCrossSlotReply reply = *meta().ListCrossSlot(kPatience);
  ASSERT_THAT(reply.counts(), SizeIs(2));
  EXPECT_EQ(reply.counts(0).count(), 4u);
  EXPECT_EQ(reply.counts(1).command(), "mset");
}

TEST_F(MoveCallsTest, CommandsThatNeedOneGroupOutliveTheirCountsUntilTheyAreForgotten) {
  Start();
  metapb::ReportProxyRequest proxy;
  proxy.set_known_apply_level(shard::kFloor.groups);
  proxy.set_proxy("p1");
  const auto use = [&](const std::string& command, bool needs_one_group) {
    metapb::CrossSlotCount& count = *proxy.add_counts();
    count.set_command(command);
    count.set_count(1);
    count.set_needs_one_group(needs_one_group);
  };
  const auto remembered = [&](int count) {
    metapb::ListCrossSlotReply reply;
    Eventually("the record", [&] {
      EXPECT_EQ(meta().ReportProxy(proxy, kPatience).status(), absl::OkStatus());
      reply = *meta().ListCrossSlot(kPatience);
      return reply.remembered_size() >= count;
    });
    return reply.remembered();
  };
  use("mset", false);
  use("exec with keys", true);
  EXPECT_THAT(remembered(1), ElementsAre("exec with keys"));
  ASSERT_EQ(meta().ForgetCommands({"exec with keys"}, kPatience), absl::OkStatus());
  use("swapdb", true);
  EXPECT_THAT(remembered(1), ElementsAre("swapdb")) << "an old count is not logged again";

  cluster_->process(0).Upgrade(kApplyLevel);  // a restart ends the counts
  const metapb::ListCrossSlotReply reply = *meta().ListCrossSlot(kPatience);
  EXPECT_THAT(reply.counts(), SizeIs(0));
  EXPECT_THAT(reply.remembered(), ElementsAre("swapdb"));
}

TEST_F(MoveCallsTest, APauseIsBounded) {
  Start();
  metapb::SetBalanceRequest request;
  request.set_on(true);
  request.set_pause_ms(3'600'001);
  request.set_pause_reason("pods restart");
  EXPECT_TRUE(absl::IsInvalidArgument(meta().SetBalance(request, kPatience)));
  request.set_pause_ms(3'600'000);
  EXPECT_EQ(meta().SetBalance(request, kPatience), absl::OkStatus());
  Eventually("the pause",
             [&] { return meta().ListMoves(kPatience)->balance().text() == "pods restart"; });
}

TEST_F(MoveCallsTest, ASilentGroupDoesNotStopAPlanByWeight) {
  Start();
  balance::SlotWeights weights{};
  weights[1] = weights[2] = balance::kLarge;
  metapb::ReportRequest report = ReportOf(1);
  *report.mutable_weight() = ReportedWeightOf(weights, shard::LayoutOf(Catalog().slots()), 1);
  Send(report);
  EXPECT_TRUE(meta().PlanGroups({2, 1}, kPatience).value().by_weight());
  EXPECT_THAT(Catalog().wanted(), IsEmpty());
  ASSERT_EQ(meta().SetGroups({2, 1}, kPatience), absl::OkStatus());
  Eventually("the plan", [&] { return !Catalog().moves().empty(); });
  EXPECT_THAT(Catalog().moves(0).slots(), ElementsAre(2));
}

TEST_F(MoveCallsTest, AScriptsCallOfAWholeDatabaseNeedsOneGroup) {
  Start();
  metapb::ReportRequest report = ReportOf(1);
  report.set_whole_database_calls(2);
  Send(report);
  const metapb::ListCrossSlotReply reply = *meta().ListCrossSlot(kPatience);
  EXPECT_TRUE(reply.runs_rounds());
  ASSERT_THAT(reply.counts(), SizeIs(1));
  EXPECT_TRUE(reply.counts(0).needs_one_group());
}

}  // namespace
}  // namespace kdb::meta
