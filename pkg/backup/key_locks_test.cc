// Restores and rescues complete transactions that lock keys. Any group may be the home, and the
// slots change beside the locked keys.
#include "pkg/backup/rescue/fixture_test.h"
#include "pkg/backup/restore/verify.h"
#include "pkg/exec/keyspace/database.h"

namespace kdb::backup {
namespace {

class OpenKeyLocksTest : public RescueFixture {
 protected:
  static std::string Tagged(uint64_t gid, std::string_view name) {
    return fmt::format("{{{}}}{}", KeyIn(gid), name);
  }
  static bool HasKey(const Records& records, const std::string& key) {
    std::string head;
    exec::HeadKey(exec::PartitionOf(key, 0), key, &head);
    return records.contains(head);
  }
  // Its deletion leaves garbage.
  void PushLongList(const std::string& key) {
    std::string line = "RPUSH " + key;
    for (int i = 0; i < 2000; ++i) line += fmt::format(" {:020}", i);
    ASSERT_EQ(cluster_.Run(line), ":2000\r\n");
  }

  // The transaction and the lender both change the slot's counts, garbage and chunks.
  void CommitAt(uint64_t home) {
    const uint64_t lender = 3 - home;
    const std::string large(100'000, 'x');
    for (const char* name : {"locked", "free"}) PushLongList(Tagged(lender, name));
    kv::TestRound& round =
        KeyRound(home, {"DEL " + Tagged(lender, "locked"),
                        "SET " + Tagged(lender, "new") + " " + large + " EX 9999",
                        "SET " + Tagged(home, "own") + " v"});
    ASSERT_EQ(round.Commit(), wire::LoanCode::kDone);
    ASSERT_EQ(cluster_.Run("DEL " + Tagged(lender, "free")), ":1\r\n");
    for (const char* name : {"beside", "more"}) {
      ASSERT_EQ(cluster_.Run("SET " + Tagged(lender, name) + " y" + large), "+OK\r\n");
    }
  }
  void CommitAtBothGroups() {
    for (const uint64_t home : {1, 2}) CommitAt(home);
  }
  // Returns the records after all returns.
  Records FinishAll() {
    const Records half = cluster_.Served();
    for (kv::TestRound& round : key_rounds_) round.Finish();
    EXPECT_FALSE(cluster_.Served() == half);
    return cluster_.Served();
  }
  // Expects that a restore gives `whole`, and returns how many replays that takes.
  int ReplaysToRestore(const Records& whole) {
    int replays = 0;
    const storage::EngineFactory open = replay_.open_engine;
    replay_.open_engine = [&](const std::string& dir) {
      ++replays;
      return open(dir);
    };
    EXPECT_TRUE(Gives({}, whole));
    replay_.open_engine = open;
    return replays;
  }
};

TEST_F(OpenKeyLocksTest, AHomeBelowItsLenderIsReplayedFirst) {
  CommitAt(1);
  ASSERT_TRUE(Create().ok());
  EXPECT_EQ(ReplaysToRestore(FinishAll()), 2);
}

TEST_F(OpenKeyLocksTest, OfTwoGroupsThatAreEachOthersHomeOneIsReplayedTwice) {
  CommitAtBothGroups();
  ASSERT_TRUE(Create().ok());
  EXPECT_EQ(ReplaysToRestore(FinishAll()), 3);
  EXPECT_EQ(VerifyPoint(repository_, Find().value(), replay_).value().keys,
            cluster_.group(1).state->stats().keys + cluster_.group(2).state->stats().keys);
}

TEST_F(OpenKeyLocksTest, AResumedRestoreAppliesEachOutcomeOnce) {
  CommitAtBothGroups();
  ASSERT_TRUE(Create().ok());
  const Records whole = FinishAll();
  FakeCluster target(clock_, 2, /*serving=*/false);
  FillPlan plan = SameShape();
  target.before = [&](std::string_view) {
    const bool one_is_done = plan.done.count() == shard::kSlots / 2;
    return one_is_done ? absl::CancelledError("killed") : absl::OkStatus();
  };
  ASSERT_TRUE(absl::IsCancelled(Fill(repository_, Find().value(), replay_, target, plan)));
  target.before = [](std::string_view) { return absl::OkStatus(); };
  ASSERT_EQ(Fill(repository_, Find().value(), replay_, target, plan), absl::OkStatus());
  EXPECT_TRUE(target.Served() == whole);
}

TEST_F(OpenKeyLocksTest, ASlotWithAKeyThatADamagedHomeHasLockedGetsNoOwner) {
  CommitAtBothGroups();
  const backuppb::Manifest manifest = Create().value();
  for (const int damaged : {0, 1}) {
    const backuppb::Piece& piece = manifest.groups(damaged).files(0).pieces(0);
    const std::string name = fmt::format("pieces/{}/{}", piece.backup(), piece.sha256());
    Damage(name);
    FakeCluster target(clock_, 2, /*serving=*/false);
    FillPlan plan = SameShape();
    EXPECT_TRUE(absl::IsDataLoss(Fill(repository_, Find().value(), replay_, target, plan)));
    EXPECT_FALSE(plan.done[shard::SlotOf(KeyIn(2 - damaged))]);
    EXPECT_EQ(plan.done.count(), shard::kSlots / 2 - 1);
    Damage(name);  // flips the bit back
  }
}

// The call for a mark reaches one group late, so that group's log is cut later than the other's.
TEST_F(OpenKeyLocksTest, EveryTimeBetweenTwoMarksHasWholeTransactions) {
  Begin();
  for (const int late : {0, 1}) {
    ASSERT_TRUE(MarkAfter(1000).ok());
    const int64_t from_ms = Now();
    auto key = [late](uint64_t gid, uint64_t home) {
      return Tagged(gid, fmt::format("{}.{}", late, home));
    };
    key_rounds_.clear();
    for (const uint64_t home : {1, 2}) {
      KeyRound(home, {"SET " + key(1, home) + " v", "SET " + key(2, home) + " v"});
    }
    auto step = [this](auto act) {
      for (kv::TestRound& round : key_rounds_) {
        clock_.Advance(std::chrono::milliseconds(20));
        act(round);
        for (const uint64_t gid : {1, 2}) {
          cluster_.Run("SET " + Tagged(gid, std::to_string(Now())) + " v");
        }
      }
    };
    step([](kv::TestRound& round) { EXPECT_EQ(round.Borrow(), wire::LoanCode::kDone); });
    step([](kv::TestRound& round) { EXPECT_EQ(round.Run(), wire::LoanCode::kDone); });
    step([](kv::TestRound& round) { round.Return(3 - round.run.id.home); });
    step([](kv::TestRound& round) { round.Finish(); });
    ASSERT_TRUE(MarkAfter(500).ok());
    EditMarks([late](backuppb::Mark& mark) {
      backuppb::GroupMark& group = *mark.mutable_groups(late);
      group.set_asked_log_time_ms(group.asked_log_time_ms() + 50);
    });
    for (int64_t after_ms = 5; after_ms < 180; after_ms += 20) {
      const Records records = Restored({.at_ms = from_ms + after_ms}, 1).value();
      for (const uint64_t home : {1, 2}) {
        const bool committed = HasKey(records, key(home, home));
        EXPECT_EQ(HasKey(records, key(3 - home, home)), committed) << after_ms;
        EXPECT_TRUE(committed || after_ms < 80) << after_ms;
      }
    }
  }
}

class LostWithKeyLocksTest : public OpenKeyLocksTest,
                             public ::testing::WithParamInterface<std::vector<uint64_t>> {};

TEST_P(LostWithKeyLocksTest, GroupsThatAreEachOthersHomeGetBothOutcomes) {
  CommitAtBothGroups();
  const uint64_t ends[] = {End(1), End(2)};
  const Records whole = FinishAll();
  for (const uint64_t gid : {1, 2}) cluster_.RollBack(gid, ends[gid - 1]);
  for (const uint64_t gid : GetParam()) Lose(gid);
  ASSERT_EQ(Rescue({GetParam(), {{3, {}}}}).status(), absl::OkStatus());
  EXPECT_TRUE(Live() == whole);
  EXPECT_THAT(findings_.half_transactions, ::testing::IsEmpty());
  for (const uint64_t gid : {1, 2, 3}) {
    EXPECT_TRUE(lost_.contains(gid) ||
                cluster_.group(gid).state->ReadSlots()->loans->loans.empty());
  }
}

INSTANTIATE_TEST_SUITE_P(Groups, LostWithKeyLocksTest,
                         ::testing::Values(std::vector<uint64_t>{1}, std::vector<uint64_t>{2},
                                           std::vector<uint64_t>{1, 2}));

TEST_F(OpenKeyLocksTest, ALowerHomeNamesTheTransactionThatItsLenderHasLost) {
  const uint64_t end = End(2);
  kv::TestRound& round = KeyRound(1, {"APPEND " + lent_ + " +", "APPEND " + home_ + " +"});
  ASSERT_EQ(round.Commit(), wire::LoanCode::kDone);
  round.Finish();
  cluster_.RollBack(2, end);
  Lose(2);
  ASSERT_EQ(Rescue(2).status(), absl::OkStatus());
  EXPECT_THAT(findings_.half_transactions,
              ::testing::ElementsAre(rescue::HalfTransaction{1, 2, {{0, lent_}, {0, home_}}}));
}

}  // namespace
}  // namespace kdb::backup
