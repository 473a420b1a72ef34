// Which files one attempt to fetch a snapshot leaves to the next, and how they are verified.
#include <gmock/gmock.h>

#include "pkg/snapshot/receiver_fixture_test.h"

namespace kdb::snapshot {
namespace {

class KeptFilesTest : public ReceiverTest {
 protected:
  KeptFilesTest() { SetFiles(); }
  // They take 3, 2, 3 and 1 parts.
  void SetFiles() {
    files_ = {{"1.sst", std::string(300, '1')},
              {"2.sst", std::string(200, '2')},
              {"3.sst", std::string(300, '3')},
              {"CURRENT", "old"}};
  }
  void ChangeFiles() {
    files_.erase("1.sst");
    files_["2.sst"].back() = 'x';
    files_["CURRENT"] = "new";
    NewSender();
  }
  // Fetches all files, but records nothing.
  void StageAll() {
    verdict_ = absl::UnavailableError("too many open files");
    ASSERT_EQ(Connect(), verdict_.status());
    verdict_ = true;
  }
  // Offers the sender's snapshot, although the one before is whole.
  absl::Status Offer() { return Staging::Open(ours_, paths_, *copies_->Acquire(0)).status(); }
  int PartsToFinish() {
    parts_ = 0;
    EXPECT_EQ(Connect(), absl::OkStatus());
    ExpectFetched();
    return parts_;
  }
  static void Rot(FileSystem& fs, const std::string& path) {
    ASSERT_TRUE(fs.Open(path, OpenMode::kReadWrite).value()->WriteAt(7, "!").ok());
  }
  void InstallAll() {
    ASSERT_EQ(PartsToFinish(), 9);
    ASSERT_TRUE(ours_.Rename(paths_.incoming(), paths_.state()).ok());
    NewReceiver();
    NewSender();
  }
};

TEST_F(KeptFilesTest, OnlyUnchangedFilesStay) {
  StageAll();
  ChangeFiles();
  ASSERT_EQ(Offer(), absl::OkStatus());
  EXPECT_THAT(*ours_.List(paths_.incoming()), ::testing::ElementsAre("3.sst", "SNAPSHOT"));
  NewReceiver();
  EXPECT_EQ(PartsToFinish(), 2 + 1);
}

TEST_F(KeptFilesTest, AttemptsThatAreShorterThanAFileAddUp) {
  for (int attempt = 0; attempt < 9; ++attempt) {
    NewSender();
    ASSERT_EQ(Connect(1 + 1), absl::OkStatus());
  }
  ExpectFetched();
}

TEST_F(KeptFilesTest, ThePartOfAChangedFileGoes) {
  ASSERT_EQ(Connect(1 + 4), absl::OkStatus());
  ChangeFiles();
  EXPECT_EQ(PartsToFinish(), 2 + 3 + 1);
}

TEST_F(KeptFilesTest, ANewFileCanComeBeforeThePart) {
  ASSERT_EQ(Connect(1 + 4), absl::OkStatus());
  files_["0.sst"] = "0";
  NewSender();
  EXPECT_EQ(PartsToFinish(), 1 + 2 + 3 + 1);
  EXPECT_EQ(ours_.List(paths_.incoming())->size(), files_.size() + 1);
}

TEST_F(KeptFilesTest, AnotherSenderStartsAgain) {
  ASSERT_EQ(Connect(1 + 8), absl::OkStatus());
  NewSender("next leader");
  EXPECT_EQ(PartsToFinish(), 9);
}

TEST_F(KeptFilesTest, NoFileStaysWithoutAChecksum) {
  has_checksums_ = false;
  NewSender("");
  ASSERT_EQ(Connect(1 + 8), absl::OkStatus());
  NewSender("");
  EXPECT_EQ(PartsToFinish(), 9);
}

TEST_F(KeptFilesTest, AVerifiedFileIsNotReadAgain) {
  ASSERT_EQ(Connect(1 + 3), absl::OkStatus());
  NewSender();
  ours_.faults().Fail(FsOp::kOpen, "/1.sst", 0, absl::InternalError("read again"));
  EXPECT_EQ(Connect(), absl::OkStatus());
  EXPECT_TRUE(receiver_->done());
}

TEST_F(KeptFilesTest, ADamagedFileIsNoticedOnArrivalAndReported) {
  const std::string id = copies_->Acquire(0)->id();
  Rot(theirs_, "/copies/" + id + "/2.sst");
  EXPECT_TRUE(absl::IsDataLoss(Connect()));
  EXPECT_EQ(parts_, 5);
  NewSender();
  EXPECT_EQ(PartsToFinish(), 6);
  EXPECT_EQ(damaged_id_, id);
}

TEST_F(KeptFilesTest, FilesOfAnEarlierProcessAreVerified) {
  ASSERT_EQ(Connect(1 + 5), absl::OkStatus());
  Rot(ours_, paths_.incoming() + "/1.sst");
  NewReceiver();
  ASSERT_TRUE(absl::IsDataLoss(Connect()));
  EXPECT_FALSE(*ours_.Exists(paths_.intent()));
  EXPECT_EQ(PartsToFinish(), 3);
  EXPECT_EQ(damaged_id_, "") << "the sender would read its whole copy";
}

TEST_F(KeptFilesTest, TheInstalledSnapshotGivesTheFilesThatItStillHas) {
  InstallAll();
  ASSERT_TRUE(ours_.Remove(paths_.state() + "/2.sst").ok());
  EXPECT_EQ(PartsToFinish(), 2 + 1);
}

TEST_F(KeptFilesTest, ADamagedFileOfTheStateIsFetched) {
  InstallAll();
  Rot(ours_, paths_.state() + "/2.sst");
  ASSERT_TRUE(absl::IsDataLoss(Connect()));
  NewSender();
  EXPECT_EQ(PartsToFinish(), 2 + 1);
}

TEST_F(KeptFilesTest, ADiskThatFillsCostsOnlyTheFileUnderWay) {
  ours_.faults().Fail(FsOp::kWrite, "/3.sst.part", 1, absl::ResourceExhaustedError("full"));
  EXPECT_TRUE(absl::IsResourceExhausted(Connect()));
  NewSender();
  EXPECT_EQ(PartsToFinish(), 3 + 1);
}

TEST_F(KeptFilesTest, ADiskThatStaysFullGetsItsRoomBack) {
  ASSERT_EQ(Connect(1 + 5), absl::OkStatus());
  ours_.SetCapacity(ReceiverOptions().reserve_bytes + 300);
  NewSender();
  EXPECT_TRUE(absl::IsResourceExhausted(Connect()));
  EXPECT_THAT(*ours_.List(paths_.incoming()), ::testing::ElementsAre("SNAPSHOT"));
  ours_.SetCapacity(DiskImage::kUnlimited);
  EXPECT_EQ(PartsToFinish(), 9);
}

TEST_F(KeptFilesTest, APowerFailureAtAnyCallMixesNoSnapshots) {
  Random random(1);
  constexpr int kCrashesPerCall = 20;
  bool finished = false;
  for (int run = 0; !finished && !HasFailure(); ++run) {
    SCOPED_TRACE(run);
    ASSERT_TRUE(DropIncoming(ours_, paths_).ok());
    SetFiles();
    NewSender();
    NewReceiver();
    StageAll();
    ChangeFiles();
    NewReceiver();
    ours_.faults().StopAfter(run / kCrashesPerCall);
    finished = Offer().ok() && Connect().ok();
    NewReceiver();
    ours_.Crash(random);
    ASSERT_EQ(Offer(), absl::OkStatus());
    EXPECT_LE(PartsToFinish(), 2 + 1);
  }
}

}  // namespace
}  // namespace kdb::snapshot
