// Rounds with a group that is abandoned. The rescue settles their loans, so proxies must leave
// them.
#include "pkg/rounds/cluster_fixture_test.h"

namespace kdb::rounds {
namespace {

class RoundsRescueTest : public RoundsTest {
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
  void RunUntil(const std::function<bool()>& reached) {
    ASSERT_TRUE(loop_.RunUntil(reached, std::chrono::seconds(1)));
  }
};

TEST_F(RoundsRescueTest, AnOpThatWaitsForTheGroupFailsAndHoldsNoSlot) {
  group(2).down = true;
  const std::string& reply = SendTransaction({{"INCR", a_}, {"INCR", b_}, {"INCR", c_}});
  RunUntil([this] { return !group(1).Book().loans.empty(); });
  loop_.RunFor(5 * kHop);
  Abandon(2);
  EXPECT_THAT(AwaitAtOnce(reply), ::testing::StartsWith("-CLUSTERDOWN shard group 2"));
  EXPECT_EQ(Await(SendTransaction({{"INCR", a_}, {"INCR", c_}})), "*2 :1 :1");
  ExpectNothingOpen();
}

TEST_F(RoundsRescueTest, ALoanToALostHomeThatMayHaveCommittedIsNotAborted) {
  group(2).answers = [](std::string_view /*batch*/) { return false; };
  const std::string& reply = SendTransaction({{"INCR", a_}, {"INCR", b_}});
  RunUntil([this] { return !group(2).Book().decisions.empty(); });
  const uint64_t entries = group(2).entries;
  Abandon(2);
  EXPECT_THAT(AwaitAtOnce(reply), ::testing::StartsWith("-UNKNOWN shard group 2 was lost"));
  loop_.RunFor(std::chrono::seconds(20));
  EXPECT_EQ(group(1).Book().loans.size(), 1);
  EXPECT_EQ(group(2).entries, entries);
}

TEST_F(RoundsRescueTest, ADecisionStaysAlthoughTheLostLenderHasConfirmedItsReturn) {
  const std::string& reply = SendTransaction({{"INCR", a_}, {"INCR", b_}, {"INCR", c_}});
  RunUntil([this] { return !group(3).Book().decisions.empty(); });
  group(2).answers = [](std::string_view /*batch*/) { return false; };
  RunUntil([this] { return group(1).Book().loans.empty(); });
  loop_.RunFor(5 * kHop);
  Abandon(1);
  group(2).answers = [](std::string_view /*batch*/) { return true; };
  EXPECT_THAT(Await(reply), ::testing::AllOf(::testing::StartsWith("-UNKNOWN shard group 1"),
                                             ::testing::HasSubstr("in part")));
  loop_.RunFor(std::chrono::seconds(20));
  EXPECT_EQ(group(3).Book().decisions.size(), 1);
}

TEST_F(RoundsRescueTest, RecordsOfALostLenderAreNotUsedAnyMore) {
  const std::string& reply = SendTransaction({{"INCR", a_}, {"INCR", b_}, {"INCR", c_}});
  RunUntil([this] { return !group(2).Book().loans.empty(); });
  Abandon(1);
  EXPECT_THAT(AwaitAtOnce(reply), ::testing::StartsWith("-CLUSTERDOWN shard group 1"));
  EXPECT_EQ(Call({"MGET", b_, c_}), "*2 $-1 $-1");
}

TEST_F(RoundsRescueTest, AScriptThatStraysRunsAtTheHighestLiveGroup) {
  Abandon(3);
  const std::string script = "return redis.call('incr', ARGV[1])";
  EXPECT_EQ(Call({"EVAL", script, "1", a_, b_}), ":1");
  EXPECT_THAT(AwaitAtOnce(Send({"EVAL", script, "1", a_, c_})),
              ::testing::StartsWith("-CLUSTERDOWN shard group 3"));
  ExpectNothingOpen();
}

}  // namespace
}  // namespace kdb::rounds
