// Tests a router with a shard group below the floor, and with one that is not finalized.
#include <gmock/gmock.h>

#include "pkg/routing/router_fixture_test.h"
#include "pkg/shard/feature_versions.h"

namespace kdb::routing {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::StartsWith;

constexpr uint32_t kBelowFloor = shard::kFloor.groups - 1;

class RouterFloor : public RouterFixture {
 protected:
  static constexpr auto kDeadline = 3000 * kMs;

  void SetUp() override {
    links_.level = 0;
    Make({.deadline = kDeadline}, links_);
    router_->SetCatalog(TableOf(1, {{1, 0, 1023}}));
  }
  ScriptedLink& link() { return *links_.Of(1); }
  // A leader of this level answers the router's questions for a while. It must get no op.
  void LeadFor(uint32_t level, std::chrono::milliseconds span) {
    Settle();
    if (level != 0) link().handler.OnApplyLevel(level);
    for (auto passed = 0 * kMs; passed < span; passed += 10 * kMs) {
      if (!link().reads.empty()) {
        EXPECT_THAT(Commands(link().reads.at(0).second), IsEmpty());
        link().ReadExecuted(0, {});
        link().reads.erase(link().reads.begin());
      }
      RunFor(10 * kMs);
    }
    EXPECT_THAT(link().writes, IsEmpty());
  }
  static std::string Timeout() {
    return "-TIMEOUT " + std::string(shard::CheckFloor(1, kBelowFloor).message()) +
           "; nothing was executed";
  }
};

TEST_F(RouterFloor, AReadWaitsForTheLevelAndOpensNoSession) {
  Send("get a");
  Settle();
  ASSERT_EQ(link().reads.size(), 1U);
  EXPECT_THAT(Commands(link().reads[0].second), IsEmpty());
  link().handler.OnApplyLevel(shard::kFloor.groups);
  Settle();
  EXPECT_THAT(Commands(link().reads.at(1).second), ElementsAre("get a"));
  link().ReadExecuted(0, {});
  link().ReadExecuted(1, {TextResult(":1\r\n")});
  RunFor(kDeadline);
  EXPECT_THAT(TakeReplies(), ElementsAre("get a: :1"));
  EXPECT_THAT(link().opens, IsEmpty());
  EXPECT_EQ(link().reads.size(), 2U);
}

TEST_F(RouterFloor, AWriteLearnsTheLevelWithItsSession) {
  Send("set a 1");
  Settle();
  link().handler.OnApplyLevel(shard::kFloor.groups);
  link().Opened(7);
  Settle();
  EXPECT_THAT(Commands(link().writes.at(0)), ElementsAre("set a"));
  EXPECT_THAT(link().reads, IsEmpty());
}

// A full disk opens no session, and answers reads.
TEST_F(RouterFloor, ARefusedSessionTellsTheLevelToo) {
  Send("set a 1", warm_);
  Send("get b");
  Settle();
  link().handler.OnApplyLevel(shard::kFloor.groups);
  link().handler.OnSessionRefused(link().opens.back(), wire::BatchCode::kDiskFull, {});
  Settle();
  EXPECT_THAT(Commands(link().reads.at(0).second), ElementsAre("get b"));
}

TEST_F(RouterFloor, OpsTimeOutWithTheUpgradeStep) {
  links_.level = kBelowFloor;
  Send("set a 1");
  Send("get a");
  Send("dbsize", warm_);
  LeadFor(kBelowFloor, kDeadline - 100 * kMs);
  EXPECT_THAT(TakeReplies(), IsEmpty());
  EXPECT_FALSE(router_->ViewOf(1).has_leader);
  LeadFor(kBelowFloor, 200 * kMs);
  EXPECT_THAT(TakeReplies(),
              ElementsAre("set a 1: " + Timeout(), "get a: " + Timeout(), "dbsize: " + Timeout()));
  EXPECT_THAT(link().opens, IsEmpty());
  EXPECT_TRUE(router_->idle());
}

TEST_F(RouterFloor, ALeaderThatTellsNoLevelIsBelowTheFloor) {
  Send("get a");
  LeadFor(0, kDeadline + 100 * kMs);
  EXPECT_THAT(TakeReplies(), ElementsAre("get a: " + Timeout()));
}

TEST_F(RouterFloor, WaitingOpsGoAsSoonAsTheSameLinkTellsTheFloor) {
  Send("set a 1");
  Send("get b", warm_);
  Settle();
  link().handler.OnApplyLevel(kBelowFloor);
  link().Opened(7);
  LeadFor(kBelowFloor, 2000 * kMs);
  link().handler.OnApplyLevel(shard::kFloor.groups);
  Settle();
  EXPECT_THAT(Commands(link().writes.at(0)), ElementsAre("set a"));
  EXPECT_THAT(Commands(link().reads.back().second), ElementsAre("get b"));
  EXPECT_EQ(links_.links.size(), 1U);
}

TEST_F(RouterFloor, AFollowerThatLagsDoesNotKeepTheRouterFromTheLeader) {
  Send("set a 1");
  Settle();
  link().handler.OnApplyLevel(kBelowFloor);
  link().handler.OnSessionRefused(link().opens.back(), wire::BatchCode::kNotLeader, "1b");
  Settle();
  link().ReadRefused(0, wire::BatchCode::kNotLeader, "1c");
  Settle();
  ASSERT_EQ(link().address, "1c");
  link().handler.OnApplyLevel(shard::kFinalized.groups);
  Settle();
  link().Opened(7);
  Settle();
  EXPECT_THAT(Commands(link().writes.at(0)), ElementsAre("set a"));
}

TEST_F(RouterFloor, ALeaderBelowTheFloorThatFallsSilentIsLeft) {
  Send("get a");
  LeadFor(kBelowFloor, 100 * kMs);
  links_.level = shard::kFloor.groups;
  RunFor(1200 * kMs);
  ASSERT_EQ(links_.links.size(), 2U);
  EXPECT_THAT(Commands(link().reads.at(0).second), ElementsAre("get a"));
}

// New servers on old data need a quorum, and no upgrade step.
TEST_F(RouterFloor, WithoutALeaderTheErrorNamesNoStep) {
  links_.level = kBelowFloor;
  Send("get a");
  RunFor(kDeadline + 100 * kMs);
  EXPECT_THAT(TakeReplies(), ElementsAre(HasSubstr("-TIMEOUT no leader for slot")));
}

// These rows belong to the level that only a finalization brings.
class RouterLevels : public RouterFixture {
 protected:
  RouterLevels() {
    links_.level = shard::kFloor.groups;
    write_.level = read_.level = shard::kFinalized.groups;
    with_option_.newer_form = {shard::kFinalized.groups,
                               [](auto args) { return args.back() == "later"; }};
  }
  using RouterFixture::Send;
  void Send(const redis::Command& command, std::string_view last) {
    router_->Submit(command, {command.name, "a", last}, resp::Version::kResp2, client_,
                    [this](const std::string& reply) { replies_.push_back(Flat(reply)); });
  }

  redis::Command write_ = *redis::FindCommand("incrby");
  redis::Command read_ = *redis::FindCommand("getbit");
  redis::Command with_option_ = *redis::FindCommand("append");
};

TEST_F(RouterLevels, ALaterWriteIsRefusedUntilTheGroupHasItsLevel) {
  ScriptedLink& link = Ready();
  Send(write_, "1");
  Send("set a 1");
  Settle();
  EXPECT_THAT(TakeReplies(),
              ElementsAre("-ERR 'incrby' is not available yet: the upgrade of shard group 1 is not "
                          "finished; run kdbctl upgrade finalize"));
  EXPECT_THAT(Commands(link.writes.at(0)), ElementsAre("set a"));
  link.Executed(0);
  link.handler.OnApplyLevel(shard::kFinalized.groups);
  Send(write_, "1");
  Settle();
  EXPECT_THAT(Commands(link.writes.at(1)), ElementsAre("incrby a"));
}

TEST_F(RouterLevels, SoIsALaterOptionOfAnOlderCommand) {
  ScriptedLink& link = Ready();
  Send(with_option_, "later");
  Send(with_option_, "plain");
  Settle();
  EXPECT_THAT(TakeReplies(),
              ElementsAre(StartsWith("-ERR this form of 'append' is not available")));
  EXPECT_THAT(Commands(link.writes.at(0)), ElementsAre("append a"));
  link.Executed(0);
  link.handler.OnApplyLevel(shard::kFinalized.groups);
  Send(with_option_, "later");
  Settle();
  EXPECT_THAT(Commands(link.writes.at(1)), ElementsAre("append a"));
}

TEST_F(RouterLevels, ALaterReadIsRefusedAndDoesNotRideTheLog) {
  ScriptedLink& link = Ready();
  Send("set a 1");
  Send(read_, "1");
  Send("get a");
  Settle();
  EXPECT_THAT(Commands(link.writes.at(0)), ElementsAre("set a"));
  EXPECT_THAT(link.reads, IsEmpty());
  link.Executed(0);
  Settle();
  ASSERT_EQ(link.reads.size(), 1u);
  EXPECT_THAT(Commands(link.reads[0].second), ElementsAre("get a"));
  link.ReadExecuted(0, {TextResult("$1\r\n1\r\n")});
  EXPECT_THAT(
      TakeReplies(),
      ElementsAre("set a 1: +OK", StartsWith("-ERR 'getbit' is not available"), "get a: $1 1"));
}

TEST_F(RouterLevels, ALaterCommandRefusesItsWholeTransaction) {
  ScriptedLink& link = Ready();
  for (const redis::Command* later : {&write_, &read_}) {
    std::vector<QueuedCommand> commands(1);
    commands[0].command = later;
    commands[0].args.Assign(std::vector<std::string_view>{later->name, "a", "1"});
    router_->SubmitTransaction(
        std::move(commands), {}, resp::Version::kResp2, client_,
        [this](const std::string& reply) { replies_.push_back(Flat(reply)); });
    Settle();
    EXPECT_THAT(TakeReplies(), ElementsAre(StartsWith("-ERR '" + std::string(later->name) +
                                                      "' is not available")));
  }
  EXPECT_THAT(link.writes, IsEmpty());
  EXPECT_TRUE(router_->idle());
}

}  // namespace
}  // namespace kdb::routing
