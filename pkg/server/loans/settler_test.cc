#include "pkg/server/loans/settler.h"

#include <gtest/gtest.h>

#include "pkg/base/damage.h"
#include "pkg/server/loans/loan_fixture_test.h"

namespace kdb::server {
namespace {

using namespace std::chrono_literals;

class SettlerTest : public AbandonedRoundTest {
 protected:
  double Gauge(uint64_t gid, const std::string& name) {
    return group(gid).metrics.AddGauge(name, "").Value();
  }
  double Settled(uint64_t gid, const std::string& verdict) {
    obs::Registry& metrics = group(gid).metrics;
    return metrics.AddCounter("kdb_loans_settled_total", "", {{"verdict", verdict}}).Value();
  }
  uint64_t Entries() {
    uint64_t entries = 0;
    for (uint64_t gid : {1, 2, 3}) entries += group(gid).state().applied().index;
    return entries;
  }
};

TEST_F(SettlerTest, LeavesARoundToItsProxyForASecond) {
  Attempt attempt = Committed();
  const uint64_t entries = Entries();
  loop_.RunFor(990ms);
  Return(attempt, 1);
  SendLoanOp(2, {.kind = wire::LoanKind::kForget, .settled = {attempt.id}});
  loop_.RunFor(5s);
  EXPECT_EQ(Entries(), entries + 2) << "it opens no session, and sends nothing";
}

TEST_F(SettlerTest, CompletesACommittedRunAndClosesItsSessions) {
  Committed();
  loop_.RunFor(1200ms);
  EXPECT_EQ(ValueOf("a"), "new");
  EXPECT_EQ(Gauge(2, "kdb_loans_decisions"), 1);
  group(1).Run({"SET", "a", "end"});
  loop_.RunFor(1300ms);
  EXPECT_EQ(ValueOf("a"), "end") << "the home's own return comes later, and changes nothing";
  EXPECT_EQ(Gauge(2, "kdb_loans_decisions"), 0);
  EXPECT_EQ(Settled(1, "committed"), 1);
  EXPECT_EQ(Settled(1, "aborted"), 0);
  for (uint64_t gid : {1, 2}) EXPECT_EQ(group(gid).state().stats().sessions, 1) << gid;
}

TEST_F(SettlerTest, AbortsOnlyAfterTheDeadline) {
  Attempt attempt = Begin(2, 4000);
  Lend(attempt, "a");
  loop_.RunFor(3990ms);
  EXPECT_EQ(ValueOf("a"), "");
  loop_.RunFor(200ms);
  EXPECT_EQ(ValueOf("a"), "old");
  EXPECT_EQ(RunAtHome(attempt, "b"), wire::LoanCode::kGone);
  EXPECT_EQ(Settled(1, "aborted"), 1);
}

TEST_F(SettlerTest, ALoanWithoutAVerdictDelaysNoOtherOfItsHome) {
  Attempt open = Begin(2, 8000);
  Lend(open, "d");
  Attempt committed = Begin(2, 9000);
  Lend(committed, "a");
  ASSERT_EQ(RunAtHome(committed, "b"), wire::LoanCode::kDone);
  loop_.RunFor(1200ms);
  EXPECT_EQ(ValueOf("a"), "new");
  EXPECT_EQ(ValueOf("d"), "");
}

TEST_F(SettlerTest, StopsSendingAnOutcomeThatTheLenderRefuses) {
  const Attempt attempt = Committed();
  // The loan begins again with another slot, so the outcome no longer fits.
  SendLoanOp(1, {.kind = wire::LoanKind::kReturn, .id = attempt.id});
  Attempt other{attempt.id};
  Lend(other, "d");
  loop_.RunFor(4s);
  const uint64_t entries = Entries();
  loop_.RunFor(30s);
  EXPECT_EQ(Entries(), entries);
  for (uint64_t gid : {1, 2}) EXPECT_EQ(Gauge(gid, "kdb_loans_refused_outcomes"), 1) << gid;
  EXPECT_EQ(ValueOf("d"), "") << "it stays lent";
  EXPECT_EQ(BookOf(2).decisions.size(), 1);

  group(2).term = 0;
  loop_.RunFor(200ms);
  group(2).term = 2;
  loop_.RunFor(2s);
  EXPECT_GT(Entries(), entries) << "a new leader tries again";
  SendLoanOp(1, {.kind = wire::LoanKind::kReturn, .id = attempt.id});
  loop_.RunFor(200ms);
  EXPECT_EQ(Gauge(1, "kdb_loans_refused_outcomes"), 0);
}

TEST_F(SettlerTest, AHomeWhoseStoredOutcomeIsDamagedStops) {
  Attempt attempt = Committed();
  loop_.RunFor(5ms);
  storage::MemoryEngine& engine = *group(2).engine;
  const auto batch = engine.NewBatch();
  const auto records = engine.NewIterator("\xFF\xFF\x0A", "\xFF\xFF\x0B");
  for (records->SeekToFirst(); records->Valid(); records->Next()) {
    batch->Put(records->key(), std::string(records->value()) + "x");
  }
  ASSERT_TRUE(engine.Write(*batch).ok());
  absl::Status unreadable;
  group(2).on_unreadable = [&unreadable](const absl::Status& why) { unreadable = why; };
  loop_.RunFor(2500ms);
  EXPECT_TRUE(IsDamage(unreadable)) << unreadable;
  EXPECT_EQ(ValueOf("a"), "");
  Return(attempt, 1);  // as the next leader does, from its own copy
  EXPECT_EQ(ValueOf("a"), "new");
}

TEST_F(SettlerTest, EndsAHold) {
  Attempt attempt = Begin(2);
  Lend(attempt, "a");
  ASSERT_EQ(RunAtHome(attempt, "b", /*missing=*/"{a}2"), wire::LoanCode::kNeeds);
  EXPECT_EQ(ValueOf("b"), "");
  loop_.RunFor(1300ms);
  EXPECT_EQ(ValueOf("a"), "old");
  EXPECT_EQ(ValueOf("b"), "old");
  EXPECT_EQ(Settled(2, "aborted"), 1);
}

TEST_F(SettlerTest, WaitsForAHomeThatIsDownAndSettlesTheOthers) {
  Committed();
  Attempt other = Begin(3);
  Lend(other, "d");
  group(2).down = true;
  group(2).term = 0;
  loop_.RunFor(1300ms);
  EXPECT_EQ(ValueOf("d"), "old");
  loop_.RunFor(30s);
  EXPECT_EQ(ValueOf("a"), "");
  group(2).down = false;
  ASSERT_TRUE(RunUntil([this] { return BookOf(1).loans.empty(); }));
  EXPECT_EQ(ValueOf("a"), "new");
}

TEST_F(SettlerTest, ARetiredHomeMeansAbortedButAnUnknownOneDoesNot) {
  Attempt retired = Begin(2);
  Lend(retired, "a");
  Attempt unknown = Begin(3);
  Lend(unknown, "d");
  group(2).down = true;
  Unlist(2, /*retired=*/true);
  Unlist(3, /*retired=*/false);
  loop_.RunFor(30s);
  EXPECT_EQ(ValueOf("a"), "old");
  EXPECT_EQ(ValueOf("d"), "");
  EXPECT_EQ(group(1).state().stats().sessions, 1);
}

TEST_F(SettlerTest, AHomeForgetsOnlyWhenEveryLenderHasAnswered) {
  Attempt attempt = Begin(3);
  Lend(attempt, "a");
  Lend(attempt, "b");
  ASSERT_EQ(RunAtHome(attempt, "c"), wire::LoanCode::kDone);
  group(1).term = group(2).term = 0;  // they do not ask
  group(1).down = true;
  loop_.RunFor(1990ms);
  EXPECT_EQ(ValueOf("b"), "");
  loop_.RunFor(200ms);
  EXPECT_EQ(ValueOf("b"), "new");
  const raft::Index served = group(2).state().applied().index;
  loop_.RunFor(30s);
  EXPECT_EQ(BookOf(3).decisions.size(), 1);
  EXPECT_EQ(group(2).state().applied().index, served) << "it gets its outcome once";
  group(1).down = false;
  ASSERT_TRUE(RunUntil([this] { return BookOf(3).decisions.empty(); }));
  EXPECT_EQ(ValueOf("a"), "new");
}

TEST_F(SettlerTest, ARetiredLenderCountsAsDoneButAnUnknownOneDoesNot) {
  Committed();
  Unlist(1, /*retired=*/false);
  loop_.RunFor(30s);
  EXPECT_EQ(BookOf(2).decisions.size(), 1);
  catalog_.add_retired(1);
  Publish();
  loop_.RunFor(200ms);
  EXPECT_TRUE(BookOf(2).decisions.empty());
}

TEST_F(SettlerTest, AnAbandonedHomeIsNotAskedAndMeansAbortedOnlyOnceItIsRetired) {
  Committed();
  group(2).down = true;
  loop_.RunFor(1500ms);  // the question is on its way
  Abandon(2);
  loop_.RunFor(1ms);
  group(2).down = false;
  const uint64_t entries = Entries();
  loop_.RunFor(30s);
  EXPECT_EQ(Entries(), entries);
  EXPECT_EQ(ValueOf("a"), "");
  Unlist(2, /*retired=*/true);
  loop_.RunFor(200ms);
  EXPECT_EQ(ValueOf("a"), "old");
}

// The rescue's copy of the lender may lack the return that its leader has acknowledged.
TEST_F(SettlerTest, ADecisionStaysUntilItsAbandonedLenderIsRetired) {
  Attempt attempt = Begin(3);
  Lend(attempt, "a");
  Lend(attempt, "b");
  ASSERT_EQ(RunAtHome(attempt, "c"), wire::LoanCode::kDone);
  group(1).down = true;
  loop_.RunFor(3s);
  ASSERT_EQ(ValueOf("b"), "new");
  Abandon(2);
  loop_.RunFor(50ms);
  group(1).down = false;
  const raft::Index index = group(2).state().applied().index;
  loop_.RunFor(30s);
  EXPECT_EQ(ValueOf("a"), "new");
  EXPECT_EQ(group(2).state().applied().index, index);
  EXPECT_EQ(BookOf(3).decisions.size(), 1);
  Unlist(2, /*retired=*/true);
  loop_.RunFor(300ms);
  EXPECT_TRUE(BookOf(3).decisions.empty());
}

TEST_F(SettlerTest, ANewLeaderGoesOnAtAnyMoment) {
  for (auto lost_after = 1000ms; lost_after < 1110ms; lost_after += 3ms) {
    group(1).Run({"SET", "a", "old"});
    Committed();
    loop_.RunFor(lost_after);
    group(1).term = group(2).term = 0;
    loop_.RunFor(200ms);
    group(1).term = group(2).term = 2;
    loop_.RunFor(2500ms - lost_after);
    ASSERT_EQ(ValueOf("a"), "new") << lost_after.count();
    ASSERT_TRUE(BookOf(2).decisions.empty());
  }
}

TEST_F(SettlerTest, SettlesWithoutRoomOnTheDisks) {
  group(1).has_room = group(2).has_room = [] { return false; };
  Committed();
  loop_.RunFor(2500ms);
  EXPECT_EQ(ValueOf("a"), "new");
  EXPECT_TRUE(BookOf(2).decisions.empty());
}

TEST_F(SettlerTest, TheLeadersGaugesShowAStuckLoanAgeWithoutEntries) {
  Attempt attempt = Begin(2);
  Lend(attempt, "a");
  Lend(attempt, "d");
  group(2).down = true;
  const raft::Index index = group(1).state().applied().index;
  loop_.RunFor(20s);
  ASSERT_EQ(group(1).state().applied().index, index);
  EXPECT_EQ(Gauge(1, "kdb_loans_open"), 1);
  EXPECT_EQ(Gauge(1, "kdb_loans_lent_slots"), 2);
  EXPECT_NEAR(Gauge(1, "kdb_loans_oldest_seconds"), 20, 0.11);
  group(1).term = 0;
  loop_.RunFor(110ms);
  for (const char* name : {"kdb_loans_open", "kdb_loans_lent_slots", "kdb_loans_oldest_seconds"}) {
    EXPECT_EQ(Gauge(1, name), 0) << name;
  }
}

}  // namespace
}  // namespace kdb::server
