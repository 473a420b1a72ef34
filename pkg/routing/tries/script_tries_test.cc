#include "pkg/routing/tries/script_tries.h"

#include <gtest/gtest.h>

namespace kdb::routing {
namespace {

struct TryCounts {
  int successes = 0;
  int failures = 0;
};

// Every `writes_every`-th call writes; 0: none does.
TryCounts CallScript(ScriptTries& tries, int calls, int writes_every) {
  TryCounts counts;
  for (int call = 1; call <= calls; ++call) {
    if (!tries.Admit(1)) continue;
    const bool writes = writes_every != 0 && call % writes_every == 0;
    ++(writes ? counts.failures : counts.successes);
    writes ? tries.NoteFailure(1) : tries.NoteSuccess(1);
  }
  return counts;
}

TEST(ScriptTriesTest, AScriptThatNeverWritesIsAlwaysTriedAfterItsFirstCalls) {
  ScriptTries tries({});
  EXPECT_EQ(CallScript(tries, 1000, 0).successes, 992);
}

TEST(ScriptTriesTest, FailuresAreRareHoweverOftenAScriptWrites) {
  for (const int writes_every : {1, 2, 3, 5}) {
    ScriptTries tries({});
    EXPECT_LT(CallScript(tries, 100'000, writes_every).failures, 120) << writes_every;
  }
}

TEST(ScriptTriesTest, AnOccasionalWriteDoesNotEndTheTries) {
  ScriptTries tries({});
  EXPECT_GT(CallScript(tries, 10'000, 50).successes, 9700);
}

TEST(ScriptTriesTest, AScriptThatStopsWritingIsTriedAgain) {
  ScriptTries tries({});
  CallScript(tries, 100'000, 1);
  EXPECT_GE(CallScript(tries, 2024, 0).successes, 1000);
}

TEST(ScriptTriesTest, TriesOverlapOnlyAfterSomeHaveSucceeded) {
  ScriptTries tries({.first = 2});
  CallScript(tries, 2, 0);
  for (uint32_t i = 0; i < ScriptTries::kPriceOfFailure; ++i) {
    EXPECT_TRUE(tries.Admit(1));
    EXPECT_FALSE(tries.Admit(1));
    tries.NoteSuccess(1);
  }
  for (int i = 0; i < 100; ++i) EXPECT_TRUE(tries.Admit(1));
}

TEST(ScriptTriesTest, ItsMemoryIsBounded) {
  ScriptTries tries({});
  for (uint64_t script = 0; script < 3 * ScriptTries::kMaxScripts; ++script) {
    EXPECT_FALSE(tries.Admit(script));
    ASSERT_LE(tries.scripts(), ScriptTries::kMaxScripts);
  }
}

}  // namespace
}  // namespace kdb::routing
