// Backups and archived times have whole transactions across groups. Group 1 lends, and 2 is the
// home.
#include "pkg/backup/rounds_test.h"

#include "pkg/backup/restore/fill.h"
#include "pkg/backup/restore/verify.h"
#include "pkg/backup/take/hold_limit.h"
#include "pkg/wire/loan.h"

namespace kdb::backup {
namespace {

using std::chrono::milliseconds;
using ::testing::HasSubstr;

TEST_F(RoundsTest, ABackupBetweenARunAndItsReturnHasTheWholeTransaction) {
  const std::string large = "SET $ " + std::string(300'000, 'x') + " EX 100000";
  for (const std::string& line : {std::string("DEL $"), std::string("RPUSH $ a b"), large}) {
    const Attempt attempt = Commit(line);
    ASSERT_TRUE(Create().ok());
    const Records half = cluster_.Served();
    Finish(attempt);
    ASSERT_NE(cluster_.Served(), half);
    for (const int groups : {1, 3}) EXPECT_TRUE(Restored({}, groups).value() == cluster_.Served());
    EXPECT_EQ(VerifyPoint(repository_, Find().value(), replay_).value().keys,
              cluster_.group(1).state->stats().keys + cluster_.group(2).state->stats().keys);
  }
  EXPECT_FALSE(scratch_.Exists(replay_.dir + ".decisions").value());
}

TEST_F(RoundsTest, ALoanWithoutADecisionAndAHoldAreDropped) {
  Return(Commit());  // its decision stays, but its loan has ended
  Write(1, "later");
  Attempt attempt = Lend(/*with_key=*/false);
  ASSERT_EQ(Run(attempt), wire::LoanCode::kNeeds);
  ASSERT_TRUE(Create().ok());
  const Point point = Find().value();
  EXPECT_EQ(point.mark.groups(0).loans_size(), 1);
  EXPECT_EQ(point.mark.groups(1).loans_size(), 0);
  FakeCluster target(clock_, 2, /*serving=*/false);
  FillPlan plan = SameShape();
  ASSERT_TRUE(Fill(repository_, point, replay_, target, plan).ok());
  EXPECT_EQ(target.Served(), cluster_.Served());
  for (const std::string& key : {lent_, home_})
    EXPECT_EQ(target.Run("SET " + key + " v"), "+OK\r\n");
}

TEST_F(RoundsTest, TheHomeLiftsTheRevButNotTheLogTimeOfTheRestoredLender) {
  cluster_.group(2).lag_ms = -900;
  Write(2, "v", 50);
  Commit();
  ASSERT_TRUE(Create().ok());
  FakeCluster target(clock_, 2, /*serving=*/false);
  target.group(1).lag_ms = -500;  // a target that is further behind would convert the times
  FillPlan plan = SameShape();
  ASSERT_TRUE(Fill(repository_, Find().value(), replay_, target, plan).ok());
  const kv::ShardStats home = cluster_.group(2).state->stats();
  EXPECT_GE(target.group(1).state->stats().rev, home.rev);
  EXPECT_LT(target.group(1).state->stats().log_time_ms, home.log_time_ms);
}

TEST_F(RoundsTest, AResumedRestoreReplaysTheHomeAgain) {
  const Attempt attempt = Commit();
  ASSERT_TRUE(Create().ok());
  Finish(attempt);
  FakeCluster target(clock_, 2, /*serving=*/false);
  FillPlan plan = SameShape();
  target.before = [&](std::string_view) {
    const bool home_is_done = plan.done.count() == shard::kSlots / 2;
    return home_is_done ? absl::CancelledError("killed") : absl::OkStatus();
  };
  ASSERT_TRUE(absl::IsCancelled(Fill(repository_, Find().value(), replay_, target, plan)));
  ASSERT_FALSE(plan.done[lent_slot_]);
  target.before = [](std::string_view) { return absl::OkStatus(); };
  ASSERT_TRUE(Fill(repository_, Find().value(), replay_, target, plan).ok());
  EXPECT_EQ(target.Served(), cluster_.Served());
}

TEST_F(RoundsTest, AHomeThatSuppliesNoSlotStillGivesItsDecision) {
  Begin();
  Commit("SET $ decided");
  ASSERT_TRUE(MarkAfter(1000).ok());
  EditMarks([](backuppb::Mark& mark) { mark.mutable_groups(1)->clear_claims(); });
  FakeCluster target(clock_, 2, /*serving=*/false);
  FillPlan plan = SameShape();
  ASSERT_TRUE(Fill(repository_, Find().value(), replay_, target, plan).ok());
  EXPECT_EQ(target.Run("GET " + lent_), "$7\r\ndecided\r\n");
}

TEST_F(RoundsTest, SlotsThatAreLentToADamagedHomeGetNoOwner) {
  Commit();
  const backuppb::Piece piece = Create().value().groups(1).files(0).pieces(0);
  Damage(fmt::format("pieces/{}/{}", piece.backup(), piece.sha256()));
  FakeCluster target(clock_, 2, /*serving=*/false);
  FillPlan plan = SameShape();
  EXPECT_TRUE(absl::IsDataLoss(Fill(repository_, Find().value(), replay_, target, plan)));
  EXPECT_FALSE(plan.done[lent_slot_]);
  EXPECT_EQ(plan.done.count(), shard::kSlots / 2 - 1);
}

TEST_F(RoundsTest, TheArchiveHoldsWritesOnlyAfterLoansHaveChanged) {
  Begin();
  CountHolds();
  Pass(2);
  EXPECT_EQ(holds_, 0);
  const Attempt attempt = Commit();
  for (int i = 0; i < 3; ++i) ASSERT_TRUE(MarkAfter(1000).ok());
  EXPECT_EQ(holds_, 2);  // one in each group
  Finish(attempt);
  EXPECT_TRUE(Gives({}, cluster_.Served()));
  Pass(3);
  EXPECT_EQ(holds_, 4);
}

TEST_F(RoundsTest, ARoundBetweenTheAnswersOfTwoGroupsIsWholeInTheMark) {
  Begin();
  Pass(1);
  cluster_.before = [this, calls = 0](std::string_view method) mutable {
    if (method == "Mark" && ++calls == 2) Finish(Commit());
    return absl::OkStatus();
  };
  ASSERT_TRUE(MarkAfter(1000).ok());
  EXPECT_TRUE(Gives({}, cluster_.Served()));
}

TEST_F(RoundsTest, ASecondWhoseHoldFailsHasNoMark) {
  Begin();
  Pass(1);
  const int64_t marked_ms = Now();
  Finish(Commit());
  cluster_.before = [](std::string_view method) {
    return method == "Release" ? absl::AbortedError("the hold had already ended")
                               : absl::OkStatus();
  };
  for (int i = 0; i < 4; ++i) EXPECT_TRUE(MarkAfter(1000).ok());
  EXPECT_THAT(std::string(MarkAfter(1000).message()), HasSubstr("cannot pause the writes"));
  EXPECT_TRUE(archiver_->missed_mark());
  EXPECT_EQ(metrics_.missed_marks.Value(), 5);
  EXPECT_EQ(Windows().back().to_ms, marked_ms);
  CountHolds();
  ASSERT_TRUE(MarkAfter(1000).ok());
  EXPECT_FALSE(archiver_->missed_mark());
  EXPECT_TRUE(Gives({}, cluster_.Served()));
}

TEST(HoldLimitTest, GrowsWithFailuresInARowAndShrinksSlowly) {
  HoldLimit hold;
  hold.Failed();
  hold.Succeeded();
  std::vector<int64_t> limits;
  for (int i = 0; i < 7; ++i, hold.Failed()) limits.push_back(hold.limit().count());
  EXPECT_THAT(limits, ::testing::ElementsAre(20, 20, 40, 80, 160, 320, 320));
  for (int i = 0; i < 2 * HoldLimit::kSuccessesToHalve - 1; ++i) hold.Succeeded();
  EXPECT_EQ(hold.limit(), milliseconds(160));
}

TEST_F(RoundsTest, StaleMarksAndThoseOfAnOlderArchiveWarnOfHalfTransactions) {
  const auto warns = ::testing::Contains(HasSubstr("half of a transaction"));
  Begin();
  Finish(Commit());
  Pass(1);
  EXPECT_THAT(Find().value().warnings, ::testing::IsEmpty());
  EditMarks([](backuppb::Mark& mark) { mark.clear_follows_loans(); });
  EXPECT_THAT(Find().value().warnings, warns);
  Commit();
  cluster_.down = {"1.0", "1.1", "1.2"};
  ASSERT_TRUE(MarkAfter(1000).ok());
  CountHolds();
  ASSERT_TRUE(MarkAfter(1000).ok());
  EXPECT_EQ(holds_, 0);
  EXPECT_THAT(Find({.allow_stale = true}).value().warnings, warns);
  EXPECT_TRUE(Restored({.allow_stale = true}).ok());
}

// The call for a mark reaches one group late, so that group's log is cut later than the other's.
TEST_F(RoundsTest, EveryTimeBetweenTwoMarksHasWholeTransactions) {
  Begin();
  for (const int late : {0, 1}) {
    ASSERT_TRUE(MarkAfter(1000).ok());
    const int64_t from_ms = Now();
    auto step = [this] { clock_.Advance(milliseconds(20)); };
    std::vector<Records> states{cluster_.Served()};
    std::vector<int64_t> returned;
    for (int i = 0; i < 3; ++i) {
      step();
      Attempt attempt = Lend();
      step();
      ASSERT_EQ(Run(attempt), wire::LoanCode::kDone);
      step();
      Return(attempt);
      returned.push_back(Now());
      states.push_back(cluster_.Served());
      step();
      Forget(attempt);
    }
    ASSERT_TRUE(MarkAfter(500).ok());
    EditMarks([late](backuppb::Mark& mark) {
      backuppb::GroupMark& group = *mark.mutable_groups(late);
      group.set_asked_log_time_ms(group.asked_log_time_ms() + 70);
    });
    for (int64_t at_ms = from_ms + 5; at_ms < from_ms + 300; at_ms += 20) {
      const auto state = std::ranges::find(states, Restored({.at_ms = at_ms}, 1).value());
      ASSERT_TRUE(state != states.end()) << "half a transaction after " << at_ms - from_ms << " ms";
      const auto acknowledged = std::ranges::lower_bound(returned, at_ms) - returned.begin();
      EXPECT_GE(state - states.begin(), acknowledged);
      EXPECT_LE(state - states.begin(), acknowledged + 2);
    }
  }
}

TEST_F(RoundsTest, FindListsOnlyTheAttemptThatCommitted) {
  Begin();
  Attempt aborted = Lend(/*with_key=*/false);
  ASSERT_EQ(Run(aborted), wire::LoanCode::kNeeds);
  for (const uint64_t gid : {1, 2}) Return(aborted, gid);
  ASSERT_TRUE(MarkAfter(1000).ok());
  const int64_t before_ms = Now();
  Attempt attempt = Lend(/*with_key=*/false);
  ASSERT_EQ(Run(attempt), wire::LoanCode::kNeeds);
  LendTo(attempt, /*with_key=*/true);
  ASSERT_EQ(Run(attempt), wire::LoanCode::kDone);
  ASSERT_TRUE(MarkAfter(1000).ok());
  for (const bool forgotten : {false, true}) {
    const std::vector<Finding> found = Search("append", lent_);
    ASSERT_EQ(found.size(), 1);
    EXPECT_EQ(found[0].text, "APPEND " + lent_);
    EXPECT_EQ(found[0].before_ms, before_ms);
    EXPECT_EQ(found[0].unsure, !forgotten);
    Finish(attempt);
    ASSERT_TRUE(MarkAfter(1000).ok());
  }
}

TEST_F(RoundsTest, FindDropsARefusedRunWhenNoForgetFollows) {
  Begin();
  Attempt late = Lend();
  clock_.Advance(std::chrono::seconds(31));
  ASSERT_EQ(Run(late), wire::LoanCode::kGone);
  Return(late);
  Pass(1);
  EXPECT_TRUE(Search("append").at(0).unsure);
  clock_.Advance(std::chrono::minutes(1));
  Pass(1);
  EXPECT_THAT(Search("append"), ::testing::IsEmpty());
}

}  // namespace
}  // namespace kdb::backup
