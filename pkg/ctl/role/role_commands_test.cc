#include "pkg/ctl/role/role_commands.h"

#include <gmock/gmock.h>
#include <google/protobuf/text_format.h>
#include <grpcpp/grpcpp.h>

#include <deque>
#include <nlohmann/json.hpp>

#include "pkg/base/mutex.h"
#include "pkg/ctl/moves/move_test_util.h"
#include "pkg/rpc/channel.h"

namespace kdb::ctl {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

constexpr char kEastId[] = "00000000-0000-4000-8000-00000000000a";
constexpr char kWestId[] = "00000000-0000-4000-8000-00000000000b";

// Answers ListMoves from a script, and repeats the last answer. It notes the steps.
class ScriptedRoleMeta final : private metapb::Meta::Service {
 public:
  explicit ScriptedRoleMeta(std::string id) : id_(std::move(id)) {
    grpc::ServerBuilder builder;
    builder.RegisterService(this);
    int port = 0;
    server_ = *rpc::StartServer(builder, "127.0.0.1:0", &port);
    address_ = "127.0.0.1:" + std::to_string(port);
  }

  const std::string& address() const { return address_; }
  void Script(const std::vector<std::string>& texts, const std::string& refusal = "") {
    MutexLock lock(mu_);
    refusal_ = refusal;
    listings_.clear();
    for (const std::string& text : texts) {
      EXPECT_TRUE(google::protobuf::TextFormat::ParseFromString(text, &listings_.emplace_back()));
      listings_.back().mutable_catalog()->set_cluster_id(id_);
    }
  }
  std::vector<std::string> steps() {
    MutexLock lock(mu_);
    return steps_;
  }

 private:
  grpc::Status Query(grpc::ServerContext*, const metapb::QueryRequest*,
                     metapb::QueryReply* reply) override {
    reply->mutable_catalog()->set_cluster_id(id_);
    return grpc::Status::OK;
  }
  grpc::Status ListMoves(grpc::ServerContext*, const metapb::ListMovesRequest*,
                         metapb::ListMovesReply* reply) override {
    MutexLock lock(mu_);
    *reply = listings_.front();
    if (listings_.size() > 1) listings_.pop_front();
    return grpc::Status::OK;
  }
  grpc::Status ChangeRole(grpc::ServerContext*, const metapb::ChangeRoleRequest* request,
                          metapb::ChangeRoleReply* reply) override {
    MutexLock lock(mu_);
    if (!refusal_.empty()) return {grpc::StatusCode::FAILED_PRECONDITION, refusal_};
    steps_.push_back(request->step().ShortDebugString());
    *reply->mutable_catalog() = listings_.front().catalog();
    return grpc::Status::OK;
  }

  const std::string id_;
  std::string address_;
  Mutex mu_;
  std::deque<metapb::ListMovesReply> listings_ ABSL_GUARDED_BY(mu_);
  std::string refusal_ ABSL_GUARDED_BY(mu_);
  std::vector<std::string> steps_ ABSL_GUARDED_BY(mu_);
  std::unique_ptr<grpc::Server> server_;
};

class RoleCommandsTest : public ::testing::Test {
 protected:
  RoleCommandsTest() { options_.meta = {east_.address()}; }

  static std::string Demoted(const std::string& successor, const char* more = "") {
    return "catalog { demotion { index: 7 successor: '" + successor + "' " + more + "} }";
  }
  static std::string Following(const std::string& more, const std::string& report = "") {
    return std::string("catalog { standby { primary: '") + kWestId + "' " + more + "} }" + report;
  }
  static std::string Why(const absl::Status& status) { return std::string(status.message()); }
  RoleCommands With(const RoleArgs& args) { return {options_, args, terminal_}; }

  ScriptedRoleMeta east_{kEastId};
  ScriptedRoleMeta west_{kWestId};
  ClusterOptions options_;
  FakeTerminal terminal_;
};

TEST_F(RoleCommandsTest, DemoteWaitsForTheFinalPointAndNamesTheNextStep) {
  east_.Script({"", Demoted(""), Demoted(""), Demoted("", "final_ms: 1500")});
  ASSERT_EQ(With({.yes = true}).Demote(), absl::OkStatus());
  EXPECT_THAT(east_.steps(), ElementsAre("demote { }"));
  EXPECT_THAT(terminal_.questions, IsEmpty());
  EXPECT_EQ(std::ranges::count(terminal_.err, '\n'), 1);
  EXPECT_THAT(terminal_.out, HasSubstr("final recovery point is 1970-01-01T00:00:01.500Z\nnext:"));
  EXPECT_THAT(terminal_.out, HasSubstr("kdb-backup restore --at 1970-01-01T00:00:01.500Z"));
}

TEST_F(RoleCommandsTest, DemoteWaitsAMomentForTheArchiversFirstReport) {
  east_.Script({""}, "a demotion needs a running archiver");
  const SteadyTime began = terminal_.Now();
  EXPECT_THAT(Why(With({.yes = true}).Demote()), HasSubstr("needs a running archiver"));
  EXPECT_EQ(terminal_.Now() - began, std::chrono::seconds(10));
  EXPECT_EQ(terminal_.err, "waiting for meta's leader to hear from the archiver\n");
}

TEST_F(RoleCommandsTest, DemoteTakesAPastedIdAndPrintsJson) {
  east_.Script({"", Demoted(kWestId, "final_ms: 1500")});
  options_.output = Output::kJson;
  const RoleArgs args{.successor = " 00000000-0000-4000-8000-00000000000B\n"};
  ASSERT_EQ(With(args).Demote(), absl::OkStatus());
  EXPECT_THAT(east_.steps(), ElementsAre(HasSubstr(kWestId)));
  EXPECT_THAT(terminal_.questions, ElementsAre(HasSubstr("refuses all reads and writes")));
  const nlohmann::json json = nlohmann::json::parse(terminal_.out);
  EXPECT_EQ(json["role"], "demoted");
  EXPECT_EQ(json["demotion"]["final_point"], "1970-01-01T00:00:01.500Z");
}

TEST_F(RoleCommandsTest, DemoteChangesNothingWithoutConsentOrWithABadId) {
  east_.Script({""});
  terminal_.agrees = false;
  EXPECT_TRUE(absl::IsCancelled(With({}).Demote()));
  terminal_.can_ask = false;
  EXPECT_THAT(Why(With({}).Demote()), HasSubstr("repeat the command with --yes"));
  for (const char* id : {"", "west"}) {
    EXPECT_THAT(Why(With({.yes = true, .successor = id}).Demote()), HasSubstr("is a UUID"));
  }
  EXPECT_THAT(east_.steps(), IsEmpty());
}

TEST_F(RoleCommandsTest, AWaitThatEndsEarlySaysWhatStays) {
  east_.Script({Demoted("")});
  EXPECT_TRUE(absl::IsDeadlineExceeded(With({.limit = std::chrono::seconds(1)}).Demote()));
  terminal_.pauses = 0;
  EXPECT_THAT(Why(With({}).Demote()), HasSubstr("interrupted, but the cluster stays demoted"));
  terminal_.pauses = 5;
  east_.Script({Demoted(""), Demoted(""), ""});
  EXPECT_TRUE(absl::IsAborted(With({}).Demote()));
}

TEST_F(RoleCommandsTest, AnUndoNeedsTheSuccessorsWord) {
  east_.Script({Demoted(kWestId)});
  EXPECT_THAT(Why(With({}).UndoDemotion()), HasSubstr("--successor-meta"));
  EXPECT_THAT(Why(With({.successor_meta = {east_.address()}}).UndoDemotion()),
              HasSubstr("names the servers of cluster"));
  const RoleArgs args{.successor_meta = {west_.address()}};
  west_.Script({""}, "the successor is already promoted");
  EXPECT_THAT(Why(With(args).UndoDemotion()), HasSubstr("already promoted"));
  EXPECT_THAT(east_.steps(), IsEmpty());
  west_.Script({""});
  ASSERT_EQ(With(args).UndoDemotion(), absl::OkStatus());
  EXPECT_THAT(west_.steps(),
              ElementsAre(std::string("renounce { primary: \"") + kEastId + "\" demotion: 7 }"));
  EXPECT_THAT(east_.steps(), ElementsAre("reopen { demotion: 7 }"));
}

TEST_F(RoleCommandsTest, AnUndoWithoutASuccessorMustAcceptTwoPrimaries) {
  east_.Script({Demoted("")});
  EXPECT_THAT(Why(With({.successor_meta = {west_.address()}}).UndoDemotion()),
              HasSubstr("--accept-two-primaries"));
  ASSERT_EQ(With({.accept_two_primaries = true}).UndoDemotion(), absl::OkStatus());
  EXPECT_THAT(terminal_.questions, ElementsAre(HasSubstr("both accept writes")));
  east_.Script({""});
  ASSERT_EQ(With({}).UndoDemotion(), absl::OkStatus());
  EXPECT_THAT(terminal_.out, HasSubstr("is not demoted"));
  EXPECT_THAT(east_.steps(), ElementsAre("reopen { demotion: 7 }"));
}

TEST_F(RoleCommandsTest, PromoteShowsTheReplayerUntilTheClusterIsPromoted) {
  east_.Script({Following(""), Following("promotion: PLANNED"),
                Following("promotion: PLANNED", "standby { problem: 'the store is away' }"),
                Following("promotion: PLANNED point_ms: 2000", "standby { activity: 'sealing' }"),
                Following("promotion: PLANNED point_ms: 2000 promoted: true")});
  ASSERT_EQ(With({}).Promote(), absl::OkStatus());
  for (const char* text : {"start kdb-backup standby", "kdbctl demote --successor",
                           "problem: the store is away", "replayer: sealing"}) {
    EXPECT_THAT(terminal_.err, HasSubstr(text));
  }
  EXPECT_THAT(terminal_.out, HasSubstr("(planned); it has the state of 1970-01-01T00:00:02.000Z"));
  // Repeated calls neither ask nor log.
  EXPECT_EQ(With({}).Promote(), absl::OkStatus());
  EXPECT_EQ(With({.accept_data_loss = true}).Promote(), absl::OkStatus());
  EXPECT_THAT(terminal_.questions, IsEmpty());
  EXPECT_THAT(east_.steps(), ElementsAre("promote { promotion: PLANNED }"));
}

TEST_F(RoleCommandsTest, AForcedPromotionAndADrillAskFirst) {
  east_.Script({Following("")});
  terminal_.agrees = false;
  EXPECT_TRUE(absl::IsCancelled(With({.accept_data_loss = true}).Promote()));
  EXPECT_TRUE(absl::IsCancelled(With({.drill = true}).Promote()));
  EXPECT_THAT(terminal_.questions, ElementsAre(HasSubstr("are lost"), HasSubstr("uses this")));
  // The script shows no request, as after a cancel.
  EXPECT_TRUE(absl::IsAborted(With({.yes = true, .drill = true, .allow_stale = true}).Promote()));
  ASSERT_EQ(With({}).CancelPromotion(), absl::OkStatus());
  EXPECT_THAT(east_.steps(),
              ElementsAre("promote { promotion: DRILL allow_stale: true }", "promote { }"));
}

TEST_F(RoleCommandsTest, ACancelGivesUpTheDemotionThatARefusedUndoNames) {
  east_.Script({Demoted(kWestId)});
  EXPECT_THAT(Why(With({}).UndoDemotion()),
              HasSubstr(std::string("promote --cancel --demotion 707 --cluster ") + kWestId + "`"));
  east_.Script({Following("promotion: PLANNED")});
  EXPECT_THAT(Why(With({.demotion = 7007}).CancelPromotion()), HasSubstr("mistyped"));
  ASSERT_EQ(With({.demotion = 707}).CancelPromotion(), absl::OkStatus());
  EXPECT_THAT(east_.steps(),
              ElementsAre(std::string("renounce { primary: \"") + kWestId + "\" demotion: 7 }",
                          "promote { }"));
}

TEST_F(RoleCommandsTest, ADrillDoesNotPassForAPromotion) {
  east_.Script({Following("promotion: DRILL point_ms: 2000 promoted: true")}, "already fixed");
  EXPECT_EQ(With({.drill = true}).Promote(), absl::OkStatus());
  EXPECT_THAT(Why(With({}).Promote()), HasSubstr("already fixed"));
}

}  // namespace
}  // namespace kdb::ctl
