// Rounds with a group that is abandoned. The rescue settles their loans, so proxies must leave
// them.
#include "pkg/rounds/locking_fixture_test.h"

namespace kdb::rounds {
namespace {

class RoundsRescueTest : public LockingTest {
 protected:
  RoundsRescueTest() { WarmUp(); }

  // The group keeps answering whatever it is sent.
  void Abandon(uint64_t gid) {
    catalog::Catalog catalog = Table()->catalog();
    catalog.set_version(2);
    catalog.add_abandoned(gid);
    catalog.mutable_groups(static_cast<int>(gid) - 1)->set_state(catalog::Group::ABANDONED);
    proxy_->router.SetCatalog(shard::SlotTable::Build(std::move(catalog)).value());
  }
  // Returns the reply, which must not wait for a timeout.
  std::string AwaitAtOnce(const std::string& reply) {
    loop_.RunFor(100 * kHop);
    return reply;
  }
  static std::string About(const std::string& code, const Party& party) {
    return code + " shard group " + std::to_string(party.gid);
  }
  void RunUntil(const std::function<bool()>& reached) {
    ASSERT_TRUE(loop_.RunUntil(reached, std::chrono::seconds(1)));
  }
};
INSTANTIATE_TEST_SUITE_P(Locks, RoundsRescueTest, ::testing::ValuesIn(kLockingCases), NameOfCase);

TEST_P(RoundsRescueTest, AnOpThatWaitsForTheGroupFailsAndHoldsNoSlot) {
  group(second_).down = true;
  const std::string& reply = Increment({first_.key, second_.key, third_.key});
  RunUntil([this] { return !group(first_).Book().loans.empty(); });
  loop_.RunFor(5 * kHop);
  Abandon(second_.gid);
  EXPECT_THAT(AwaitAtOnce(reply), ::testing::StartsWith(About("-CLUSTERDOWN", second_)));
  EXPECT_EQ(Await(Increment({first_.key, third_.key})), "*2 :1 :1");
  ExpectNothingOpen();
}

TEST_P(RoundsRescueTest, ALoanToALostHomeThatMayHaveCommittedIsNotAborted) {
  group(second_).answers = [](std::string_view /*batch*/) { return false; };
  const std::string& reply = Increment({first_.key, second_.key});
  RunUntil([this] { return !group(second_).Book().decisions.empty(); });
  const uint64_t entries = group(second_).entries;
  Abandon(second_.gid);
  EXPECT_THAT(AwaitAtOnce(reply), ::testing::StartsWith(About("-UNKNOWN", second_) + " was lost"));
  loop_.RunFor(std::chrono::seconds(20));
  EXPECT_EQ(group(first_).Book().loans.size(), 1);
  EXPECT_EQ(group(second_).entries, entries);
}

TEST_P(RoundsRescueTest, ADecisionStaysAlthoughTheLostLenderHasConfirmedItsReturn) {
  const std::string& reply = Increment({first_.key, second_.key, third_.key});
  RunUntil([this] { return !group(third_).Book().decisions.empty(); });
  group(second_).answers = [](std::string_view /*batch*/) { return false; };
  RunUntil([this] { return group(first_).Book().loans.empty(); });
  loop_.RunFor(5 * kHop);
  Abandon(first_.gid);
  group(second_).answers = [](std::string_view /*batch*/) { return true; };
  EXPECT_THAT(Await(reply), ::testing::AllOf(::testing::StartsWith(About("-UNKNOWN", first_)),
                                             ::testing::HasSubstr("in part")));
  loop_.RunFor(std::chrono::seconds(20));
  EXPECT_EQ(group(third_).Book().decisions.size(), 1);
}

TEST_P(RoundsRescueTest, RecordsOfALostLenderAreNotUsedAnyMore) {
  const std::string& reply = Increment({first_.key, second_.key, third_.key});
  RunUntil([this] {
    return !group(first_).Book().loans.empty() && !group(second_).Book().loans.empty();
  });
  Abandon(first_.gid);
  EXPECT_THAT(AwaitAtOnce(reply), ::testing::StartsWith(About("-CLUSTERDOWN", first_)));
  EXPECT_EQ(Call({"MGET", second_.key, third_.key}), "*2 $-1 $-1");
}

TEST_P(RoundsRescueTest, AScriptThatStraysRunsAtTheHighestLiveGroup) {
  Abandon(3);
  const std::string script = "return redis.call('incr', ARGV[1])";
  EXPECT_EQ(Call({"EVAL", script, "1", a_, b_}), ":1");
  EXPECT_THAT(AwaitAtOnce(Send({"EVAL", script, "1", a_, c_})),
              ::testing::StartsWith("-CLUSTERDOWN shard group 3"));
  ExpectNothingOpen();
}

}  // namespace
}  // namespace kdb::rounds
