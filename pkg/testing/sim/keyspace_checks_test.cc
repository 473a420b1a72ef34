#include "pkg/testing/sim/keyspace_checks.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "pkg/testing/sim/client.h"

namespace kdb::sim {
namespace {

class KeyspaceChecksTest : public ::testing::Test {
 protected:
  using Results = std::vector<std::optional<std::string>>;

  // It returns one time unit after `at`.
  static Call Answered(std::vector<std::string> args, int64_t at, Results results = {}) {
    return {.client = "c",
            .args = std::move(args),
            .call = at,
            .ret = at + 1,
            .outcome = Outcome::kDone,
            .results = std::move(results)};
  }
  static Call Size(int64_t at, size_t keys) {
    return Answered({"dbsize", "*"}, at, {std::to_string(keys)});
  }
  static Call Read(int64_t at, const std::string& value) {
    return Answered({"wide-mget", "w*"}, at, Results(kWideKeys, value));
  }
  // The first problem; empty: there is none.
  static std::string Verdict(const std::vector<Call>& calls) {
    World world(Scenario(), false);
    CheckKeyspaceCalls(calls, world);
    return world.problems.empty() ? "" : world.problems[0];
  }

  const Call write_ = Answered({"wide-mset", "w*", "[a]"}, 10);
  const Call flush_ = Answered({"flushall", "*"}, 20);
};

TEST_F(KeyspaceChecksTest, ACountCoversEachKeyOnce) {
  EXPECT_EQ(Verdict({write_, Size(10, 5), Size(12, kWideKeys + 5)}), "");
  EXPECT_THAT(Verdict({write_, Size(12, kWideKeys - 1)}), ::testing::StartsWith("DBSIZE finds"));
  EXPECT_THAT(Verdict({write_, Size(12, 2 * kWideKeys)}), ::testing::StartsWith("DBSIZE finds"));
  EXPECT_THAT(Verdict({Answered({"keys", "w*"}, 0, {"w1", "w1"})}),
              ::testing::StartsWith("KEYS shows a key twice"));
}

TEST_F(KeyspaceChecksTest, AFlushLeavesNoKeyUnlessItsOutcomeIsOpen) {
  const Call scan = Answered({"scan", "w*"}, 30, {"w1"});
  EXPECT_THAT(Verdict({write_, flush_, scan}), ::testing::StartsWith("SCAN finds 1 keys"));
  EXPECT_EQ(Verdict({write_, {.client = "d", .args = flush_.args, .call = 20}, scan}), "");
}

TEST_F(KeyspaceChecksTest, OverwrittenValuesAreSeenOnlyDuringTheWrite) {
  const std::string early = "[a]" + std::string(kOverwritten);
  EXPECT_EQ(Verdict({write_, Read(10, early), Read(12, "[a]")}), "");
  EXPECT_THAT(Verdict({write_, Read(12, early)}), ::testing::HasSubstr("the old value"));
  EXPECT_THAT(Verdict({write_, Answered({"wide-mset", "w*", "[b]"}, 20), Read(30, "[a]")}),
              ::testing::HasSubstr("the old value"));
}

}  // namespace
}  // namespace kdb::sim
