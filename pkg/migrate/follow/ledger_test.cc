#include "pkg/migrate/follow/ledger.h"

#include <fmt/format.h>

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "pkg/base/random.h"
#include "pkg/migrate/follow/fixture_test.h"

namespace kdb::migrate::follow {
namespace {

class LedgerTest : public FollowFixture {
 protected:
  void SetUp() override {
    ASSERT_TRUE(ledger_->Create({.positions = {Position()}, .obstacle = ""}).ok());
    Add("SET k old");
  }

  std::unique_ptr<Ledger> NewLedger() {
    return std::make_unique<Ledger>(*runtime_, options_.target, options_.target_access,
                                    ++options_.run_id);
  }
  void Add(const std::string& line) {
    source_.Do(line);
    const Command command = CommandOf(line);
    EXPECT_TRUE(AppendWrites(std::vector<std::string_view>(command.begin(), command.end()), 0,
                             ++offset_, writes_)
                    .ok());
  }
  absl::Status Apply() { return ledger_->Apply(0, writes_, {"id", offset_, 0}); }
  std::string Obstacle() { return ledger_->Read().value().at(0).obstacle; }
  void ExpectAllAppliedOnce() {
    EXPECT_EQ(Apply(), absl::OkStatus());
    target_.RunDelayed();
    EXPECT_EQ(Obstacle(), "");
    EXPECT_EQ(ledger_->Remove(), absl::OkStatus());
    EXPECT_EQ(target_.Content(), source_.Content());
  }
  void RefuseTransactionsWith(const std::string& name) {
    target_.fate = [name](const auto& commands) {
      return HasCommand(commands, name) ? Fate::kTooLarge : Fate::kAnswered;
    };
  }

  std::unique_ptr<Ledger> ledger_ = NewLedger();
  std::vector<Write> writes_;
  int64_t offset_ = 0;
};

TEST_F(LedgerTest, TakesOverInAFullDatabaseThatAdmitsOnlyDeletions) {
  target_.fate = [](const auto& commands) {
    return HasCommand(commands, "DEL") ? Fate::kAnswered : Fate::kFull;
  };
  EXPECT_TRUE(NewLedger()->TakeOver("emptying").value());
  EXPECT_EQ(Obstacle(), "emptying");
}

TEST_F(LedgerTest, AppliesEachWriteOnceThroughLostRepliesAndLateTransactions) {
  Random random(1);
  int faults = 0;
  target_.fate = [&](const auto&) {
    if (random.OneIn(10)) target_.RunDelayed();
    if (!random.OneIn(20)) return Fate::kAnswered;
    return ++faults % 2 == 0 ? Fate::kReplyLost : Fate::kDelayed;
  };
  for (int i = 0; i < 2000; ++i) {
    const uint64_t key = random.Uniform(100);
    Add(fmt::format("APPEND k{} {},", key, i));
    if (random.OneIn(10)) Add(fmt::format("RENAME k{} kept{}", key, i));
    if (random.OneIn(10)) Add(fmt::format("MSET a{0} 1 b{0} 2 c{0} 3", i));
    if (!random.OneIn(15)) continue;
    ASSERT_EQ(Apply(), absl::OkStatus());
    // The next run gets some applied writes again.
    std::erase_if(writes_, [&](const Write& write) { return write.offset < offset_ - 10; });
    ledger_ = NewLedger();
    ASSERT_TRUE(ledger_->TakeOver().value());
  }
  ExpectAllAppliedOnce();
  EXPECT_GT(faults, 50);
  EXPECT_THAT(runtime_->said, HasSubstr("UNKNOWN"));
  EXPECT_THAT(runtime_->said, HasSubstr("connection reset"));
}

TEST_F(LedgerTest, AnotherRunShutsOutTheFirstEvenAfterItsWatch) {
  bool is_taken = false;
  target_.fate = [&](const auto&) {
    if (!std::exchange(is_taken, true)) {
      EXPECT_TRUE(NewLedger()->TakeOver().value());
    }
    return Fate::kAnswered;
  };
  EXPECT_THAT(MessageOf(Apply()), HasSubstr("another import has taken over"));
  EXPECT_FALSE(ledger_->Create({}).ok());
  EXPECT_FALSE(ledger_->Remove().ok());
  EXPECT_EQ(target_.Content().size(), kLanes);
}

TEST_F(LedgerTest, StopsIfAMarkIsDamagedOrGone) {
  target_.data.databases[0][MarkKey(3)].text = "1 2 3 99999999999 x";
  EXPECT_THAT(MessageOf(Apply()), HasSubstr("are damaged"));
  target_.data.databases[0].erase(MarkKey(3));
  EXPECT_THAT(MessageOf(Apply()), HasSubstr("offsets are gone"));
}

TEST_F(LedgerTest, RecordsAnErrorInsideExec) {
  Add("RENAME absent other");
  EXPECT_TRUE(absl::IsDataLoss(Apply()));
  EXPECT_EQ(Obstacle(), "the target refused RENAME \"absent\" in database 0: ERR no such key");
}

TEST_F(LedgerTest, HalvesABatchThatIsTooLarge) {
  for (int i = 0; i < 50; ++i) Add(fmt::format("APPEND k {}", i));
  target_.fate = [](const auto& commands) {
    return commands.size() > 20 ? Fate::kTooLarge : Fate::kAnswered;
  };
  ExpectAllAppliedOnce();
}

TEST_F(LedgerTest, NamesTheWriteThatIsTooLargeAndCanResume) {
  Add("APPEND k 1");
  RefuseTransactionsWith("APPEND");
  EXPECT_THAT(MessageOf(Apply()), HasSubstr("APPEND \"k\" in database 0: ERR too much"));
  RefuseTransactionsWith("");
  ExpectAllAppliedOnce();
}

TEST_F(LedgerTest, RenamesAHugeKeyOutsideATransaction) {
  Add("RENAME k other");
  Add("APPEND other 1");
  RefuseTransactionsWith("RENAME");
  ExpectAllAppliedOnce();
}

TEST_F(LedgerTest, NeverRepeatsAWriteOutsideATransaction) {
  Add("RENAME k other");
  target_.fate = [&](const auto& commands) {
    if (commands[0].back().ends_with("not confirmed"))
      target_.scripted["RENAME"] = "-UNKNOWN no answer\r\n";
    return HasCommand(commands, "RENAME") ? Fate::kTooLarge : Fate::kAnswered;
  };
  EXPECT_TRUE(absl::IsDataLoss(Apply()));
  EXPECT_THAT(Obstacle(), HasSubstr("RENAME \"k\" in database 0 is too large"));
}

TEST_F(LedgerTest, ChangesLibrariesOutsideTransactions) {
  Add("FUNCTION DELETE lib");
  Add("APPEND k 1");
  target_.scripted["FUNCTION DELETE"] = "-NOPERM no\r\n";
  EXPECT_EQ(MessageOf(Apply()), "the target refused a function library: NOPERM no");
  target_.scripted["FUNCTION DELETE"] = "-ERR Library not found\r\n";
  ExpectAllAppliedOnce();
}

TEST_F(LedgerTest, SplitsAWideWriteByLaneAndLosesNoPart) {
  Add("MSET a 1 b 2 c 3 a 4");
  EXPECT_EQ(writes_.size(), 4u);
  EXPECT_EQ(writes_.back().request, Encode({"MSET", "a", "1", "a", "4"}));
  Add("APPEND b 5");
  target_.fate = [](const auto& commands) {
    return commands[0][1] == "a" ? Fate::kTooLarge : Fate::kAnswered;
  };
  ExpectAllAppliedOnce();
}

TEST_F(LedgerTest, DoesNotWaitForEachConnectionToALostProxy) {
  for (int i = 0; i < 100; ++i) Add(fmt::format("APPEND k{} x", i));
  size_t sent = 0;
  target_.fate = [&](const auto&) {
    if (++sent == kLanes / 2) target_.BreakConnections();
    return Fate::kAnswered;
  };
  ExpectAllAppliedOnce();
  EXPECT_EQ(target_.failed_calls, 2);  // one send and one read
  EXPECT_GT(ledger_->doubts(), 0u);
}

}  // namespace
}  // namespace kdb::migrate::follow
