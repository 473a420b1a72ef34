#include "pkg/routing/scripts/script_hints.h"

#include <gtest/gtest.h>

namespace kdb::routing {
namespace {

struct TryCounts {
  int successes = 0;
  int failures = 0;
};

// Every `writes_every`-th call writes; 0: none does.
TryCounts CallScript(ScriptHints& tries, int calls, int writes_every) {
  TryCounts counts;
  for (int call = 1; call <= calls; ++call) {
    if (!tries.Admit(1)) continue;
    const bool writes = writes_every != 0 && call % writes_every == 0;
    ++(writes ? counts.failures : counts.successes);
    writes ? tries.NoteFailure(1) : tries.NoteSuccess(1);
  }
  return counts;
}

TEST(ScriptHintsTest, AScriptThatNeverWritesIsAlwaysTriedAfterItsFirstCalls) {
  ScriptHints tries({});
  EXPECT_EQ(CallScript(tries, 1000, 0).successes, 992);
}

TEST(ScriptHintsTest, FailuresAreRareHoweverOftenAScriptWrites) {
  for (const int writes_every : {1, 2, 3, 5}) {
    ScriptHints tries({});
    EXPECT_LT(CallScript(tries, 100'000, writes_every).failures, 120) << writes_every;
  }
}

TEST(ScriptHintsTest, AnOccasionalWriteDoesNotEndTheTries) {
  ScriptHints tries({});
  EXPECT_GT(CallScript(tries, 10'000, 50).successes, 9700);
}

TEST(ScriptHintsTest, AScriptThatStopsWritingIsTriedAgain) {
  ScriptHints tries({});
  CallScript(tries, 100'000, 1);
  EXPECT_GE(CallScript(tries, 2024, 0).successes, 1000);
}

TEST(ScriptHintsTest, TriesOverlapOnlyAfterSomeHaveSucceeded) {
  ScriptHints tries({.first = 2});
  CallScript(tries, 2, 0);
  for (uint32_t i = 0; i < ScriptHints::kPriceOfFailure; ++i) {
    EXPECT_TRUE(tries.Admit(1));
    EXPECT_FALSE(tries.Admit(1));
    tries.NoteSuccess(1);
  }
  for (int i = 0; i < 100; ++i) EXPECT_TRUE(tries.Admit(1));
}

TEST(ScriptHintsTest, AScriptGoesToRoundsOnlyWhileItStrays) {
  ScriptHints hints({});
  auto calls_in_rounds = [&hints](bool strays) {
    uint32_t calls = 0;
    for (int i = 0; i < 10'000; ++i) {
      if (hints.Borrows(1)) {
        ++calls;
      } else {
        strays ? hints.NoteStrayed(1) : hints.NoteStayed(1);
      }
    }
    return calls;
  };
  EXPECT_GT(calls_in_rounds(true), 9900);
  EXPECT_LE(calls_in_rounds(false), ScriptHints::kMostCallsInRounds);
  EXPECT_EQ(hints.scripts(), 0);
}

TEST(ScriptHintsTest, AMissIsForgotten) {
  ScriptHints hints({});
  hints.NoteMissed(1);
  for (uint32_t i = 0; i < ScriptHints::kMemoryOfMiss; ++i) ASSERT_TRUE(hints.HasMissed(1));
  EXPECT_FALSE(hints.HasMissed(1));
}

TEST(ScriptHintsTest, ItsMemoryIsBounded) {
  ScriptHints tries({});
  for (uint64_t script = 0; script < 3 * ScriptHints::kMaxScripts; ++script) {
    EXPECT_FALSE(tries.Admit(script));
    ASSERT_LE(tries.scripts(), ScriptHints::kMaxScripts);
  }
}

}  // namespace
}  // namespace kdb::routing
