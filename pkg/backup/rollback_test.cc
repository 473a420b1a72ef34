// When a cluster goes back in time, the archive keeps its two histories apart.
#include "pkg/backup/history_test.h"

namespace kdb::backup {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;

struct Setback {
  bool restarts = false;   // the archive
  bool overtakes = false;  // the archived index, before the archive looks
  bool one_group = false;
  bool old_marks = false;
};

class RollbackTest : public HistoryTest, public ::testing::WithParamInterface<int> {};

TEST_P(RollbackTest, StartsANewHistoryAndKeepsTheOldOne) {
  const Setback setback{(GetParam() & 1) != 0, (GetParam() & 2) != 0, (GetParam() & 4) != 0,
                        (GetParam() & 8) != 0};
  cluster_.old_marks = setback.old_marks;
  Begin();
  const uint64_t copied[] = {End(1), End(2)};
  cluster_.Elect(1);  // so the new history has the same term
  Write(1, "abandoned", 30);
  Pass(3);
  const int64_t abandoned_ms = Now();
  clock_.Advance(std::chrono::seconds(1));
  cluster_.RollBack(1, copied[0]);
  if (!setback.one_group) cluster_.RollBack(2, copied[1]);
  for (const uint64_t gid : {1, 2}) Write(gid, "live", setback.overtakes ? 50 : 1);
  if (setback.restarts) Restart();
  Pass(6);
  EXPECT_EQ(metrics_.gaps.Value(), 1);
  EXPECT_THAT(log_.str(), HasSubstr("group 1 went back in time"));
  EXPECT_THAT(Refusal(),
              AllOf(HasSubstr("went back in time"), HasSubstr(NearestTime(abandoned_ms))));
  EXPECT_NE(BackUpIfNeeded(), "");
  Write(1, "later", 50);
  Pass(2);
  EXPECT_EQ(BackUpIfNeeded(), "");
  EXPECT_TRUE(Gives({}, cluster_.Served()));
  EXPECT_EQ(Windows().size(), 2);
  ExpectWindowsRestore(3);
}

INSTANTIATE_TEST_SUITE_P(EachKind, RollbackTest, ::testing::Range(0, 16));

TEST_F(HistoryTest, MarksThatWaitedThroughARollbackAreNotUploaded) {
  Begin();
  Pass(3);
  const int64_t uploaded_ms = Now();
  const uint64_t copied = End(1);
  cluster_.Elect(1);
  Write(1, "abandoned", 3);
  ASSERT_TRUE(archiver_->TakeMark().ok());
  cluster_.RollBack(1, copied);
  Write(1, "live", 10);
  Pass(1);
  EXPECT_EQ(metrics_.gaps.Value(), 1);
  EXPECT_EQ(Windows().back().to_ms, uploaded_ms);
}

TEST_F(HistoryTest, LogWithoutMarksThatAKilledArchiveLeftIsOfItsHistory) {
  Begin();
  Pass(3);
  const uint64_t copied = End(1);
  Write(1, "abandoned", 5);
  store_.before = [](std::string_view op, std::string_view name) {
    return op == "put" && name.find("/marks/") != name.npos ? absl::CancelledError("killed")
                                                            : absl::OkStatus();
  };
  Pass(1);
  store_.before = nullptr;
  cluster_.RollBack(1, copied);
  Write(1, "live", 20);
  Restart();
  Pass(2);
  EXPECT_NE(BackUpIfNeeded(), "");
  Pass(1);
  EXPECT_TRUE(Gives({}, cluster_.Served()));
}

TEST_F(HistoryTest, ABackupOfAnAbandonedHistoryIsNoBase) {
  Begin();
  Pass(3);
  const uint64_t copied = End(1);
  Write(1, "abandoned", 3);
  const std::string abandoned = Create().value().id();
  cluster_.RollBack(1, copied);
  Write(1, "live", 10);
  Pass(3);
  EXPECT_EQ(metrics_.gaps.Value(), 0);
  EXPECT_NE(Find().value().backup_id, abandoned);
  EXPECT_TRUE(Gives({}, cluster_.Served()));
  EXPECT_THAT(BackUpIfNeeded(), HasSubstr("gone back in time"));
  EXPECT_EQ(BackUpIfNeeded(), "");
}

TEST_F(HistoryTest, ASecondGapDoesNotHideARollback) {
  Begin();
  const uint64_t end = End(1);
  Pass(3);
  cluster_.RollBack(1, end);
  Pass(3);
  ASSERT_TRUE(repository_.Delete(Repository::NameOf(repository_.ListMarks().value().back())).ok());
  Pass(3);
  EXPECT_THAT(Refusal(), HasSubstr("went back in time"));
}

TEST_F(HistoryTest, AnElectionIsNoRollback) {
  Begin();
  for (int i = 0; i < 3; ++i) {
    cluster_.Elect(1);
    ASSERT_TRUE(archiver_->TakeMark().ok() && archiver_->Upload().ok());
    Restart();
    Pass(1);
  }
  EXPECT_EQ(metrics_.gaps.Value(), 0);
  EXPECT_TRUE(Gives({}, cluster_.Served()));
}

}  // namespace
}  // namespace kdb::backup
