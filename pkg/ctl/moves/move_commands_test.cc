#include "pkg/ctl/moves/move_commands.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <gmock/gmock.h>
#include <grpcpp/grpcpp.h>

#include <deque>
#include <nlohmann/json.hpp>

#include "pkg/ctl/moves/move_test_util.h"
#include "pkg/rpc/channel.h"

namespace kdb::ctl {
namespace {

using ::testing::ElementsAre;
using ::testing::EndsWith;
using ::testing::HasSubstr;
using Listing = absl::StatusOr<metapb::ListMovesReply>;

// Answers ListMoves from a script, and repeats the last answer.
class ScriptedMeta final : public metapb::Meta::Service {
 public:
  ScriptedMeta() {
    grpc::ServerBuilder builder;
    builder.RegisterService(this);
    int port = 0;
    server_ = *rpc::StartServer(builder, "127.0.0.1:0", &port);
    address_ = "127.0.0.1:" + std::to_string(port);
  }
  const std::string& address() const { return address_; }
  void Script(std::deque<Listing> listings) {
    MutexLock lock(mu_);
    listings_ = std::move(listings);
  }
  std::vector<std::string> changes() {
    MutexLock lock(mu_);
    return changes_;
  }

 private:
  // Plans by the number of slots.
  void Plan(const metapb::SetGroupsRequest& request, metapb::Plan* reply) {
    MutexLock lock(mu_);
    const RebalancePlan plan =
        PlanFor(listed_, {request.gids().begin(), request.gids().end()}).value();
    for (const shard::PlannedMove& move : plan.moves) {
      metapb::Plan::Step& step = *reply->add_steps();
      step.set_from(move.from);
      step.set_to(move.to);
      step.mutable_slots()->Assign(move.slots.begin(), move.slots.end());
    }
  }
  grpc::Status PlanGroups(grpc::ServerContext*, const metapb::SetGroupsRequest* request,
                          metapb::Plan* reply) override {
    Plan(*request, reply);
    return grpc::Status::OK;
  }
  grpc::Status SetBalance(grpc::ServerContext*, const metapb::SetBalanceRequest* request,
                          metapb::SetBalanceReply*) override {
    return Note(fmt::format("pin {}", request->pin_size()));
  }
  grpc::Status Query(grpc::ServerContext*, const metapb::QueryRequest*,
                     metapb::QueryReply*) override {
    return grpc::Status::OK;
  }
  grpc::Status ListMoves(grpc::ServerContext*, const metapb::ListMovesRequest*,
                         metapb::ListMovesReply* reply) override {
    MutexLock lock(mu_);
    const Listing listing = listings_.front();
    if (listings_.size() > 1) listings_.pop_front();
    if (listing.ok()) *reply = *listing;
    listed_ = reply->catalog();
    return {static_cast<grpc::StatusCode>(listing.status().code()),
            std::string(listing.status().message())};
  }
  grpc::Status ListCrossSlot(grpc::ServerContext*, const metapb::ListCrossSlotRequest*,
                             metapb::ListCrossSlotReply* reply) override {
    reply->set_proxies(1);
    reply->add_counts()->set_command("mset");
    return grpc::Status::OK;
  }
  grpc::Status ListWeights(grpc::ServerContext*, const metapb::ListWeightsRequest*,
                           metapb::ListWeightsReply* reply) override {
    *reply = WeightsWith(TwoGroups(1024), {1});
    reply->add_hot_keys()->set_key("jobs\x1b\xff");
    reply->add_hot_keys()->set_slot(7);
    return grpc::Status::OK;
  }
  grpc::Status Move(grpc::ServerContext*, const metapb::MoveRequest* request,
                    metapb::MoveReply*) override {
    return Note(fmt::format("move {} to {}", request->slots_size(), request->gid()));
  }
  grpc::Status SetGroups(grpc::ServerContext*, const metapb::SetGroupsRequest* request,
                         metapb::SetGroupsReply* reply) override {
    Plan(*request, reply->mutable_plan());
    return Note(fmt::format("groups {}", fmt::join(request->gids(), ",")));
  }
  grpc::Status CancelMoves(grpc::ServerContext*, const metapb::CancelMovesRequest* request,
                           metapb::CancelMovesReply* reply) override {
    reply->set_cancelled(request->index() == 0 ? 2 : 0);
    return Note(fmt::format("cancel {}", request->index()));
  }
  grpc::Status Note(std::string change) {
    MutexLock lock(mu_);
    changes_.push_back(std::move(change));
    return grpc::Status::OK;
  }

  Mutex mu_;
  std::deque<Listing> listings_ ABSL_GUARDED_BY(mu_);
  catalog::Catalog listed_ ABSL_GUARDED_BY(mu_);  // of the last answer
  std::vector<std::string> changes_ ABSL_GUARDED_BY(mu_);
  std::string address_;
  std::unique_ptr<grpc::Server> server_;
};

class MoveCommandsTest : public ::testing::Test {
 protected:
  MoveCommands Commands(const MoveArgs& args = {}, Output output = Output::kText) {
    return {{.meta = {meta_.address()}, .cluster_id = "", .output = output}, args, terminal_};
  }
  static metapb::ListMovesReply Started() {
    return WithMove(TwoGroups(1024, 11, {1, 2}), 512, 1023);
  }
  static metapb::ListMovesReply Finished() { return TwoGroups(512, 20, {1, 2}); }
  // The client does not retry this code, so a test does not wait for it.
  static absl::Status NoLeader() { return absl::FailedPreconditionError("no leader"); }

  ScriptedMeta meta_;
  FakeTerminal terminal_;
};

TEST_F(MoveCommandsTest, AMoveWaitsUntilTheGroupOwnsTheSlots) {
  meta_.Script({TwoGroups(1024), Started(), Finished()});
  EXPECT_EQ(Commands().Move(2, "512-1023"), absl::OkStatus());
  EXPECT_THAT(meta_.changes(), ElementsAre("move 512 to 2"));
  EXPECT_THAT(terminal_.err, HasSubstr("mset"));
  EXPECT_THAT(terminal_.err, EndsWith("0/512 slots, 0.0 MB/s\n512/512 slots in 1 s\n"));
  EXPECT_EQ(terminal_.out, "OK\n");
}

TEST_F(MoveCommandsTest, AMoveToTheOwnerIsOk) {
  meta_.Script({TwoGroups(512)});
  EXPECT_EQ(Commands({.no_wait = true}).Move(2, "600,600"), absl::OkStatus());
  EXPECT_EQ(terminal_.out + terminal_.err, "OK\n");
}

TEST_F(MoveCommandsTest, NoWaitReturnsAtOnce) {
  meta_.Script({TwoGroups(1024)});
  EXPECT_EQ(Commands({.no_wait = true}).Move(2, "7"), absl::OkStatus());
  EXPECT_EQ(Commands({.no_wait = true}).Rebalance({}), absl::OkStatus());
  EXPECT_THAT(meta_.changes(), ElementsAre("move 1 to 2", "groups 1,2"));
  EXPECT_THAT(terminal_.out, HasSubstr("moving 1 slot to group 2"));
  EXPECT_THAT(terminal_.out, EndsWith("started; to watch: kdbctl moves\n"));
}

TEST_F(MoveCommandsTest, OnlyDatabasesLogsThePinsBeforeThePlanButNotInADryRun) {
  meta_.Script({TwoGroups(1024)});
  EXPECT_EQ(Commands({.dry_run = true, .only_databases = true}).Rebalance({}), absl::OkStatus());
  EXPECT_THAT(terminal_.out, HasSubstr("1 slot (64), with database 1"));
  EXPECT_EQ(Commands({.no_wait = true, .only_databases = true}).Rebalance({}), absl::OkStatus());
  EXPECT_THAT(meta_.changes(), ElementsAre("pin 1023", "groups 1,2"));
}

TEST_F(MoveCommandsTest, APinFollowsItsMove) {
  meta_.Script({TwoGroups(1024)});
  EXPECT_EQ(Commands({.no_wait = true, .pin = true}).Move(2, "7"), absl::OkStatus());
  EXPECT_THAT(meta_.changes(), ElementsAre("move 1 to 2", "pin 1"));
}

TEST_F(MoveCommandsTest, APlanByWeightEndsAtItsGoalAndNotAtEvenCounts) {
  metapb::ListMovesReply done = TwoGroups(100, 20, {1, 2}), cancelled = Finished();
  *done.mutable_catalog()->mutable_balance()->mutable_goal() = done.catalog().slots();
  *cancelled.mutable_catalog()->mutable_balance() = done.catalog().balance();
  meta_.Script({TwoGroups(1024), done});
  EXPECT_EQ(Commands().Rebalance({}), absl::OkStatus());
  meta_.Script({TwoGroups(1024), cancelled});
  EXPECT_THAT(Commands().Rebalance({}).ToString(), HasSubstr("cancelled with 412 slots left"));
}

TEST_F(MoveCommandsTest, TheHotKeysOfATooHeavySlotStayText) {
  metapb::ListMovesReply reply = Finished();
  reply.mutable_balance()->set_state(metapb::BalanceStatus::SLOT_TOO_HEAVY);
  reply.mutable_balance()->set_text("slot 0");
  meta_.Script({reply});
  EXPECT_EQ(Commands().ShowBalance(), absl::OkStatus());
  EXPECT_EQ(terminal_.out, "SLOT_TOO_HEAVY: slot 0\n  hot key: \"jobs\\x1b\\xff\"\n");
  terminal_.out.clear();
  EXPECT_EQ(Commands({}, Output::kJson).ShowBalance(), absl::OkStatus());
  EXPECT_EQ(nlohmann::json::parse(terminal_.out)["too_heavy"]["hot_keys"][0], "jobs\\x1b\\xff");
}

TEST_F(MoveCommandsTest, ADryRunChangesNothing) {
  meta_.Script({TwoGroups(1024)});
  EXPECT_EQ(Commands({.dry_run = true}, Output::kJson).Rebalance({}), absl::OkStatus());
  const auto json = nlohmann::json::parse(terminal_.out);
  EXPECT_EQ(json["moves"][0]["slots"], "512-1023");
  EXPECT_EQ(json["cross_slot"]["counts"][0]["command"], "mset");
  EXPECT_THAT(meta_.changes(), ElementsAre());
}

TEST_F(MoveCommandsTest, OnlyTheStepFromOneGroupPointsToTheShardingGuide) {
  for (const bool dry_run : {true, false}) {
    for (const bool one_owner : {true, false}) {
      terminal_.out = terminal_.err = "";
      meta_.Script({one_owner ? TwoGroups(1024) : TwoGroups(600)});
      EXPECT_EQ(Commands({.no_wait = true, .dry_run = dry_run}).Rebalance({}), absl::OkStatus());
      const std::string& text = dry_run ? terminal_.out : terminal_.err;
      EXPECT_EQ(text.find("docs/sharding.md") != std::string::npos, one_owner) << text;
    }
  }
}

TEST_F(MoveCommandsTest, AWaitOutlastsAFailOverAndOldCatalogs) {
  metapb::ListMovesReply due = TwoGroups(1024, 11, {1, 2});
  due.mutable_catalog()->set_plan_due(true);
  terminal_.speed = 10;
  meta_.Script({TwoGroups(1024), TwoGroups(1024), due, NoLeader(), TwoGroups(1024), Finished()});
  EXPECT_EQ(Commands({}, Output::kJson).Rebalance({}), absl::OkStatus());
  EXPECT_THAT(terminal_.err, HasSubstr("Warning: with several groups"));
  EXPECT_THAT(terminal_.err, HasSubstr("waiting for meta's leader"));
  EXPECT_EQ(nlohmann::json::parse(terminal_.out)["finished"], true);
}

TEST_F(MoveCommandsTest, AWaitGivesUpOnASilentMeta) {
  terminal_.speed = 100;
  meta_.Script({TwoGroups(1024), NoLeader()});
  EXPECT_THAT(Commands().Rebalance({}).ToString(),
              HasSubstr("not answered for 2 min 0 s: no leader. The slot migrations continue"));
}

TEST_F(MoveCommandsTest, AWaitNoticesACancel) {
  meta_.Script({TwoGroups(1024), Started(), WithMove(TwoGroups(612, 12, {1, 2}), 512, 611, true)});
  EXPECT_THAT(Commands().Rebalance({}).ToString(), HasSubstr("cancelled with 100 slots left"));
  meta_.Script({TwoGroups(1024), Started(), TwoGroups(612, 13)});
  EXPECT_THAT(Commands().Move(2, "512-1023").ToString(), HasSubstr("cancelled with 100 slots"));
}

TEST_F(MoveCommandsTest, AWaitNoticesAnotherList) {
  meta_.Script({TwoGroups(1024), Started(), TwoGroups(1024, 12, {1})});
  EXPECT_THAT(Commands().Rebalance({}).ToString(), HasSubstr("another rebalance replaced"));
}

TEST_F(MoveCommandsTest, AScaleInWaitsUntilTheGroupIsRetired) {
  metapb::ListMovesReply retired = TwoGroups(1024, 13, {1});
  retired.mutable_catalog()->mutable_groups()->RemoveLast();
  meta_.Script({TwoGroups(512), WithSecondLeaving(TwoGroups(1024, 12, {1})), retired});
  EXPECT_EQ(Commands().Rebalance({1}), absl::OkStatus());
  EXPECT_THAT(terminal_.err, HasSubstr("512/512 slots, waiting for group 2 to retire"));
  EXPECT_THAT(terminal_.out, HasSubstr("Group 2 is retired: stop its servers"));
}

TEST_F(MoveCommandsTest, CtrlCLeavesTheMovesGoing) {
  meta_.Script({TwoGroups(1024), Started()});
  terminal_.pauses = 3;
  EXPECT_THAT(Commands().Rebalance({}).ToString(),
              HasSubstr("stopped waiting. The slot migrations continue"));
  EXPECT_THAT(meta_.changes(), ElementsAre("groups 1,2"));
}

TEST_F(MoveCommandsTest, AnEarlyCtrlCChangesNothing) {
  meta_.Script({TwoGroups(512)});
  terminal_.pauses = 0;
  EXPECT_THAT(Commands().Rebalance({1}).ToString(), HasSubstr("nothing was changed"));
  EXPECT_THAT(meta_.changes(), ElementsAre());
}

TEST_F(MoveCommandsTest, ATimeoutEndsTheWait) {
  meta_.Script({TwoGroups(1024), Started()});
  const absl::Status status = Commands({.limit = std::chrono::seconds(1)}).Rebalance({});
  EXPECT_THAT(status.ToString(),
              HasSubstr("--timeout, with 512 slots left. The slot migrations continue"));
}

TEST_F(MoveCommandsTest, ALateCancelIsOk) {
  EXPECT_EQ(Commands().Cancel(0), absl::OkStatus());
  EXPECT_EQ(Commands().Cancel(11), absl::OkStatus());
  EXPECT_THAT(terminal_.out, HasSubstr("cancelled 2 moves"));
  EXPECT_THAT(terminal_.out, EndsWith("no slot migration of plan 11 was under way\n"));
}

TEST(MoveProgress, ShowsAWaitOnlyWhenNoMoveAdvances) {
  metapb::ListMovesReply reply = WithMove(WithMove(TwoGroups(1024, 11, {1, 2}), 1, 2), 3, 4);
  reply.mutable_moves(1)->mutable_progress()->set_wait(metapb::MoveProgress::ITS_TURN);
  EXPECT_EQ(ProgressOfRebalance(reply, {1, 2}).waits_for, "");
  reply.mutable_moves(0)->mutable_progress()->set_waits_for("room");
  EXPECT_EQ(ProgressOfRebalance(reply, {1, 2}).waits_for, "room");
}

TEST_F(MoveCommandsTest, ARebalanceAsksBeforeItRetiresAGroup) {
  meta_.Script({TwoGroups(512)});
  terminal_.agrees = false;
  EXPECT_TRUE(absl::IsCancelled(Commands({.no_wait = true}).Rebalance({2})));
  EXPECT_THAT(terminal_.questions, ElementsAre(HasSubstr("retire group 1 for good?")));
  EXPECT_THAT(meta_.changes(), ElementsAre());

  terminal_.questions.clear();
  EXPECT_EQ(Commands({.dry_run = true}).Rebalance({2}), absl::OkStatus());
  EXPECT_EQ(Commands({.no_wait = true}).Rebalance({1, 2}), absl::OkStatus());
  EXPECT_EQ(Commands({.no_wait = true, .yes = true}).Rebalance({2}), absl::OkStatus());
  EXPECT_THAT(terminal_.questions, ElementsAre());
  terminal_.agrees = true;
  EXPECT_EQ(Commands({.no_wait = true}).Rebalance({1}), absl::OkStatus());
  EXPECT_THAT(meta_.changes(), ElementsAre("groups 1,2", "groups 2", "groups 1"));
}

}  // namespace
}  // namespace kdb::ctl
