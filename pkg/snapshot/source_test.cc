// The serving side on its executor: order, pace, how long a copy stays.
#include "pkg/snapshot/source.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "pkg/base/damage.h"
#include "pkg/testing/disk/memory_file_system.h"
#include "pkg/testing/manual.h"

namespace kdb::snapshot {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::SizeIs;
using ::testing::StartsWith;

class SourceTest : public ::testing::Test {
 protected:
  void Open(uint64_t bytes_per_second) {
    source_ = std::make_unique<Source>(
        fs_, clock_, executor_,
        SourceOptions{.checkpoints = {.dir = "/copies", .cluster_id = "c", .gid = 1},
                      .bytes_per_second = bytes_per_second,
                      .verify =
                          [this](const std::string&, const Manifest&) {
                            ++verified_;
                            return Verify();
                          },
                      .on_fatal = [this](const absl::Status& why) { damage_ = why; }},
        [this](const std::string& dir) { return Make(dir); }, Random(1), metrics_);
    executor_.RunReady();
  }
  absl::StatusOr<raftpb::SnapshotMeta> Make(const std::string& dir) {
    ++made_;
    if (!state_.ok()) return state_;
    EXPECT_TRUE(fs_.CreateDir(dir).ok());
    EXPECT_TRUE(WriteFileDurably(fs_, dir + "/a", std::string(3000, 'a')).ok());
    raftpb::SnapshotMeta meta;
    meta.set_index(50);
    meta.set_term(4);
    return meta;
  }
  Verification Verify() {
    return [this, files = 0]() mutable -> absl::StatusOr<bool> {
      on_read_();
      if (!verdict_.ok()) return verdict_;
      return ++files == files_;
    };
  }
  void AskOpen(uint64_t min_index = 1, const std::string& damaged_id = "") {
    raftpb::SnapshotRequest request;
    request.mutable_open()->set_min_index(min_index);
    request.mutable_open()->set_damaged_id(damaged_id);
    Ask(request);
  }
  void AskPart(uint64_t offset, uint32_t bytes) {
    raftpb::SnapshotRequest request;
    request.mutable_part()->set_id(id_);
    request.mutable_part()->set_offset(offset);
    request.mutable_part()->set_bytes(bytes);
    Ask(request);
  }
  void Ask(const raftpb::SnapshotRequest& request) {
    source_->Ask(request, [this](const absl::StatusOr<raftpb::SnapshotReply>& reply) {
      if (!reply.ok()) return answers_.push_back(reply.status().ToString());
      if (reply->has_manifest()) {
        id_ = reply->manifest().id();
        return answers_.push_back("manifest " + std::to_string(reply->manifest().meta().index()));
      }
      answers_.push_back(std::to_string(reply->data().part().offset()) + "+" +
                         std::to_string(reply->data().content().size()));
    });
  }
  std::vector<std::string> Answers() {
    executor_.RunReady();
    // Verifying a file takes no time here, and so does the pause behind it.
    while (executor_.timers() > 0 && executor_.next_timer().count() == 0) executor_.FireTimer();
    return std::exchange(answers_, {});
  }
  // Until the next timer goes off.
  std::vector<std::string> After(std::chrono::milliseconds time) {
    clock_.now += time;
    executor_.FireTimer();
    return std::exchange(answers_, {});
  }

  MemoryFileSystem fs_;
  testing::ManualClock clock_;
  testing::ManualExecutor executor_;
  obs::Registry metrics_;
  int made_ = 0;
  int verified_ = 0;
  int files_ = 1;  // of a copy, to be verified
  std::function<void()> on_read_ = [] {};
  absl::Status verdict_;  // of a copy
  absl::Status state_;    // of the engine, when it is copied
  absl::Status damage_;
  std::vector<std::string> answers_;
  std::string id_;
  std::unique_ptr<Source> source_;
};

TEST_F(SourceTest, AnswersInOrder) {
  Open(0);
  AskOpen();
  EXPECT_THAT(Answers(), ElementsAre("manifest 50"));
  AskPart(0, 1000);
  AskPart(1000, 1000);
  AskPart(2000, 5000);
  EXPECT_THAT(Answers(), ElementsAre("0+1000", "1000+1000", "2000+1000"));
}

TEST_F(SourceTest, SendsNoFasterThanAllowed) {
  Open(10'000);
  AskOpen();
  EXPECT_THAT(Answers(), ElementsAre("manifest 50"));
  clock_.now += std::chrono::hours(1);  // what was not sent meanwhile is not made up for
  for (int i = 0; i < 3; ++i) AskPart(i * 1000, 1000);
  EXPECT_THAT(Answers(), ElementsAre("0+1000"));
  EXPECT_THAT(After(std::chrono::milliseconds(80)), IsEmpty());
  EXPECT_THAT(After(std::chrono::milliseconds(20)), ElementsAre("1000+1000"));
  EXPECT_THAT(After(std::chrono::milliseconds(100)), ElementsAre("2000+1000"));
}

TEST_F(SourceTest, TwoWhoFetchShareOneCopyAndTheRate) {
  Open(10'000);
  AskOpen();
  AskOpen();
  EXPECT_THAT(Answers(), ElementsAre("manifest 50", "manifest 50"));
  EXPECT_EQ(made_, 1);
  for (int i = 0; i < 2; ++i) {
    AskPart(i * 1000, 1000);  // of the one
    AskPart(i * 1000, 1000);  // of the other
  }
  EXPECT_THAT(Answers(), ElementsAre("0+1000"));
  EXPECT_THAT(After(std::chrono::milliseconds(100)), ElementsAre("0+1000"));
  EXPECT_THAT(After(std::chrono::milliseconds(100)), ElementsAre("1000+1000"));
  EXPECT_THAT(After(std::chrono::milliseconds(100)), ElementsAre("1000+1000"));
}

TEST_F(SourceTest, CopiesAreDroppedForTheirRoom) {
  Open(0);
  source_->DropCopies();
  AskOpen();
  EXPECT_THAT(Answers(), ElementsAre("manifest 50"));
  source_->DropCopies();
  AskPart(0, 1000);
  EXPECT_THAT(Answers(), ElementsAre(HasSubstr("no longer exists")));
  EXPECT_THAT(*fs_.List("/copies"), IsEmpty());
  AskOpen();
  EXPECT_THAT(Answers(), ElementsAre("manifest 50"));
  EXPECT_EQ(made_, 2);
}

TEST_F(SourceTest, ACopyGoesAMinuteAfterItsLastUse) {
  Open(0);
  AskOpen();
  Answers();
  clock_.now += std::chrono::seconds(20);
  AskPart(0, 1000);
  Answers();
  After(std::chrono::seconds(40));
  EXPECT_THAT(*fs_.List("/copies"), SizeIs(1));
  EXPECT_EQ(executor_.next_timer(), std::chrono::seconds(20));
  After(std::chrono::seconds(20));
  EXPECT_THAT(*fs_.List("/copies"), IsEmpty());
  EXPECT_EQ(executor_.timers(), 0u);
}

TEST_F(SourceTest, AShorterKeepAppliesToAnExistingCopy) {
  Open(0);
  AskOpen();
  Answers();
  clock_.now += std::chrono::seconds(10);
  source_->SetKeep(std::chrono::seconds(15));
  executor_.RunReady();
  EXPECT_THAT(*fs_.List("/copies"), SizeIs(1));
  EXPECT_EQ(executor_.next_timer(), std::chrono::seconds(5));
  After(std::chrono::seconds(5));
  EXPECT_THAT(*fs_.List("/copies"), IsEmpty());
  After(std::chrono::seconds(45));
  EXPECT_EQ(executor_.timers(), 0u);
}

TEST_F(SourceTest, ADamagedCopyIsReportedToItsMember) {
  Open(0);
  AskOpen();
  Answers();
  verdict_ = DamageError("a bit flipped");
  AskOpen(1, id_);
  EXPECT_THAT(Answers(), ElementsAre(HasSubstr("a bit flipped")));
  EXPECT_TRUE(IsDamage(damage_)) << damage_;
}

// It was damaged on its way, or where it arrived.
TEST_F(SourceTest, ACopyThatIsWholeHereStays) {
  Open(0);
  AskOpen();
  Answers();
  const std::string first = id_;
  AskOpen(1, first);
  EXPECT_THAT(Answers(), ElementsAre("manifest 50"));
  EXPECT_EQ(id_, first);
  EXPECT_EQ(made_, 1);
  EXPECT_TRUE(damage_.ok()) << damage_;
}

TEST_F(SourceTest, OthersFetchWhileACopyIsExamined) {
  Open(0);
  AskOpen();
  Answers();
  files_ = 3;
  on_read_ = [this] { answers_.emplace_back("a file is read"); };
  AskOpen(1, id_);
  AskPart(0, 1000);
  EXPECT_THAT(Answers(), ElementsAre("a file is read", StartsWith("UNAVAILABLE"), "0+1000",
                                     "a file is read", "a file is read"));
  AskOpen(1, id_);
  EXPECT_THAT(Answers(), ElementsAre("manifest 50"));
}

TEST_F(SourceTest, DamageIsReportedWhicheverFileHasIt) {
  Open(0);
  AskOpen();
  Answers();
  files_ = 3;
  int read = 0;
  on_read_ = [&] {
    if (++read == 2) verdict_ = DamageError("a bit flipped");
  };
  AskOpen(1, id_);
  EXPECT_THAT(Answers(), ElementsAre(StartsWith("UNAVAILABLE")));
  EXPECT_TRUE(IsDamage(damage_)) << damage_;
  EXPECT_THAT(*fs_.List("/copies"), IsEmpty());
}

// Who fetched it read all of it, which took longer than the copy is kept.
TEST_F(SourceTest, DamageIsReportedAlsoWhenTheCopyIsGone) {
  Open(0);
  AskOpen();
  Answers();
  After(std::chrono::seconds(60));
  EXPECT_THAT(*fs_.List("/copies"), IsEmpty());
  verdict_ = DamageError("a bit flipped");
  AskOpen(1, id_);
  EXPECT_THAT(Answers(), ElementsAre(HasSubstr("a bit flipped")));
  EXPECT_TRUE(IsDamage(damage_)) << damage_;
}

// One whose own disk is bad complains of every copy.
TEST_F(SourceTest, WhatIsWholeIsNotReadForEveryCopyThatIsGone) {
  Open(0);
  AskOpen();
  Answers();
  for (int i = 0; i < 5; ++i) {
    After(std::chrono::seconds(60));
    EXPECT_THAT(*fs_.List("/copies"), IsEmpty());
    AskOpen(1, id_);
    EXPECT_THAT(Answers(), ElementsAre("manifest 50"));
  }
  EXPECT_EQ(made_, 6);
  EXPECT_EQ(verified_, 1);
  After(Checkpoints::kTrustWhole);
  AskOpen(1, id_);
  Answers();
  EXPECT_EQ(verified_, 2);
}

// Who fetches asks again from there, and would for ever.
TEST_F(SourceTest, ABadSectorBelowACopyIsReported) {
  Open(0);
  AskOpen();
  Answers();
  fs_.faults().Fail(FsOp::kRead, "/a", 0, absl::UnavailableError("too many open files"), 1);
  AskPart(0, 1000);
  EXPECT_THAT(Answers(), ElementsAre(HasSubstr("too many open files")));
  EXPECT_TRUE(damage_.ok()) << damage_;
  fs_.faults().Fail(FsOp::kRead, "/a", 0, absl::DataLossError("simulated EIO"), 1);
  AskPart(0, 1000);
  EXPECT_THAT(Answers(), ElementsAre(HasSubstr("simulated EIO")));
  EXPECT_THAT(damage_.ToString(), HasSubstr("simulated EIO"));
}

TEST_F(SourceTest, AStateThatCannotBeCopiedForDamageIsReported) {
  state_ = DamageError("a bit flipped");
  Open(0);
  AskOpen();
  EXPECT_THAT(Answers(), ElementsAre(HasSubstr("a bit flipped")));
  EXPECT_TRUE(IsDamage(damage_)) << damage_;
}

TEST_F(SourceTest, AnErrorIsTheAnswer) {
  Open(0);
  AskOpen(51);
  AskPart(0, 1);
  auto answers = Answers();
  ASSERT_EQ(answers.size(), 2u);
  EXPECT_TRUE(answers[0].starts_with("UNAVAILABLE")) << answers[0];
  EXPECT_TRUE(answers[1].starts_with("NOT_FOUND")) << answers[1];
  AskPart(0, Source::kMaxPartBytes + 1);
  EXPECT_TRUE(Answers().at(0).starts_with("INVALID_ARGUMENT"));
}

TEST_F(SourceTest, CopiesOfAFormerLifeGoAtOnce) {
  Open(0);
  AskOpen();
  Answers();
  fs_.faults().StopAfter(0);
  source_ = nullptr;  // as killed: nothing is removed
  fs_.faults().Clear();
  EXPECT_EQ(fs_.List("/copies")->size(), 1u);
  Open(0);
  EXPECT_THAT(*fs_.List("/copies"), IsEmpty());
}

}  // namespace
}  // namespace kdb::snapshot
