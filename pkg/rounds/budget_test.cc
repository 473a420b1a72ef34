// All runs of an op share one limit of steps.
#include "pkg/rounds/cluster_fixture_test.h"

namespace kdb::rounds {
namespace {

constexpr int64_t kStepsOfAnOp = 3'000'000;

class RunBudgetTest : public RoundsTest {
 protected:
  RunBudgetTest() : RoundsTest(kv::kApplyLevel, {.scripts = {.steps = kStepsOfAnOp}}) {
    for (int i = 0; i < 20; ++i) Call({"SET", KeyAt(1, i), KeyAt(1, i + 1)});
    WarmUp();
  }

  // Takes `steps`, and then follows a chain of keys in group 1. Each link costs one more run.
  Words Chase(int64_t steps, int links) const {
    const std::string script =
        "redis.call('incr', KEYS[1]) for i = 1, 4 * ARGV[2] do end local key = ARGV[1] "
        "for i = 1, 0 + ARGV[3] do key = redis.call('get', key) or ARGV[1] end return 1";
    return {"EVAL", script, "2", c_, b_, a_, std::to_string(steps), std::to_string(links)};
  }
};

TEST_F(RunBudgetTest, RunsThatFitTogetherCommit) {
  EXPECT_EQ(Call(Chase(kStepsOfAnOp / 10, 5)), ":1");
  EXPECT_EQ(proxy_->rounds.misses.Value(), 5);
  ExpectNothingOpen();
}

TEST_F(RunBudgetTest, RunsThatDoNotFitTogetherFail) {
  EXPECT_THAT(Call(Chase(kStepsOfAnOp / 10, 15)),
              ::testing::HasSubstr("exceeded its instruction budget"));
  EXPECT_EQ(proxy_->rounds.misses.Value(), 9);
  EXPECT_EQ(Call({"EXISTS", c_}), ":0");
  ExpectNothingOpen();
}

TEST_F(RunBudgetTest, AnEndlessLoopOverNewKeysRunsOnce) {
  const std::string script = "for i = 1, 1e99 do redis.call('exists', 'job:' .. i) end";
  EXPECT_THAT(Call({"EVAL", script, "0"}), ::testing::HasSubstr("million steps"));
  EXPECT_EQ(proxy_->rounds.misses.Value(), 1);
  ExpectNothingOpen();
}

TEST_F(RunBudgetTest, AnOpWithoutMissesKeepsItsOwnError) {
  EXPECT_THAT(Call({"EVAL", "while true do end", "2", a_, b_}),
              ::testing::StartsWith("-ERR the script was stopped: it needs more than 3000000"));
}

TEST_F(RunBudgetTest, ASlowOpNeitherPaysNorRepeatsForTheMissesOfAnother) {
  const std::string& chase = Send(Chase(0, 15));
  const std::string& slow = Send(Chase(kStepsOfAnOp * 2 / 3, 0));
  EXPECT_EQ(Await(chase), ":1");
  EXPECT_EQ(Await(slow), ":1");
  EXPECT_EQ(proxy_->rounds.committed.Value(), 3) << "the warm-up, and one round for each";
  ExpectNothingOpen();
}

}  // namespace
}  // namespace kdb::rounds
