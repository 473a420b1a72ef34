// A log that has lost its last blocks or its newest segment is refused, and no other log is.
#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <functional>

#include "pkg/base/damage.h"
#include "pkg/base/log_trouble.h"
#include "pkg/wal/format.h"
#include "pkg/wal/recovery.h"
#include "pkg/wal/wal_fixture_test.h"

namespace kdb::wal {
namespace {

using ::testing::HasSubstr;

constexpr char kEndPath[] = "/wal/end";

// Entries 1 to 7 are in the first segment, 8 to 13 in the second; 12 and 13 end in its last block.
class EndedLog : public TestLog {
 public:
  EndedLog() : TestLog({.segment_bytes = 16 << 10, .spare_segments = 0, .seed = 1}) {
    Open();
    for (raft::Index i = 1; i <= 13; ++i) {
      EXPECT_TRUE(AppendSynced(i, 1, 1, 1000).ok());
      EXPECT_TRUE(wal().NoteEnd().ok());
    }
    EXPECT_TRUE(wal().Mark().ok() && wal().NoteEnd().ok());
    EXPECT_EQ(Files().size(), 2u);
    options().must_exist = true;
  }

  std::string Newest() { return fmt::format("{}/{}", kDir, Files().back()); }
  void Overwrite(const std::string& path, uint64_t at, std::string_view bytes) {
    const auto file = *fs().Open(path, OpenMode::kReadWrite);
    EXPECT_TRUE(file->WriteAt(at, bytes).ok() && file->Sync().ok());
  }
  void ZeroFrom(uint64_t at) { Overwrite(Newest(), at, std::string((16 << 10) - at, '\0')); }
  void CutTo(uint64_t size) {
    const auto file = *fs().Open(Newest(), OpenMode::kReadWrite);
    EXPECT_TRUE(file->Truncate(size).ok() && file->Sync().ok());
  }
  void RemoveNewest() { EXPECT_TRUE(fs().Remove(Newest()).ok() && fs().SyncDir(kDir).ok()); }
  void ExpectLostEnd() {
    const absl::Status status = TryOpen();
    EXPECT_TRUE(IsDamage(status)) << status;
    EXPECT_THAT(status.ToString(), HasSubstr(std::string(kLostLogEnd)));
  }
};

struct EndLoss {
  const char* name;
  std::function<void(EndedLog&)> happen;
  raft::Index left;
};

std::vector<EndLoss> EndLosses() {
  return {{"last block", [](EndedLog& log) { log.ZeroFrom(3 * kBlock); }, 10},
          {"all records", [](EndedLog& log) { log.ZeroFrom(kFirstRecord); }, 7},
          {"whole content", [](EndedLog& log) { log.ZeroFrom(0); }, 7},
          {"bad record", [](EndedLog& log) { log.Overwrite(log.Newest(), 3 * kBlock, "!"); }, 10},
          {"cut file", [](EndedLog& log) { log.CutTo(3 * kBlock); }, 10},
          {"cut header", [](EndedLog& log) { log.CutTo(200); }, 7},
          {"empty file", [](EndedLog& log) { log.CutTo(0); }, 7},
          {"newest segment", [](EndedLog& log) { log.RemoveNewest(); }, 7},
          {"all segments",
           [](EndedLog& log) {
             log.RemoveNewest();
             log.RemoveNewest();
           },
           0}};
}

TEST(LostEndTest, IsRefusedEveryTime) {
  for (const EndLoss& loss : EndLosses()) {
    SCOPED_TRACE(loss.name);
    EndedLog log;
    loss.happen(log);
    log.ExpectLostEnd();
    log.ExpectLostEnd();
  }
}

TEST(LostEndTest, IsAcceptedOnceAndWholeAtAnyCrash) {
  for (const EndLoss& loss : EndLosses()) {
    bool finished = false;
    for (uint64_t n = 0; !finished; ++n) {
      SCOPED_TRACE(fmt::format("{}, stopped after {}", loss.name, n));
      ASSERT_LT(n, 100u);
      EndedLog log;
      loss.happen(log);
      log.options().accept_lost_end = true;
      log.fs().faults().StopAfter(n);
      finished = log.TryOpen().ok();
      EXPECT_TRUE(!finished || !log.recovered().accepted_loss.empty());
      log.Close();
      Random random(n + 1);
      log.fs().Crash(random);
      log.options().accept_lost_end = !finished;
      ASSERT_TRUE(log.TryOpen().ok());
      EXPECT_EQ(log.All().size(), loss.left);
      EXPECT_GT(log.recovered().hard_state.term, 0u);
      ASSERT_TRUE(log.AppendSynced(loss.left + 1, 3, 1, 10).ok());
      log.options().accept_lost_end = false;
      ASSERT_TRUE(log.TryOpen().ok());
      EXPECT_EQ(log.All().size(), loss.left + 1);
    }
  }
}

TEST(LostEndTest, ASegmentWithOnlyAVoteCounts) {
  EndedLog log;
  log.Open();
  ASSERT_TRUE(log.wal().Append({}, raft::HardState{.term = 2, .vote = 3}).ok());
  ASSERT_TRUE(log.wal().Sync().ok());
  log.Open();
  log.RemoveNewest();
  log.ExpectLostEnd();
}

TEST(LostEndTest, ALostMarkIsNoLoss) {
  EndedLog log;
  log.ZeroFrom(kFirstRecord + 6 * RecordBytes(1000));
  log.Open();
  EXPECT_EQ(log.recovered().last_index, 13u);
}

TEST(LostEndTest, OneIntactCopyIsEnough) {
  for (const uint64_t torn : {uint64_t{0}, kBlock}) {
    EndedLog log;
    log.Overwrite(kEndPath, torn + 20, "!");
    log.ZeroFrom(3 * kBlock);
    log.ExpectLostEnd();
  }
}

TEST(LostEndTest, AMissingOrTornFileRaisesNoAlarmAndIsWrittenAgain) {
  for (const std::string& content : {std::string("none"), std::string(), std::string(9000, 'x')}) {
    EndedLog log;
    log.Close();
    ASSERT_TRUE(log.fs().Remove(kEndPath).ok());
    ASSERT_TRUE(content == "none" || WriteFileDurably(log.fs(), kEndPath, content).ok());
    log.ZeroFrom(3 * kBlock);
    ASSERT_TRUE(log.TryOpen().ok());
    log.RemoveNewest();
    log.ExpectLostEnd();
  }
}

TEST(LostEndTest, AnUnreadableFileRaisesNoAlarm) {
  EndedLog log;
  log.fs().faults().Fail(FsOp::kRead, kEndPath, 0, absl::DataLossError("EIO"), 2);
  EXPECT_TRUE(log.TryOpen().ok());
}

TEST(LostEndTest, AddedMembersAreFoundWithoutAcceptingTheLoss) {
  EndedLog log;
  const auto append = [&log](raft::Index index, raft::ConfChangeKind kind) {
    raft::Entry entry = MakeEntry(index, 1, raft::EncodeConfChange({{{kind, 2}}, ""}));
    entry.type = raft::EntryType::kConfChange;
    ASSERT_TRUE(log.wal().Append({&entry, 1}, {}).ok());
  };
  append(14, raft::ConfChangeKind::kAddVoter);
  append(15, raft::ConfChangeKind::kUpdate);
  ASSERT_TRUE(log.AppendSynced(16, 1, 1, 5000).ok() && log.wal().NoteEnd().ok());
  log.Close();
  log.RemoveNewest();
  EXPECT_EQ(*LastAddedMember(log.fs(), kDir, log.options()), 14u);
  log.ExpectLostEnd();
}

// Releases before 0.8.0 leave the file as they found it.
TEST(LostEndTest, AStaleFileRaisesNoAlarm) {
  const std::function<absl::Status(EndedLog&)> changes[] = {
      [](EndedLog& log) { return log.AppendSynced(3, 2, 1, 10); },
      [](EndedLog& log) { return log.AppendSynced(3, 2, 1, 5000); },
      [](EndedLog& log) { return log.wal().Reset(5, 2, {.term = 2}); },
      [](EndedLog& log) {
        EXPECT_TRUE(log.AppendSynced(14, 1, 1, 5000).ok());
        return log.CutPrefix(13);
      },
      [](EndedLog& log) { return log.TryOpen(); }};
  for (const auto& change : changes) {
    EndedLog log;
    const std::string stale = *ReadFile(log.fs(), kEndPath);
    ASSERT_TRUE(change(log).ok());
    const raft::Index last = log.wal().last_index();
    for (int start = 0; start < 3; ++start) {
      log.Overwrite(kEndPath, 0, stale);
      ASSERT_TRUE(log.TryOpen().ok());
      EXPECT_EQ(log.recovered().last_index, last);
    }
  }
}

TEST(LostEndTest, TheFileOfAnotherUseOfTheSegmentRaisesNoAlarm) {
  EndedLog log;
  const std::string stale = *ReadFile(log.fs(), kEndPath);
  log.RemoveNewest();
  ASSERT_TRUE(log.fs().Remove(kEndPath).ok());
  log.options().seed = 2;
  log.Open();
  log.Overwrite(kEndPath, 0, stale);
  EXPECT_TRUE(log.TryOpen().ok());
}

TEST(LostEndTest, UnsyncedRecordsAreNotNoted) {
  EndedLog log;
  ASSERT_TRUE(log.Append(14, 1, 1, 10).ok());
  ASSERT_TRUE(log.wal().NoteEnd().ok());
  log.CrashAndOpen();
  EXPECT_EQ(log.recovered().last_index, 13u);
}

TEST(LostEndTest, ANoteCostsOneWriteAndOneSyncAndNothingWhileIdle) {
  EndedLog log;
  ASSERT_TRUE(log.AppendSynced(14, 1, 1, 10).ok());
  const uint64_t before = log.fs().faults().changes();
  ASSERT_TRUE(log.wal().NoteEnd().ok() && log.wal().NoteEnd().ok());
  EXPECT_EQ(log.fs().faults().changes() - before, 2u);
}

TEST(LostEndTest, AFullDiskOnlyDelaysTheNote) {
  EndedLog log;
  log.fs().faults().Fail(FsOp::kWrite, kEndPath, 0, absl::ResourceExhaustedError("no space"));
  ASSERT_TRUE(log.TryOpen().ok());
  ASSERT_TRUE(log.wal().NoteEnd().ok());
  log.RemoveNewest();
  log.ExpectLostEnd();
}

}  // namespace
}  // namespace kdb::wal
