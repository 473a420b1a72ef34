// What an expiry step deletes depends on its entry and the state alone.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include "pkg/kv/replica_fixture_test.h"

namespace kdb::kv {
namespace {

constexpr size_t kStepOpMemory = 20'000;

class ExpiryStepTest : public ReplicaTest {
 protected:
  ExpiryStepTest() : ReplicaTest({.local = {.op_memory = kStepOpMemory}}) {}

  // Hashes h0 and on get a field that expires in a second, and one that stays.
  void AddHashes(uint32_t level, int count) {
    log_.RaiseLevel(level);
    for (int i = 0; i < count; ++i) {
      Run(fmt::format("HSET h{} goes 1 stays 2", i));
      Run(fmt::format("HEXPIRE h{} 1 FIELDS 1 goes", i));
    }
  }
  // Lets more than op-memory of keys expire without a batch.
  void ExpireManyKeys() {
    for (int i = 0; i < 100; ++i) Run(fmt::format("SET k{} v PX 1", i));
    log_.now_ms += 10;
    Step({});
    log_.now_ms += 1000;
  }
  std::string Step(const ExpireKeys& step) {
    log_.Add(EntryKind::kExpireKeys, EncodeExpireKeys(step));
    return Apply();
  }
  // Returns how many hashes the step has changed.
  uint64_t Changed(const ExpireKeys& step) {
    const uint64_t before = replica_.state().stats().rev;
    Step(step);
    return replica_.state().stats().rev - before;
  }
};

TEST_F(ExpiryStepTest, EarlierStepsDoNotCount) {
  AddHashes(kDigestLevel, 3);
  ExpireManyKeys();
  EXPECT_EQ(Changed({.budget_bytes = kStepOpMemory}), 3);
}

TEST_F(ExpiryStepTest, ItStopsAtItsBudgetButAlwaysDeletesOneField) {
  AddHashes(kDigestLevel, 3);
  log_.now_ms += 1000;
  EXPECT_EQ(Changed({.budget_bytes = 1}), 1);
  EXPECT_NE(Step({.budget_bytes = 1}), "") << "it tells the leader to go on";
  EXPECT_EQ(Changed({.budget_bytes = 1}), 1);
  EXPECT_EQ(Step({.budget_bytes = 1}), "");
}

TEST_F(ExpiryStepTest, TheNextStepGoesOnAfterTheSlotThatUsedTheBudget) {
  AddHashes(kDigestLevel, 1);
  log_.now_ms += 1000;
  EXPECT_EQ(DecodeExpireKeys(Step({.budget_bytes = 1}))->from, shard::SlotOf("h0") + 1);
}

TEST_F(ExpiryStepTest, ItDeletesAFieldThatIsLargerThanOpMemory) {
  log_.RaiseLevel();
  Run("HSET h stays 1 goes " + std::string(5 * kStepOpMemory, 'v'));
  Run("HEXPIRE h 1 FIELDS 1 goes");
  log_.now_ms += 1000;
  EXPECT_EQ(Changed({.budget_bytes = kStepOpMemory}), 1);
  EXPECT_EQ(Step({}), "");
}

TEST_F(ExpiryStepTest, BelowTheLevelABudgetIsMalformed) {
  AddHashes(kUserLevel, 1);
  log_.now_ms += 1000;
  EXPECT_EQ(wire::DecodeBatchReply(Step({.budget_bytes = 1}))->code, wire::BatchCode::kMalformed);
}

TEST_F(ExpiryStepTest, BelowTheLevelItInheritsTheCountUntilAnEmptyBatch) {
  AddHashes(kUserLevel, 3);
  ExpireManyKeys();
  EXPECT_EQ(Changed({}), 0) << "release 0.3.0 does the same";
  Send({.session = session_, .seq = ++seq_}, {});
  EXPECT_EQ(Changed({}), 3);
}

TEST_F(ExpiryStepTest, BelowTheLevelItTakesOpMemoryFromTheNewestStamp) {
  AddHashes(kUserLevel, 3);
  log_.Add(EntryKind::kStampedBatch, EncodeBatchStamp({.max_op_bytes = 1 << 20}) +
                                         EncodedBatch({.session = session_, .seq = ++seq_}, {}));
  ExpireManyKeys();
  EXPECT_EQ(Changed({}), 3);
}

using RunningDigestTest = ReplicaTest;

TEST_F(RunningDigestTest, ItBeginsWithItsLevelAndSurvivesARestart) {
  log_.RaiseLevel(kUserLevel);
  Run("SET k v");
  EXPECT_EQ(replica_.state().stats().digest, 0);
  log_.RaiseLevel(kDigestLevel);
  Run("INCR n");
  const uint64_t digest = replica_.state().stats().digest;
  EXPECT_NE(digest, 0);
  replica_.Reopen();
  EXPECT_EQ(replica_.state().stats().digest, digest);
}

TEST_F(RunningDigestTest, ASingleDifferentResultChangesItForGood) {
  log_.RaiseLevel();
  Run("SET k 1");
  Replica other({.rules = {.limits = {.max_value_bytes = 2}}});
  other.CatchUp(log_.log());
  EXPECT_EQ(other.state().stats().digest, replica_.state().stats().digest);
  Run("APPEND k 23");
  Run("DEL k");
  other.CatchUp(log_.log());
  EXPECT_NE(other.state().stats().digest, replica_.state().stats().digest);
}

}  // namespace
}  // namespace kdb::kv
