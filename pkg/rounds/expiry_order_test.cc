// Rounds on keys that expire while their groups' clocks differ.
#include <gtest/gtest.h>

#include "pkg/rounds/cluster_fixture_test.h"
#include "pkg/rounds/draft.h"

namespace kdb::rounds {
namespace {

class ExpiryOrderTest : public RoundsTest {
 protected:
  ExpiryOrderTest() { WarmUp(); }

  // Returns when two keys with the same expiry time have just expired in the group that is ahead.
  void ExpireOneOfTwo(int64_t ahead_ms) {
    const std::string at = std::to_string(clock_.WallMillis() + 1000);
    for (const std::string& key : {a_, c_}) Call({"SET", key, "v", "PXAT", at});
    group(3).ahead_ms = ahead_ms;
    loop_.RunFor(std::chrono::milliseconds(std::stoll(at) - clock_.WallMillis() - ahead_ms));
  }
};

TEST_F(ExpiryOrderTest, ATransactionWaitsUntilEqualTimesHaveComeInAllGroups) {
  ExpireOneOfTwo(30);
  EXPECT_EQ(Await(SendTransaction({{"EXISTS", a_}, {"EXISTS", c_}})), "*2 :0 :0");
  ExpectNothingOpen();
}

TEST_F(ExpiryOrderTest, AfterItsRetriesEachKeyExpiresByItsOwnGroup) {
  ExpireOneOfTwo(800);
  EXPECT_EQ(Await(SendTransaction({{"EXISTS", a_}, {"EXISTS", c_}})), "*2 :1 :0");
  ExpectNothingOpen();
}

TEST_F(ExpiryOrderTest, AnOpThatHasGivenUpSharesNoRoundWithOneThatWaits) {
  routing::ShardOp op;
  op.command = redis::FindCommand("multi");
  Member tired(op);
  tired.disagreements = Member::kRefusalsForExpiry;
  Draft draft(Locking::kSlots);
  draft.Add(tired, Locking::kSlots, {1, 2});
  EXPECT_TRUE(draft.HasRoomFor(tired, Locking::kSlots));
  EXPECT_FALSE(draft.HasRoomFor(Member(op), Locking::kSlots));
}

}  // namespace
}  // namespace kdb::rounds
