#include "pkg/proxy/session/execution.h"

#include <gtest/gtest.h>

#include "pkg/proxy/session/transaction.h"

namespace kdb::proxy {
namespace {

class ExecutionTest : public ::testing::Test {
 protected:
  using Progress = Execution::Progress;
  using Reply = std::optional<std::string>;

  // Refuses DEL. Returns the number of commands for the shard group.
  size_t Sort(const std::vector<resp::Args>& commands) {
    Transaction transaction;
    transaction.Run(*redis::FindCommand("multi"));
    for (const resp::Args& args : commands) {
      transaction.Queue(*redis::FindCommand(args[0]), args, /*selected=*/0);
    }
    auto check = [](const routing::QueuedCommand& queued) -> std::string {
      return queued.command->name == "del" ? "NOPERM" : "";
    };
    return execution_.Sort(transaction.TakeCommands(), check).size();
  }

  Execution execution_{1};
};

TEST_F(ExecutionTest, RepliesKeepTheOrderOfTheirCommands) {
  EXPECT_EQ(Sort({{"incr", "a"}, {"ping"}, {"del", "a"}, {"incr", "a"}}), 2u);
  execution_.Distribute("*2\r\n:1\r\n:2\r\n");
  EXPECT_EQ(execution_.RunLocals(100, [](const auto&) { return Reply("+PONG\r\n"); }),
            Progress::kDone);
  EXPECT_EQ(execution_.Join(), "*4\r\n:1\r\n+PONG\r\n-NOPERM\r\n:2\r\n");
}

TEST_F(ExecutionTest, AReplyMayComeLaterOrDuringItsCall) {
  Sort({{"ping"}, {"ping"}});
  execution_.Distribute("*0\r\n");
  EXPECT_EQ(execution_.RunLocals(100, [](const auto&) { return Reply(); }), Progress::kWaiting);
  EXPECT_TRUE(execution_.AddLocalReply(":1\r\n"));
  auto at_once = [this](const auto&) {
    EXPECT_FALSE(execution_.AddLocalReply(":2\r\n"));
    return Reply();
  };
  EXPECT_EQ(execution_.RunLocals(100, at_once), Progress::kDone);
  EXPECT_EQ(execution_.Join(), "*2\r\n:1\r\n:2\r\n");
}

TEST_F(ExecutionTest, StopsWhenTheRepliesAreTooLarge) {
  Sort({{"ping"}, {"ping"}});
  execution_.Distribute("*0\r\n");
  EXPECT_EQ(execution_.RunLocals(10, [](const auto&) { return Reply("+PONG\r\n"); }),
            Progress::kTooLarge);
  EXPECT_TRUE(execution_.has_locals());
}

}  // namespace
}  // namespace kdb::proxy
