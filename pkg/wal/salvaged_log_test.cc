// Tests which entries a rescue takes from a damaged log.
#include "pkg/wal/salvaged_log.h"

#include <fmt/format.h>

#include "pkg/wal/wal_fixture_test.h"

namespace kdb::wal {
namespace {

class SalvagedLogTest : public ::testing::Test {
 protected:
  SalvagedLogTest() { log_.Open(); }

  static std::string DataOf(raft::Index index, raft::Term term) {
    return fmt::format("<entry {} of term {}>{}", index, term, std::string(1000, '.'));
  }
  // Each entry commits the one before, up to `commit`.
  void Write(raft::Index first, raft::Index last, raft::Term term, raft::Index commit = 1000) {
    for (raft::Index index = first; index <= last; ++index) {
      const raft::Entry entry = MakeEntry(index, term, DataOf(index, term));
      const raft::HardState hard_state{.term = term, .commit = std::min(commit, index - 1)};
      ASSERT_TRUE(log_.wal().Append({&entry, 1}, hard_state).ok() && log_.wal().Sync().ok());
    }
  }
  void Flip(raft::Index index, raft::Term term) {
    for (const std::string& name : log_.Files()) {
      const std::string path = fmt::format("{}/{}", kDir, name);
      const size_t at = ReadFile(log_.fs(), path)->find(DataOf(index, term));
      if (at == std::string::npos) continue;
      ASSERT_TRUE(log_.fs().Open(path, OpenMode::kReadWrite).value()->WriteAt(at, "!").ok());
      return;
    }
    FAIL() << "no such entry";
  }
  SalvagedLog Salvage(raft::Index applied, raft::Term term) {
    return SalvagedLog::Open(log_.fs(), kDir, applied, term).value();
  }

  TestLog log_;
};

TEST_F(SalvagedLogTest, AWholeLogGivesAllThatFollowsTheState) {
  Write(1, 20, 1, /*commit=*/15);
  Write(18, 30, 2);
  const SalvagedLog log = Salvage(5, 1);
  EXPECT_EQ(log.last_index(), 30);
  EXPECT_EQ(log.commit(), 29);
  EXPECT_FALSE(log.lost_entries());
  const std::vector<raft::Entry> entries = log.Read(6, SIZE_MAX).value();
  ASSERT_EQ(entries.size(), 25);
  for (const raft::Entry& entry : entries) {
    EXPECT_EQ(entry.data.view(), DataOf(entry.index, entry.index < 18 ? 1 : 2));
  }
  EXPECT_EQ(log.Read(6, 0)->size(), 1);
  EXPECT_TRUE(absl::IsOutOfRange(log.Read(5, 0).status()));
  EXPECT_EQ(Salvage(30, 2).ReadNewest()->back().index, 30);
}

TEST_F(SalvagedLogTest, DamageCostsOnlyEntriesThatTheStateLacks) {
  Write(1, 30, 1);
  Flip(10, 1);
  EXPECT_EQ(Salvage(10, 1).last_index(), 30);
  EXPECT_FALSE(Salvage(10, 1).lost_entries());
  const SalvagedLog log = Salvage(3, 1);
  EXPECT_EQ(log.last_index(), 9);
  EXPECT_EQ(log.commit(), 8);
  EXPECT_TRUE(log.lost_entries());
}

TEST_F(SalvagedLogTest, TheNotedEndShowsThatTheLastEntryIsLost) {
  Write(1, 30, 1);
  ASSERT_TRUE(log_.wal().NoteEnd().ok());
  EXPECT_FALSE(Salvage(5, 1).lost_entries());
  Flip(30, 1);
  EXPECT_TRUE(Salvage(5, 1).lost_entries());
  EXPECT_FALSE(Salvage(30, 1).lost_entries());
}

TEST_F(SalvagedLogTest, EntriesThatALaterLeaderHasCutAreNotLost) {
  Write(1, 5, 1, /*commit=*/2);
  ASSERT_TRUE(log_.wal().NoteEnd().ok());
  Write(3, 3, 2);
  EXPECT_FALSE(Salvage(0, 0).lost_entries());
}

// Nothing shows that entry 3 was superseded, so it stays, but does not count as committed.
TEST_F(SalvagedLogTest, EntriesOfALaterTermDoNotContinueAfterAGap) {
  Write(1, 3, 1);
  Write(3, 5, 2);
  Flip(3, 2);
  const SalvagedLog log = Salvage(0, 0);
  EXPECT_EQ(log.last_index(), 3);
  EXPECT_EQ(log.commit(), 2);
}

TEST_F(SalvagedLogTest, ALogThatDoesNotContinueTheStateGivesNothing) {
  Write(1, 30, 2);
  EXPECT_EQ(Salvage(5, 1).last_index(), 5);
  ASSERT_TRUE(log_.CutPrefix(20).ok());
  EXPECT_EQ(Salvage(0, 0).last_index(), 0);
}

}  // namespace
}  // namespace kdb::wal
