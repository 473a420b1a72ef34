#include "pkg/kv/lookup_journal.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <sstream>

#include "pkg/kv/replica_fixture_test.h"
#include "pkg/testing/disk/memory_file_system.h"

namespace kdb::kv {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

constexpr char kLookupsDir[] = "/lookups";
constexpr char kFirstLookupsFile[] = "/lookups/0000000000000001";

class CountingReader final : public storage::Reader {
 public:
  explicit CountingReader(const storage::Reader& base) : base_(base) {}

  absl::StatusOr<bool> Get(std::string_view key, std::string* value) const override {
    return base_.Get(key, value);
  }
  absl::StatusOr<std::optional<char>> FirstByte(std::string_view key) const override {
    ++asked;
    return base_.FirstByte(key);
  }
  std::unique_ptr<storage::Iterator> NewIterator(std::string_view lower,
                                                 std::string_view upper) const override {
    return base_.NewIterator(lower, upper);
  }

  mutable int asked = 0;

 private:
  const storage::Reader& base_;
};

class LookupJournalTest : public ::testing::Test {
 protected:
  LookupJournalTest() {
    Put("a", "x");
    Restart();
  }

  void Put(std::string_view key, std::string_view value) {
    auto batch = engine_.NewBatch();
    batch->Put(key, value);
    ASSERT_TRUE(engine_.Write(*batch).ok());
  }
  void Restart(SipKey seed = {1, 2}) {
    journal_.emplace(options_, reader_, fs_, kLookupsDir, seed, obs::StreamLogger(log_));
    reader_.asked = 0;
  }
  // As the only question of an entry.
  std::optional<char> Ask(raft::Index index, std::string_view key, raft::Term term = 1) {
    journal_->BeginEntry(index, term, /*keys=*/10);
    const std::optional<char> answer = journal_->FirstByte(key).value();
    journal_->Write();
    return answer;
  }

  LookupJournalOptions options_ = {.min_keys = 10, .write_bytes = 1};
  MemoryFileSystem fs_;
  FullDiskEngine engine_;
  CountingReader reader_{engine_};
  std::ostringstream log_;
  std::optional<LookupJournal> journal_;
};

TEST_F(LookupJournalTest, ARestartGetsEachEntrysAnswersWithoutTheEngine) {
  EXPECT_EQ(Ask(1, "a"), 'x');
  EXPECT_EQ(Ask(2, "b"), std::nullopt);
  Put("b", "y");
  EXPECT_EQ(Ask(3, "b"), 'y');
  Restart();
  EXPECT_EQ(Ask(2, "b"), std::nullopt);
  EXPECT_EQ(Ask(3, "b"), 'y');
  EXPECT_EQ(reader_.asked, 0);
  EXPECT_EQ(log_.str(), "");
}

TEST_F(LookupJournalTest, AnAnswerIsForOneEntryKeyTermAndGroup) {
  for (raft::Index index : {1, 3, 4, 5}) Ask(index, "a");
  Put("a", "new");
  Restart();
  EXPECT_EQ(Ask(1, "a"), 'x');
  EXPECT_EQ(Ask(2, "a"), 'n');
  EXPECT_EQ(Ask(3, "b"), std::nullopt);
  EXPECT_EQ(Ask(4, "a", /*term=*/2), 'n');
  EXPECT_EQ(Ask(5, "a"), 'x');
  EXPECT_EQ(Ask(6, "a"), 'n');
  Restart({3, 4});
  EXPECT_EQ(Ask(1, "a"), 'n');
}

TEST_F(LookupJournalTest, AnswersOutliveASecondRestart) {
  Ask(1, "a");
  Restart();
  Ask(1, "a");
  Ask(2, "a");
  Restart();
  Ask(1, "a");
  Ask(2, "a");
  EXPECT_EQ(reader_.asked, 0);
}

TEST_F(LookupJournalTest, ASmallStateWritesNothing) {
  options_.min_keys = 11;
  Restart();
  EXPECT_EQ(Ask(1, "a"), 'x');
  EXPECT_FALSE(fs_.Exists(kLookupsDir).value());
}

TEST_F(LookupJournalTest, WhatIsTornOrDamagedIsLookedUpAgain) {
  Ask(1, "a");
  Ask(2, "b");
  const std::string whole = ReadFile(fs_, kFirstLookupsFile).value();
  for (size_t at = 0; at < whole.size(); ++at) {
    std::string flipped = whole;
    flipped[at] ^= 1;
    for (const std::string& content : {whole.substr(0, at), flipped}) {
      ASSERT_TRUE(RemoveTree(fs_, kLookupsDir).ok() && fs_.CreateDir(kLookupsDir).ok());
      ASSERT_TRUE(WriteFileDurably(fs_, kFirstLookupsFile, content).ok());
      Restart();
      EXPECT_EQ(Ask(1, "a"), 'x');
      EXPECT_EQ(Ask(2, "b"), std::nullopt);
      EXPECT_EQ(reader_.asked, at < whole.size() / 2 ? 2 : 1) << at;
    }
  }
}

TEST_F(LookupJournalTest, FilesGoWhenTheirLastEntryIsDurable) {
  options_.file_bytes = 20;  // two entries
  Restart();
  for (raft::Index index = 1; index <= 5; ++index) Ask(index, "a");
  journal_->Forget(3);
  EXPECT_THAT(fs_.List(kLookupsDir).value(), ElementsAre("0000000000000003", "0000000000000005"));
  journal_->Forget(5);
  EXPECT_THAT(fs_.List(kLookupsDir).value(), ElementsAre("0000000000000005"));
}

TEST_F(LookupJournalTest, AFullDiskIsLoggedOnceAndCostsOnlyItsAnswers) {
  Ask(1, "a");
  fs_.SetCapacity(1);
  EXPECT_EQ(Ask(2, "a"), 'x');
  const std::string logged = log_.str();
  EXPECT_THAT(logged, HasSubstr("cannot write the look-up journal"));
  Ask(3, "a");
  EXPECT_EQ(log_.str(), logged);
  fs_.SetCapacity(1 << 20);
  Ask(4, "a");
  Restart();
  for (raft::Index index = 1; index <= 4; ++index) Ask(index, "a");
  EXPECT_EQ(reader_.asked, 2);
}

// Commits cut the log at other places the second time, so other questions reach the journal.
TEST_F(LookupJournalTest, AReplayEndsInTheSameState) {
  options_.min_keys = 0;
  LogBuilder log;
  log.OwnAll();
  const uint64_t session = log.Add(EntryKind::kOpenSession);
  Random random(7);
  constexpr std::array kLines = {"SET k{} v", "SET k{} v EX 100", "DEL k{}", "MSET k{} v k1 w"};
  for (uint64_t seq = 1; seq <= 200; ++seq) {
    const std::string line =
        fmt::format(fmt::runtime(kLines[random.Next() % kLines.size()]), random.Next() % 5);
    log.Batch({.session = session, .seq = seq}, {CommandOp(line)});
  }
  Replica plain;
  plain.CatchUp(log.log());
  auto asked_in_replay = [&](size_t chunk) {
    Replica replica;
    CountingReader reader(replica.engine());
    LookupJournal journal(options_, reader, fs_, kLookupsDir, {1, 2}, obs::NullLogger());
    obs::Registry metrics;
    auto state = ShardState::Open({}, TestBirth(), replica.engine(), metrics, &journal).value();
    std::vector<Payload> results;
    for (std::span rest = log.log(); !rest.empty();) {
      const size_t count = std::min(chunk, rest.size());
      EXPECT_TRUE(ApplyAndCommit(*state, rest.first(count), &results).ok());
      rest = rest.subspan(count);
    }
    EXPECT_EQ(replica.Digest(), plain.Digest());
    return reader.asked;
  };
  EXPECT_GT(asked_in_replay(3), 50);
  EXPECT_EQ(asked_in_replay(6), 0);
  EXPECT_GT(asked_in_replay(1), 0);
}

}  // namespace
}  // namespace kdb::kv
