// Rounds whose groups or clients go away. No leader settles here; pkg/server/loans tests that.
#include "pkg/rounds/locking_fixture_test.h"

namespace kdb::rounds {
namespace {

using std::chrono::seconds;

class FaultTest : public LockingTest {};
INSTANTIATE_TEST_SUITE_P(Locks, FaultTest, ::testing::ValuesIn(kLockingCases), NameOfCase);

TEST_P(FaultTest, EachCaseHasItsKindOfLockAndItsHome) {
  WarmUp();
  Increment({first_.key, second_.key, third_.key});
  ASSERT_TRUE(
      loop_.RunUntil([this] { return !group(third_).Book().decisions.empty(); }, seconds(1)));
  for (const Party* lender : {&first_, &second_}) {
    const kv::LoanBook book = group(*lender).Book();
    EXPECT_EQ(book.locked.contains(shard::KeyIdOf(lender->key)), GetParam().locks_keys);
    EXPECT_NE(book.lent[shard::SlotOf(lender->key)], GetParam().locks_keys);
  }
}

TEST_P(FaultTest, ARunWithoutAnAnswerIsNeitherAbortedNorRepeated) {
  WarmUp();
  group(second_).answers = [](std::string_view /*batch*/) { return false; };
  EXPECT_THAT(Await(Increment({first_.key, second_.key})), ::testing::StartsWith("-UNKNOWN"));
  loop_.RunFor(seconds(1));
  EXPECT_EQ(group(first_).Book().loans.size(), 1);
  EXPECT_EQ(group(second_).Book().decisions.size(), 1);
  group(second_).answers = [](std::string_view /*batch*/) { return true; };
  EXPECT_EQ(Call({"GET", second_.key}), "$1 1");
  EXPECT_THAT(Call({"GET", first_.key}), ::testing::HasSubstr("is locked"));
}

TEST_P(FaultTest, ADemotedLenderOrHomeFailsTheOpsAtOnce) {
  WarmUp();
  uint64_t index = 0;
  for (const uint64_t gid : {first_.gid, second_.gid}) {
    group(gid).Apply(kv::EntryKind::kSetRole, kv::EncodeRole({++index, kv::Role::Phase::kClosed}));
    const std::string& first = Increment({first_.key, second_.key});
    const std::string& second = Increment({first_.key, second_.key});
    EXPECT_THAT(Await(first), ::testing::StartsWith("-READONLY"));
    EXPECT_THAT(Await(second), ::testing::StartsWith("-READONLY"));
    EXPECT_THAT(Call({"MGET", first_.key, second_.key}), ::testing::StartsWith("-READONLY"));
    ExpectNothingOpen();
    group(gid).Apply(kv::EntryKind::kSetRole, kv::EncodeRole({++index, kv::Role::Phase::kOpen}));
  }
  EXPECT_LT(loop_.Now(), seconds(1));
  EXPECT_EQ(Await(Increment({first_.key, second_.key})), "*2 :1 :1");
}

// The home loses its answer to the run, and the lender that to the return.
TEST_P(FaultTest, ALostAnswerIsAskedForAgain) {
  WarmUp();
  Call({"SET", first_.key, "41"});
  int lost = 0;
  group(second_).answers = [&](std::string_view /*batch*/) {
    const bool loses = lost == 0 && !group(second_).Book().decisions.empty();
    lost += loses ? 1 : 0;
    return !loses;
  };
  group(first_).answers = [&](std::string_view /*batch*/) {
    const bool loses = lost == 1 && group(first_).Book().loans.empty();
    lost += loses ? 1 : 0;
    return !loses;
  };
  EXPECT_EQ(Await(Increment({first_.key, second_.key})), "*2 :42 :1");
  EXPECT_EQ(lost, 2);
  EXPECT_EQ(Call({"MGET", first_.key, second_.key}), "*2 $2 42 $1 1");
  ExpectNothingOpen();
}

TEST_P(FaultTest, ADecisionStaysWhileALenderIsDown) {
  WarmUp();
  group(second_).answers = [this](std::string_view /*batch*/) { return group(first_).down = true; };
  EXPECT_THAT(Await(Increment({first_.key, second_.key})), ::testing::StartsWith("-UNKNOWN"));
  loop_.RunFor(seconds(20));
  EXPECT_EQ(group(second_).Book().decisions.size(), 1);
}

TEST_P(FaultTest, ALateRunIsTriedAgain) {
  WarmUp();
  group(first_).answers = [this, first = true](std::string_view /*batch*/) mutable {
    if (std::exchange(first, false)) group(first_).ahead_ms = group(second_).ahead_ms = 1500;
    return true;
  };
  EXPECT_EQ(Await(Increment({first_.key, second_.key})), "*2 :1 :1");
  EXPECT_EQ(proxy_->rounds.restarted.Value(), 1);
  ExpectNothingOpen();
}

TEST_P(FaultTest, AGroupThatIsDownHoldsUpOnlyItsOwnOps) {
  group(third_).down = true;
  const std::string& stuck = Increment({first_.key, third_.key});
  EXPECT_EQ(Await(Increment({first_.key, second_.key})), "*2 :1 :1");
  EXPECT_EQ(Call({"INCR", first_.key}), ":2");
  EXPECT_LT(loop_.Now(), seconds(1));
  EXPECT_THAT(Await(stuck), ::testing::StartsWith("-TIMEOUT"));
  group(third_).down = false;
  loop_.RunFor(seconds(11));
  EXPECT_EQ(Call({"MGET", first_.key, third_.key}), "*2 $1 2 $-1");
  ExpectNothingOpen();
}

TEST_P(FaultTest, ALenderThatFallsSilentFreesTheOthers) {
  WarmUp();
  group(second_).down = true;
  const std::string& reply = Increment({first_.key, second_.key, third_.key});
  loop_.RunFor(seconds(4));
  EXPECT_TRUE(group(first_).Book().loans.empty());
  group(second_).down = false;
  EXPECT_EQ(Await(reply), "*3 :1 :1 :1");
  ExpectNothingOpen();
}

TEST_P(FaultTest, AStuckLockHoldsUpOnlyItsOwnOps) {
  WarmUp();
  Proxy dead(*this, 2);
  group(second_).answers = [](std::string_view /*batch*/) { return false; };
  Increment({second_.key, third_.key}, clients_.emplace_back(), &dead);
  loop_.RunUntil([this] { return !group(second_).Book().loans.empty(); }, seconds(1));
  group(second_).answers = [](std::string_view /*batch*/) { return true; };
  const std::string& stuck = Increment({first_.key, second_.key});
  const std::string& beside = Increment({first_.other_key, second_.other_key});
  const auto began = loop_.Now();
  EXPECT_EQ(Await(beside), "*2 :1 :1");
  EXPECT_EQ(Call({"INCR", first_.key}), ":1");
  EXPECT_LT(loop_.Now() - began, 400 * kHop);
  EXPECT_EQ(stuck, "");
}

TEST_P(FaultTest, TheWriteOfAClientThatLeavesIsExecuted) {
  WarmUp();
  routing::ClientHandle client;
  const std::string& write = Increment({first_.key, second_.key}, client);
  const std::string& read = Send({"SINTER", first_.other_key, third_.key}, client);
  loop_.RunFor(kHop / 2);
  proxy_->router.Forget(client);
  ExpectNothingOpen();
  EXPECT_EQ(write + read, "");
  EXPECT_EQ(Call({"MGET", first_.key, second_.key}), "*2 $1 1 $1 1");
}

}  // namespace
}  // namespace kdb::rounds
