// Rounds with a group below the floor, and with groups whose upgrade is not finalized.
#include "pkg/rounds/cluster_fixture_test.h"
#include "pkg/shard/feature_versions.h"

namespace kdb::rounds {
namespace {

using ::testing::StartsWith;

constexpr uint32_t kBelowFloor = shard::kFloor.groups - 1;

// Group 3 is below the floor, and the others are at it.
class RoundLevelsTest : public RoundsTest {
 protected:
  RoundLevelsTest() : RoundsTest(kBelowFloor) {
    Raise(1, shard::kFloor.groups);
    Raise(2, shard::kFloor.groups);
  }
  void Raise(uint64_t gid, uint32_t level) {
    group(gid).Apply(kv::EntryKind::kRaiseLevel, kv::EncodeRaiseLevel(level));
  }
};

TEST_F(RoundLevelsTest, OpsThatNeedAGroupBelowTheFloorLockNothingAndNameTheStep) {
  const uint64_t entries = group(3).entries;
  const std::string* waiting[] = {
      &Send({"MSET", a_, "1", c_, "1"}), &Send({"MGET", a_, c_}),
      &Send({"EVAL", "return redis.call('incr', ARGV[1])", "1", KeyAt(1, 1), c_})};
  EXPECT_EQ(Call({"MSETNX", a_, "2", b_, "2"}), ":1");
  EXPECT_LT(loop_.Now(), std::chrono::seconds(1));
  const std::string step(shard::CheckFloor(3, kBelowFloor).message());
  for (const std::string* reply : waiting) {
    EXPECT_EQ(Await(*reply), "-TIMEOUT " + step + "; nothing was executed");
  }
  EXPECT_EQ(group(3).entries, entries);
  EXPECT_EQ(Call({"GET", a_}), "$1 2");
}

TEST_F(RoundLevelsTest, AWaitingRoundStartsWhenTheGroupReachesTheFloor) {
  const std::string& reply = Send({"MSETNX", a_, "1", c_, "1"});
  loop_.RunFor(std::chrono::seconds(2));
  EXPECT_EQ(reply, "");
  Raise(3, shard::kFloor.groups);
  loop_.RunFor(200 * kHop);
  EXPECT_EQ(reply, ":1");
  ExpectNothingOpen();
}

TEST_F(RoundLevelsTest, ALaterCommandNeedsAllItsGroupsFinalized) {
  redis::Command later = *redis::FindCommand("msetnx");
  later.level = shard::kFinalized.groups;
  auto call = [&] {
    std::string& reply = replies_.emplace_back();
    proxy_->router.Submit(later, {later.name, a_, "1", b_, "1"}, resp::Version::kResp2,
                          clients_.emplace_back(),
                          [&reply](const std::string& bytes) { reply = bytes; });
    return Await(reply);
  };
  Raise(1, shard::kFinalized.groups);
  const std::string refusal = "-ERR 'msetnx' is not available yet: the upgrade of shard group 2";
  EXPECT_THAT(call(), StartsWith(refusal));
  Raise(2, shard::kFinalized.groups);
  loop_.RunFor(10 * kHop);  // the refusal has made the router ask again
  EXPECT_EQ(call(), ":1\r\n");
  ExpectNothingOpen();
}

}  // namespace
}  // namespace kdb::rounds
