// Commands while a group is abandoned, and while a rescue gives its slots to a new one.
#include <gmock/gmock.h>

#include "pkg/redis/table/internal_commands.h"
#include "pkg/routing/import_sender.h"
#include "pkg/routing/router_fixture_test.h"

namespace kdb::routing {
namespace {

using ::testing::ElementsAre;
using ::testing::EndsWith;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::UnorderedElementsAre;

// Group 1 has the lower half of the slots, and is lost. Group 2 lives, and group 3 is new.
class RouterRescue : public RouterFixture {
 protected:
  static constexpr char kDown[] =
      "-CLUSTERDOWN shard group 1 is in quorum-loss recovery; nothing was executed. Try again "
      "later";

  void SetUp() override {
    RouterFixture::SetUp();
    router_->SetCatalog(TableOf(1, {{1, 0, 511}, {2, 512, 1023}}));
    Send("flushall", warm_);
    for (const uint64_t gid : {1, 2}) {
      ScriptedLink& link = Open(gid);
      link.Executed(0);
      link.writes.clear();
    }
    Settle();
    TakeReplies();
  }
  ScriptedLink& Open(uint64_t gid) {
    Settle();
    links_.Of(gid)->Opened(gid);
    Settle();
    return *links_.Of(gid);
  }
  void Abandon() {
    router_->SetCatalog(WithAbandoned(1, 3, TableOf(20, {{1, 0, 511}, {2, 512, 1023}, {3, 1, 0}})));
  }
  void FillUpTo(uint32_t last) {
    router_->SetCatalog(WithAbandoned(
        1, 3,
        TableOf(30, {{1, 1, 0}, {2, 1, 0}, {3, 0, last, 21}, {1, last + 1, 511}, {2, 512, 1023}})));
  }
  void Finish() {
    router_->SetCatalog(
        WithAbandoned(1, 3, TableOf(40, {{2, 1, 0}, {3, 0, 511, 21}, {2, 512, 1023}})));
  }
  void Exec(const std::string& key, uint64_t watched_at, resp::Version version) {
    std::vector<QueuedCommand> commands(1);
    commands[0].command = redis::FindCommand("incr");
    for (const std::string& word : {std::string("incr"), key}) commands[0].args.Add(word);
    router_->SubmitTransaction(
        std::move(commands), {{.key = key, .version = 7, .gid = watched_at}}, version, client_,
        [this](const std::string& reply) { replies_.push_back("exec: " + Flat(reply)); });
  }

  const std::string first_ = KeyIn(0, 99);
  const std::string last_ = KeyIn(400, 511);
  const std::string live_ = KeyIn(512, 1023);
  ClientHandle other_;
};

TEST_F(RouterRescue, OnlyAWriteThatWasSentIsUnknownAndTheLinkNeverReturns) {
  Send("set " + first_ + " 1");
  Send("get " + last_, other_);
  Settle();
  Send("set " + first_ + " 2");
  Send("keys *");
  const size_t links = links_.links.size();
  Abandon();
  EXPECT_EQ(links_.Of(1), nullptr) << "no answer can come after the call";
  Settle();
  links_.Of(2)->ReadExecuted(0, {TextResult("*0\r\n")});
  EXPECT_THAT(TakeReplies(),
              UnorderedElementsAre(HasSubstr(" 1: -UNKNOWN shard group 1 was lost"),
                                   "get " + last_ + ": " + kDown, "set " + first_ + " 2: " + kDown,
                                   std::string("keys *: ") + kDown));
  Send("get " + first_);
  EXPECT_THAT(TakeReplies(), ElementsAre(EndsWith(kDown)));
  RunFor(20'000 * kMs);
  EXPECT_EQ(links_.links.size(), links);
  EXPECT_TRUE(router_->idle());
}

TEST_F(RouterRescue, AWriteThatEveryMemberRefusedIsNotUnknown) {
  Send("set " + first_ + " 1");
  Settle();
  links_.Of(1)->Refused(0, wire::BatchCode::kNotLeader);
  Abandon();
  Settle();
  EXPECT_THAT(TakeReplies(), ElementsAre(EndsWith(kDown)));
}

TEST_F(RouterRescue, SlotsReturnInPortions) {
  Abandon();
  FillUpTo(99);
  Send("set " + last_ + " 1");
  Send("set " + first_ + " 1");
  Open(3).Executed(0);
  EXPECT_THAT(TakeReplies(), ElementsAre(EndsWith(kDown), EndsWith("+OK")));
  Finish();
  Send("set " + last_ + " 1");
  Settle();
  links_.Of(3)->Executed(1);
  EXPECT_THAT(TakeReplies(), ElementsAre(EndsWith("+OK")));
}

TEST_F(RouterRescue, ARouterThatMissedTheRescueAcceptsNothingMoreFromTheOldGroup) {
  Send("set " + first_ + " 1");
  Settle();
  Finish();
  EXPECT_EQ(links_.Of(1), nullptr);
  Send("set " + first_ + " 2");
  Open(3).Executed(0);
  EXPECT_THAT(TakeReplies(), ElementsAre(HasSubstr("1: -UNKNOWN"), EndsWith("2: +OK")));
}

TEST_F(RouterRescue, ACommandThatAlsoNeedsTheLostGroupReachesNoOther) {
  Abandon();
  for (const std::string& command :
       {"mset " + live_ + " 1 " + first_ + " 1", "rename " + live_ + " " + first_,
        std::string("flushall"), std::string("dbsize"), std::string("script flush")}) {
    Send(command);
    EXPECT_THAT(TakeReplies(), ElementsAre(command + ": " + kDown));
  }
  Settle();
  EXPECT_THAT(links_.Of(2)->writes, IsEmpty());
  EXPECT_THAT(links_.Of(2)->reads, IsEmpty());
}

TEST_F(RouterRescue, ASplitWriteThatTheLiveGroupExecutedIsUnknown) {
  Send("mset " + live_ + " 1 " + first_ + " 1");
  Settle();
  links_.Of(1)->Refused(0, wire::BatchCode::kNotLeader);
  links_.Of(2)->Executed(0);
  Abandon();
  Settle();
  EXPECT_THAT(TakeReplies(), ElementsAre(HasSubstr("-UNKNOWN part of the command was executed")));
}

TEST_F(RouterRescue, ARemovalThatHasHadAStepIsUnknown) {
  Send("zremrangebyrank " + first_ + " 0 -2");
  Settle();
  wire::Result step = CodeResult(wire::ResultCode::kUnfinished);
  step.reply = "cursor";
  links_.Of(1)->Executed(0, {step});
  Abandon();
  Settle();
  EXPECT_THAT(TakeReplies(), ElementsAre(HasSubstr("-UNKNOWN part of the command was executed")));
}

TEST_F(RouterRescue, ScriptsAreLoadedIntoTheLiveGroups) {
  Abandon();
  Send("script load return");
  Settle();
  links_.Of(2)->Executed(0, {TextResult("$3\r\nsha\r\n")});
  Send("script exists sha");
  Settle();
  links_.Of(2)->ReadExecuted(0, {TextResult("*1\r\n:1\r\n")});
  EXPECT_THAT(TakeReplies(), ElementsAre(EndsWith("$3 sha"), EndsWith("*1 :1")));
}

TEST_F(RouterRescue, AHintToTheLostGroupFailsUntilTheCatalogHasANewOwner) {
  Abandon();
  Send("get " + live_);
  Settle();
  links_.Of(2)->ReadExecuted(0, {CodeResult(wire::ResultCode::kMoved, 1, 9)});
  Settle();
  EXPECT_THAT(TakeReplies(), ElementsAre(EndsWith(kDown)));
  EXPECT_EQ(links_.Of(1), nullptr);
  router_->SetCatalog(WithAbandoned(1, 3, TableOf(40, {{3, 0, 1023, 21}})));
  EXPECT_EQ(router_->OwnerOf(shard::SlotOf(live_)), 3u);
}

TEST_F(RouterRescue, AHintFromTheLostGroupIsForgotten) {
  Send("get " + first_);
  Settle();
  links_.Of(1)->ReadExecuted(0, {CodeResult(wire::ResultCode::kMoved, 2, 9)});
  RunFor(10 * kMs);
  links_.Of(2)->ReadExecuted(0, {CodeResult(wire::ResultCode::kNotOwner)});
  Abandon();
  EXPECT_THAT(TakeReplies(), ElementsAre(EndsWith(kDown))) << "group 2 may never own the slot";
}

TEST_F(RouterRescue, AScanGoesOnWithTheSameCursor) {
  Abandon();
  FillUpTo(99);
  const std::string scan = "scan " + std::to_string(uint64_t{400} << 48 | 12345);
  Send(scan);
  EXPECT_THAT(TakeReplies(), ElementsAre(EndsWith(kDown))) << "it must not skip the slots";
  Finish();
  Send(scan);
  Settle();
  EXPECT_THAT(Commands(links_.Of(3)->reads.at(0).second), ElementsAre(scan));
}

TEST_F(RouterRescue, AWatchAtTheLostGroupFailsItsExecForGood) {
  Abandon();
  Exec(first_, 1, resp::Version::kResp2);
  Finish();
  Exec(first_, 1, resp::Version::kResp3);
  EXPECT_THAT(TakeReplies(), ElementsAre("exec: *-1", "exec: _"));
  Exec(first_, 3, resp::Version::kResp2);
  Open(3).Executed(0, {TextResult("*1\r\n:1\r\n")});
  EXPECT_THAT(TakeReplies(), ElementsAre("exec: *1 :1"));
}

TEST_F(RouterRescue, ACommandForTheLostGroupAloneFailsButNotDuringTheCall) {
  Abandon();
  for (int i = 0; i < 2; ++i) {
    Settle();
    router_->SubmitToLeader(1, redis::kKdbSetEvents, {"kdb.setevents", "E"},
                            [this](const std::string& reply) { replies_.push_back(Flat(reply)); });
    EXPECT_THAT(replies_, IsEmpty());
    Settle();
    EXPECT_THAT(TakeReplies(), ElementsAre(kDown));
    EXPECT_EQ(links_.Of(1), nullptr);
    Finish();
  }
}

TEST_F(RouterRescue, AnImportIntoTheLostGroupIsUnavailable) {
  ScriptedLinks links;
  ImportSender sender(links, *executor_, clock_, Random(1));
  sender.SetCatalog(WithAbandoned(1, 3, TableOf(20, {{1, 0, 1023}})));
  absl::Status status;
  sender.Send(1, {.move = 5, .slots = {1}}, [&](const auto& answer) { status = answer.status(); });
  Settle();
  EXPECT_TRUE(absl::IsUnavailable(status)) << status;
  EXPECT_THAT(links.links, IsEmpty());
}

}  // namespace
}  // namespace kdb::routing
