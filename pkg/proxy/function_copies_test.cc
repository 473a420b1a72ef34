#include "pkg/proxy/function_copies.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <optional>

#include "pkg/routing/router_fixture_test.h"

namespace kdb::proxy {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;
using ::testing::StartsWith;

// Group 1 owns slot 0, and group 2 all others.
class FunctionCopiesTest : public routing::RouterFixture {
 protected:
  void SetUp() override {
    RouterFixture::SetUp();
    const auto table = routing::TableOf(1, {{1, 0, 0}, {2, 1, 1023}});
    router_->SetCatalog(table);
    keeper_.emplace(*router_);
    keeper_->SetCatalog(*table);
    Send("flushall", warm_);
    Settle();
    for (const uint64_t gid : {1, 2}) {
      links_.Of(gid)->Opened(7 + gid);
      Settle();
      AnswerWrites(gid);
    }
  }

  // Each returns the commands that the group has got since the last call.
  Replies AnswerWrites(uint64_t gid, std::string_view reply = "+OK\r\n") {
    routing::ScriptedLink& link = *links_.Of(gid);
    if (link.writes.empty()) return {};
    Replies commands = routing::Commands(link.writes.front());
    link.Executed(0, {routing::TextResult(reply)});
    link.writes.erase(link.writes.begin());
    Settle();
    return commands;
  }
  Replies AnswerReads(uint64_t gid, std::string_view reply) {
    routing::ScriptedLink& link = *links_.Of(gid);
    if (link.reads.empty()) return {};
    Replies commands = routing::Commands(link.reads.front().second);
    link.ReadExecuted(0, {routing::TextResult(reply)});
    link.reads.erase(link.reads.begin());
    Settle();
    return commands;
  }

  // From database 5, whose slot is in group 2.
  void Load(std::string_view reply_of_group) {
    SubmitFunctionChange(*router_, *redis::FindByFullName("function|load"),
                         {"function", "load", "code"}, {resp::Version::kResp2, 5}, client_,
                         [this](std::string reply) { reply_ = std::move(reply); });
    Settle();
    ASSERT_THAT(AnswerWrites(1, reply_of_group), ElementsAre("function load"));
  }
  void Look() {
    RunFor(FunctionKeeper::kPause);
    keeper_->Turn(clock_.Monotonic());
    Settle();
  }

  std::optional<FunctionKeeper> keeper_;
  std::string reply_;
};

TEST_F(FunctionCopiesTest, TheReplyWaitsUntilEveryGroupHasTheChange) {
  for (const char* reply : {"$1\r\na\r\n", "-ERR Library 'a' already exists\r\n"}) {
    reply_.clear();
    Load(reply);
    EXPECT_THAT(AnswerReads(1, "$3\r\nset\r\n"), ElementsAre("kdb.functions"));
    EXPECT_THAT(AnswerWrites(1), ElementsAre("kdb.setfunctions set"));
    EXPECT_EQ(reply_, "");
    EXPECT_THAT(AnswerWrites(2), ElementsAre("kdb.setfunctions set"));
    EXPECT_EQ(reply_, reply);
  }
}

TEST_F(FunctionCopiesTest, ARefusedLibraryIsNotCopied) {
  Load("-ERR No functions registered\r\n");
  EXPECT_EQ(reply_, "-ERR No functions registered\r\n");
  EXPECT_TRUE(router_->idle());
}

TEST_F(FunctionCopiesTest, AChangeThatAGroupLacksIsUnknown) {
  Load("$1\r\na\r\n");
  AnswerReads(1, "$3\r\nset\r\n");
  AnswerWrites(1);
  AnswerWrites(2, "-OOM no space\r\n");
  EXPECT_THAT(reply_, StartsWith("-UNKNOWN the libraries were changed"));
}

TEST_F(FunctionCopiesTest, ATransactionCannotChangeTheLibrariesOfOneGroup) {
  std::vector<routing::QueuedCommand> commands(1);
  commands[0].command = redis::FindByFullName("function|flush");
  for (const char* arg : {"function", "flush"}) commands[0].args.Add(arg);
  router_->SubmitTransaction(std::move(commands), {}, resp::Version::kResp2, client_,
                             [this](std::string reply) { reply_ = std::move(reply); });
  Settle();
  EXPECT_THAT(reply_, StartsWith("-CROSSSLOT"));
}

TEST_F(FunctionCopiesTest, TheKeeperCopiesTheNewestSetUntilAllGroupsHaveIt) {
  for (const char* outcome : {"-OOM no space\r\n", "+OK\r\n"}) {
    Look();
    EXPECT_THAT(AnswerReads(1, "$1\r\n1\r\n"), ElementsAre("kdb.functionstamp"));
    AnswerReads(2, "$1\r\n2\r\n");
    EXPECT_THAT(AnswerReads(2, "$3\r\nset\r\n"), ElementsAre("kdb.functions"));
    EXPECT_THAT(AnswerWrites(1, outcome), ElementsAre("kdb.setfunctions set"));
    EXPECT_THAT(AnswerWrites(2), IsEmpty());
  }
  Look();
  AnswerReads(1, "$1\r\n2\r\n");
  AnswerReads(2, "$1\r\n2\r\n");
  EXPECT_TRUE(router_->idle());
}

TEST_F(FunctionCopiesTest, AGroupThatARescueFillsGetsNewerLibrariesWithoutAPause) {
  const auto table =
      routing::WithAbandoned(2, 3, routing::TableOf(2, {{1, 0, 0}, {2, 1, 1}, {3, 2, 1023, 9}}));
  router_->SetCatalog(table);
  keeper_->SetCatalog(*table);
  keeper_->Turn(clock_.Monotonic());
  Settle();
  AnswerReads(1, "$1\r\n2\r\n");
  AnswerReads(3, "$1\r\n1\r\n");
  AnswerReads(1, "$3\r\nset\r\n");
  links_.Of(3)->Opened(10);
  Settle();
  EXPECT_THAT(AnswerWrites(3), ElementsAre("kdb.setfunctions set"));
}

TEST_F(FunctionCopiesTest, TheKeeperAsksASilentGroupAgainUntilItIsStopped) {
  for (int round = 0; round < 2; ++round) {
    Look();
    AnswerReads(1, "$1\r\n1\r\n");
    EXPECT_THAT(AnswerReads(2, "-ERR not now\r\n"), ElementsAre("kdb.functionstamp"));
    EXPECT_TRUE(router_->idle());
  }
  keeper_->Stop();
  Look();
  EXPECT_TRUE(router_->idle());
}

}  // namespace
}  // namespace kdb::proxy
