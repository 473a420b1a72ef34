// A whole transfer, without a connection: the receiver's questions are put to another member's
// copies.
#include "pkg/snapshot/receiver.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "pkg/snapshot/receiver_fixture_test.h"

namespace kdb::snapshot {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::SizeIs;

TEST_F(ReceiverTest, FetchesAllInPartsWithinTheWindow) {
  ASSERT_EQ(Connect(), absl::OkStatus());
  ExpectFetched();
  EXPECT_EQ(parts_, 5);
  EXPECT_EQ(most_waiting_, 3u);
  EXPECT_EQ(receiver_->progress().staged_bytes, 351u);
  EXPECT_EQ(receiver_->progress().total_bytes, 351u);
}

TEST_F(ReceiverTest, GoesOnAfterEveryInterruption) {
  for (int connections = 0; !receiver_->done(); ++connections) {
    ASSERT_LT(connections, 10);
    ASSERT_EQ(Connect(2), absl::OkStatus());  // the manifest, and a part
  }
  ExpectFetched();
  EXPECT_EQ(parts_, 5);
}

TEST_F(ReceiverTest, GoesOnBehindWholeFilesAfterARestart) {
  ASSERT_EQ(Connect(1 + 3), absl::OkStatus());  // the manifest, and all of "a"
  ours_.Crash();
  NewReceiver();
  parts_ = 0;
  ASSERT_EQ(Connect(), absl::OkStatus());
  EXPECT_EQ(parts_, 2);
  ExpectFetched();
}

TEST_F(ReceiverTest, BeginsAnewWhenTheCopyIsGone) {
  ASSERT_EQ(Connect(1 + 3), absl::OkStatus());
  NewSender();
  parts_ = 0;
  ASSERT_EQ(Connect(), absl::OkStatus());
  EXPECT_EQ(parts_, 5);
  ExpectFetched();
}

TEST_F(ReceiverTest, WhatIsNotTheStateItShouldBeIsThrownAway) {
  verdict_ = absl::DataLossError("a bit flipped");
  EXPECT_EQ(Connect(), verdict_.status());
  EXPECT_FALSE(receiver_->done());
  EXPECT_FALSE(*ours_.Exists(paths_.incoming()));
  EXPECT_FALSE(*ours_.Exists(paths_.intent()));

  verdict_ = true;
  ASSERT_EQ(Connect(), absl::OkStatus());
  ExpectFetched();
}

TEST_F(ReceiverTest, WhatCannotBeVerifiedNowIsNotFetchedAgain) {
  verdict_ = absl::UnavailableError("too many open files");
  EXPECT_EQ(Connect(), verdict_.status());
  EXPECT_EQ(Connect(), verdict_.status());
  verdict_ = true;
  ASSERT_EQ(Connect(), absl::OkStatus());
  EXPECT_EQ(damaged_id_, "");
  EXPECT_EQ(parts_, 5);
  ExpectFetched();
}

// Its copy may be gone: verifying takes longer than it is kept.
TEST_F(ReceiverTest, NobodyIsAskedForWhatIsWhole) {
  verdict_ = absl::UnavailableError("too many open files");
  EXPECT_EQ(Connect(), verdict_.status());
  NewSender();
  EXPECT_THAT(*receiver_->Open(50), IsEmpty());
  ours_.Crash();
  NewReceiver();
  EXPECT_THAT(*receiver_->Open(51), SizeIs(1)) << "it is too old";
  EXPECT_FALSE(receiver_->whole());
  verdict_ = true;
  ASSERT_EQ(Connect(0), absl::OkStatus());
  ExpectFetched();
}

TEST_F(ReceiverTest, TheLastFileIsVerifiedBeforeAnythingIsRecorded) {
  verdict_ = false;  // more are left
  auto asked = *receiver_->Open(40);
  for (size_t i = 0; i < asked.size(); ++i) {
    const auto more = *receiver_->OnReply(*Answer(asked[i]));
    asked.insert(asked.end(), more.begin(), more.end());
  }
  ASSERT_TRUE(receiver_->whole());
  for (int i = 0; i < 3; ++i) ASSERT_EQ(receiver_->VerifyOrCommit(), absl::OkStatus());
  verdict_ = true;
  ASSERT_EQ(receiver_->VerifyOrCommit(), absl::OkStatus());
  EXPECT_FALSE(receiver_->done());
  EXPECT_FALSE(*ours_.Exists(paths_.intent()));
  ASSERT_EQ(receiver_->VerifyOrCommit(), absl::OkStatus());
  ExpectFetched();
}

TEST_F(ReceiverTest, WhatItsSenderFoundWholeWasDamagedHere) {
  verdict_ = absl::DataLossError("a bit flipped");
  EXPECT_EQ(Connect(), verdict_.status());
  ASSERT_EQ(Connect(2), absl::OkStatus());  // the sender is told, and the link breaks
  const absl::Status second = Connect();
  EXPECT_TRUE(absl::IsDataLoss(second)) << second;
  EXPECT_THAT(std::string(second.message()),
              AllOf(HasSubstr("a bit flipped"), HasSubstr("this member's own disk or memory"),
                    HasSubstr("kdbctl member replace")));
  // Another sender has not looked.
  ASSERT_EQ(Connect(2), absl::OkStatus());
  NewSender();
  EXPECT_EQ(Connect(), verdict_.status());
}

TEST_F(ReceiverTest, TheSenderHearsOnceWhichSnapshotWasDamaged) {
  verdict_ = absl::DataLossError("a bit flipped");
  EXPECT_EQ(Connect(), verdict_.status());
  EXPECT_EQ(damaged_id_, "");
  const std::string id = theirs_.List("/copies")->front();
  EXPECT_EQ((*receiver_->Open(40))[0].open().damaged_id(), id);  // and the link breaks
  ASSERT_EQ(Connect(2), absl::OkStatus());
  EXPECT_EQ(damaged_id_, id);
  ASSERT_EQ(Connect(2), absl::OkStatus());
  EXPECT_EQ(damaged_id_, "");
}

// A member's log must not meet a disk that its snapshot has filled.
TEST_F(ReceiverTest, NothingIsFetchedThatWouldFillTheDisk) {
  const uint64_t reserve = ReceiverOptions().reserve_bytes;
  ours_.SetCapacity(reserve + 300);
  EXPECT_TRUE(absl::IsResourceExhausted(Connect()));
  EXPECT_EQ(parts_, 0);
  ours_.SetCapacity(reserve + 1000);
  ASSERT_EQ(Connect(1 + 3), absl::OkStatus());
  // What is here is not missing.
  ours_.SetCapacity(reserve + 700);
  ASSERT_EQ(Connect(), absl::OkStatus());
  ExpectFetched();
}

TEST_F(ReceiverTest, AnOldCopyIsNotResumed) {
  ASSERT_EQ(Connect(1 + 3), absl::OkStatus());
  EXPECT_TRUE(absl::IsUnavailable(Connect(100, 51)));
  EXPECT_FALSE(receiver_->done());
}

TEST_F(ReceiverTest, WhatWasNotAskedForEndsTheConnection) {
  auto asked = *receiver_->Open(40);
  raftpb::SnapshotReply data;
  data.mutable_data()->set_content("x");
  EXPECT_TRUE(absl::IsInvalidArgument(receiver_->OnReply(data).status()));

  raftpb::SnapshotReply manifest = *Answer(asked[0]);
  asked = *receiver_->OnReply(manifest);
  ASSERT_THAT(asked, SizeIs(3));
  EXPECT_TRUE(absl::IsInvalidArgument(receiver_->OnReply(manifest).status()));
  auto second = receiver_->OnReply(*Answer(asked[1]));
  EXPECT_THAT(std::string(second.status().message()), HasSubstr("the request was for file"));

  ASSERT_EQ(Connect(), absl::OkStatus());
  ExpectFetched();
}

// Else nothing would be waited for, and nothing asked.
TEST_F(ReceiverTest, AShorterPartEndsTheConnection) {
  auto asked = *receiver_->OnReply(*Answer((*receiver_->Open(40))[0]));
  for (size_t bytes : {0, 99}) {
    raftpb::SnapshotReply part = *Answer(asked[0]);
    part.mutable_data()->mutable_part()->set_bytes(static_cast<uint32_t>(bytes));
    part.mutable_data()->mutable_content()->resize(bytes);
    EXPECT_TRUE(absl::IsInvalidArgument(receiver_->OnReply(part).status()));
  }
  ASSERT_EQ(Connect(), absl::OkStatus());
  ExpectFetched();
}

TEST_F(ReceiverTest, AnotherGroupsSnapshotIsRefused) {
  raftpb::SnapshotReply reply = *Answer((*receiver_->Open(40))[0]);
  reply.mutable_manifest()->set_gid(2);
  EXPECT_THAT(std::string(receiver_->OnReply(reply).status().message()),
              HasSubstr("a snapshot of group 2"));
  reply = *Answer((*receiver_->Open(40))[0]);
  reply.mutable_manifest()->mutable_files(0)->set_name("../identity");
  EXPECT_TRUE(absl::IsInvalidArgument(receiver_->OnReply(reply).status()));
  reply = *Answer((*receiver_->Open(40))[0]);
  reply.mutable_manifest()->mutable_meta()->set_index(39);
  EXPECT_THAT(std::string(receiver_->OnReply(reply).status().message()), HasSubstr("at least 40"));
}

TEST_F(ReceiverTest, AFullDiskEndsTheConnectionAndLaterItGoesOn) {
  ours_.faults().Fail(FsOp::kWrite, "/c.part", 0, absl::ResourceExhaustedError("full"));
  EXPECT_TRUE(absl::IsResourceExhausted(Connect()));
  EXPECT_FALSE(receiver_->done());
  ASSERT_EQ(Connect(), absl::OkStatus());
  ExpectFetched();
}

TEST_F(ReceiverTest, AnEmptyStateIsASnapshotToo) {
  files_.clear();
  ASSERT_EQ(Connect(), absl::OkStatus());
  ExpectFetched();
}

}  // namespace
}  // namespace kdb::snapshot
