// What a shard group does not know before its upgrade is finished.
#include <gmock/gmock.h>

#include "pkg/routing/router_fixture_test.h"

namespace kdb::routing {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;
using ::testing::StartsWith;

constexpr redis::Command kNewWrite{.name = "bitop",
                                   .arity = -2,
                                   .flags = redis::kWrite,
                                   .first_key = 1,
                                   .last_key = 1,
                                   .key_step = 1,
                                   .route = redis::Route::kSingle,
                                   .level = 1};
constexpr redis::Command kNewRead{.name = "getbit",
                                  .arity = -2,
                                  .flags = redis::kReadonly,
                                  .first_key = 1,
                                  .last_key = 1,
                                  .key_step = 1,
                                  .route = redis::Route::kSingle,
                                  .level = 1};

class RouterLevels : public RouterFixture {
 protected:
  // One group at level 0.
  ScriptedLink& ReadyAt0() {
    router_->SetCatalog(TableOf(1, {{1, 0, 1023}}));
    Send("set warm up", warm_);
    Settle();
    ScriptedLink& link = *links_.Of(1);
    link.Opened(7, /*apply_level=*/0);
    Settle();
    link.Executed(0);
    Settle();
    TakeReplies();
    link.writes.clear();
    return link;
  }
  using RouterFixture::Send;
  void Send(const redis::Command& command) {
    router_->Submit(command, {command.name, "a"}, resp::Version::kResp2, client_,
                    [this](const std::string& reply) { replies_.push_back(Flat(reply)); });
  }
};

TEST_F(RouterLevels, ALaterWriteIsRefusedUntilTheGroupHasItsLevel) {
  ScriptedLink& link = ReadyAt0();
  Send(kNewWrite);
  Send("set a 1");
  Settle();
  EXPECT_THAT(TakeReplies(), ElementsAre("-ERR 'bitop' is not available yet: the upgrade of shard "
                                         "group 1 is not finished"));
  EXPECT_THAT(Commands(link.writes.at(0)), ElementsAre("set a"));
  link.Executed(0);
  link.handler.OnApplyLevel(1);
  Send(kNewWrite);
  Settle();
  EXPECT_THAT(Commands(link.writes.at(1)), ElementsAre("bitop a"));
}

TEST_F(RouterLevels, SoIsALaterOptionOfAnOlderCommand) {
  ScriptedLink& link = ReadyAt0();
  link.handler.OnApplyLevel(kHoldLevel - 1);
  Send("bitop diff a a a");
  Send("bitop and a a a");
  Settle();
  EXPECT_THAT(TakeReplies(),
              ElementsAre("bitop diff a a a: -ERR this form of 'bitop' is not available "
                          "yet: the upgrade of shard group 1 is not finished"));
  EXPECT_THAT(Commands(link.writes.at(0)), ElementsAre("bitop and"));
  link.Executed(0);
  link.handler.OnApplyLevel(kHoldLevel);
  Send("bitop diff a a a");
  Settle();
  EXPECT_THAT(Commands(link.writes.at(1)), ElementsAre("bitop diff"));
}

TEST_F(RouterLevels, ARestrictedUsersScriptNeedsAGroupThatChecksIt) {
  ScriptedLink& link = ReadyAt0();
  ClientMode mode(resp::Version::kResp2);
  const ScriptUser user = std::make_shared<const std::string>("app +get");
  mode.user = &user;
  auto submit = [&](std::string_view name) {
    router_->Submit(*redis::FindCommand(name), {name, "return 1", "0"}, mode, client_,
                    [this](const std::string& reply) { replies_.push_back(Flat(reply)); });
    Settle();
  };
  link.handler.OnApplyLevel(kUserLevel - 1);
  submit("eval");
  submit("eval_ro");
  EXPECT_THAT(TakeReplies(), ElementsAre(StartsWith("-ERR 'eval' is not available yet"),
                                         StartsWith("-ERR 'eval_ro' is not available yet")));
  link.handler.OnApplyLevel(kUserLevel);
  submit("eval");
  EXPECT_EQ(wire::DecodeBatch(link.writes.at(0))->ops.at(0).user, "app +get");
}

// The first command of a proxy: the level is not known before there is a session.
TEST_F(RouterLevels, ALaterWriteWaitsForTheSession) {
  router_->SetCatalog(TableOf(1, {{1, 0, 1023}}));
  Send(kNewWrite);
  Settle();
  links_.Of(1)->Opened(7);
  Settle();
  EXPECT_THAT(Commands(links_.Of(1)->writes.at(0)), ElementsAre("bitop a"));
}

TEST_F(RouterLevels, ALaterReadIsRefusedAndDoesNotRideTheLog) {
  ScriptedLink& link = ReadyAt0();
  Send("set a 1");
  Send(kNewRead);
  Send("get a");
  Settle();
  EXPECT_THAT(Commands(link.writes.at(0)), ElementsAre("set a"));
  EXPECT_THAT(link.reads, IsEmpty());
  link.Executed(0);
  Settle();
  ASSERT_EQ(link.reads.size(), 1u);
  EXPECT_THAT(Commands(link.reads[0].second), ElementsAre("get a"));
  link.ReadExecuted(0, {TextResult("$1\r\n1\r\n")});
  EXPECT_THAT(TakeReplies(),
              ElementsAre("set a 1: +OK",
                          "-ERR 'getbit' is not available yet: the upgrade of shard group 1 is not "
                          "finished",
                          "get a: $1 1"));
}

// A proxy whose clients only read has no session.
TEST_F(RouterLevels, ALaterReadWaitsForTheLevel) {
  router_->SetCatalog(TableOf(1, {{1, 0, 1023}}));
  Send("get a");
  Settle();
  ScriptedLink& link = *links_.Of(1);
  link.ReadExecuted(0, {TextResult("$-1\r\n")});
  EXPECT_THAT(link.opens, IsEmpty()) << "others do not need it";
  Send(kNewRead);
  Settle();
  EXPECT_EQ(link.opens.size(), 1u);
  EXPECT_EQ(link.reads.size(), 1u);
  link.handler.OnApplyLevel(1);
  Settle();
  ASSERT_EQ(link.reads.size(), 2u);
  EXPECT_THAT(Commands(link.reads[1].second), ElementsAre("getbit a"));
}

TEST_F(RouterLevels, AGroupThatTellsNoLevelHasNone) {
  router_->SetCatalog(TableOf(1, {{1, 0, 1023}}));
  Send(kNewRead);
  Settle();
  links_.Of(1)->Opened(7, /*apply_level=*/0);
  Settle();
  EXPECT_THAT(TakeReplies(), ElementsAre(StartsWith("-ERR 'getbit' is not available yet")));
}

// A full disk opens no session, and answers reads.
TEST_F(RouterLevels, ARefusedSessionTellsTheLevelToo) {
  router_->SetCatalog(TableOf(1, {{1, 0, 1023}}));
  Send(kNewRead);
  Settle();
  ScriptedLink& link = *links_.Of(1);
  link.handler.OnApplyLevel(1);
  link.handler.OnSessionRefused(link.opens.back(), wire::BatchCode::kDiskFull, {});
  Settle();
  EXPECT_EQ(link.reads.size(), 1u);
}

TEST_F(RouterLevels, TransactionsBelongToLevel1) {
  ScriptedLink& link = ReadyAt0();
  auto exec = [this](std::string_view name) {
    std::vector<QueuedCommand> commands(1);
    commands[0].command = redis::FindCommand(name);
    for (std::string_view arg : {name, std::string_view("a")}) commands[0].args.Add(arg);
    router_->SubmitTransaction(
        std::move(commands), {}, resp::Version::kResp2, client_,
        [this](const std::string& reply) { replies_.push_back(Flat(reply)); });
  };
  for (std::string_view name : {"incr", "get"}) {
    exec(name);
    Settle();
    EXPECT_THAT(TakeReplies(), ElementsAre("-ERR 'multi' is not available yet: the upgrade of "
                                           "shard group 1 is not finished"));
  }
  EXPECT_THAT(link.writes, IsEmpty());
  EXPECT_TRUE(router_->idle());
}

}  // namespace
}  // namespace kdb::routing
