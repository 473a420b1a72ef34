// When a member starts and stops, over births, restarts, damage and the end of its server.
#include "pkg/member/member_host.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <optional>

#include "pkg/testing/disk/memory_file_system.h"

namespace kdb::member {
namespace {

using ::testing::HasSubstr;

// Counts those that run.
struct FakeMember {
  FakeMember(std::atomic<int>& running, const std::function<void()>& stopping)
      : running(running), stopping(stopping) {
    ++running;
  }
  ~FakeMember() {
    if (stopping) stopping();
    --running;
  }
  std::atomic<int>& running;
  const std::function<void()>& stopping;
};

class MemberHostTest : public ::testing::Test {
 protected:
  MemberHostTest() { Open(); }

  // A new process on the directory.
  void Open() {
    host_.reset();
    directory_.reset();
    metrics_ = std::make_unique<obs::Registry>();
    directory_ = *datadir::DataDirectory::Open(fs_, "/data", datadir::ServerKind::kKv, random_);
    host_.emplace(MemberHost<FakeMember>::Parts{
        .directory = *directory_,
        .metrics = *metrics_,
        .logger = obs::NullLogger(),
        .start = [this](const datadir::Identity& self) { return Start(self); },
        .started = [this] { EXPECT_NE(host_->Use(), nullptr); },
        .end = [this](const absl::Status& why) { end_ = why; },
        .keep_vote = [this](FakeMember&) { has_vote_ = true; },
        .start_voter =
            [this] {
              EXPECT_EQ(running_, 0);
              return has_vote_ ? std::make_unique<FakeMember>(voting_, stopping_) : nullptr;
            },
        .drop_vote = [this](const absl::Status&) { has_vote_ = false; }});
  }
  absl::StatusOr<std::unique_ptr<FakeMember>> Start(const datadir::Identity& identity) {
    EXPECT_TRUE(identity.birth.has_value());
    EXPECT_EQ(running_, 0);
    ++starts_;
    if (starting_) starting_();
    if (!answer_.ok()) return answer_;
    return std::make_unique<FakeMember>(running_, stopping_);
  }
  catalog::BirthCertificate Certificate() const {
    catalog::BirthCertificate certificate;
    certificate.set_cluster_id("c1");
    certificate.set_gid(7);
    catalog::Member& member = *certificate.add_members();
    member.set_id(1);
    member.set_uuid(directory_->identity().uuid);
    return certificate;
  }
  absl::Status Fence() {
    std::promise<absl::Status> result;
    host_->Fence([&result](const absl::Status& fenced) { result.set_value(fenced); });
    return result.get_future().get();
  }
  // Returns when what was asked for before has happened.
  void Settle() { host_->StartIfBorn().IgnoreError(); }

  MemoryFileSystem fs_;
  Random random_{1};
  absl::Status answer_;  // of a member's start
  std::function<void()> starting_, stopping_;
  std::atomic<int> starts_ = 0;
  std::atomic<int> running_ = 0;
  std::atomic<int> voting_ = 0;
  bool has_vote_ = false;  // as on the disk
  absl::Status end_;
  std::unique_ptr<obs::Registry> metrics_;
  std::unique_ptr<datadir::DataDirectory> directory_;
  std::optional<MemberHost<FakeMember>> host_;
};

TEST_F(MemberHostTest, ABirthStartsTheMemberOnce) {
  EXPECT_TRUE(host_->StartIfBorn().ok());
  EXPECT_EQ(starts_, 0);
  EXPECT_TRUE(host_->AcceptBirth(Certificate()).ok());
  EXPECT_TRUE(host_->AcceptBirth(Certificate()).ok());
  EXPECT_EQ(starts_, 1);
  Open();
  EXPECT_EQ(running_, 0);
  EXPECT_TRUE(host_->StartIfBorn().ok());
  EXPECT_EQ(running_, 1);
}

TEST_F(MemberHostTest, ACertificateOfAnotherStartsNothing) {
  catalog::BirthCertificate certificate = Certificate();
  certificate.mutable_members(0)->set_uuid("other");
  EXPECT_TRUE(absl::IsFailedPrecondition(host_->AcceptBirth(certificate)));
  EXPECT_EQ(starts_, 0);
  EXPECT_TRUE(end_.ok()) << end_;
}

TEST_F(MemberHostTest, ABirthThatIsHeldIsAcceptedWhileTheMemberStarts) {
  std::promise<void> began, may_end;
  starting_ = [&] {
    began.set_value();
    may_end.get_future().wait();
  };
  const catalog::BirthCertificate certificate = Certificate();
  auto first = std::async(std::launch::async, [&] { return host_->AcceptBirth(certificate); });
  began.get_future().wait();
  EXPECT_TRUE(host_->AcceptBirth(certificate).ok());
  may_end.set_value();
  EXPECT_TRUE(first.get().ok());
  EXPECT_EQ(starts_, 1);
}

// Threads that complete the calls of a member must not wait for its host.
TEST_F(MemberHostTest, ABirthThatStartsAMemberHoldsNobodyUp) {
  std::promise<void> may_start;
  starting_ = [&] { may_start.get_future().wait(); };
  std::promise<absl::Status> accepted;
  host_->AcceptBirth(Certificate(), [&](const absl::Status& s) { accepted.set_value(s); });
  may_start.set_value();
  EXPECT_TRUE(accepted.get_future().get().ok());
  EXPECT_EQ(starts_, 1);
}

TEST_F(MemberHostTest, ABirthIsRefusedWhileADamagedMemberStops) {
  ASSERT_TRUE(host_->AcceptBirth(Certificate()).ok());
  std::promise<void> began, may_end;
  stopping_ = [&] {
    began.set_value();
    may_end.get_future().wait();
  };
  host_->Fail(DamageError("a bad block"));
  began.get_future().wait();
  EXPECT_THAT(host_->AcceptBirth(Certificate()).ToString(), HasSubstr("quarantine: a bad block"));
  may_end.set_value();
  Settle();
}

TEST_F(MemberHostTest, AMemberThatDoesNotStartEndsTheProcess) {
  answer_ = absl::DataLossError("EIO");
  EXPECT_EQ(host_->AcceptBirth(Certificate()), answer_);
  EXPECT_EQ(end_, answer_);
  // Its birth is durable.
  answer_ = absl::OkStatus();
  Open();
  EXPECT_TRUE(host_->StartIfBorn().ok());
  EXPECT_EQ(running_, 1);
}

TEST_F(MemberHostTest, ARestartIsOneOfTheMemberAlone) {
  ASSERT_TRUE(host_->AcceptBirth(Certificate()).ok());
  host_->Restart();
  Settle();
  EXPECT_EQ(starts_, 2);
  EXPECT_EQ(running_, 1);
}

TEST_F(MemberHostTest, DamageStopsTheMemberForEver) {
  ASSERT_TRUE(host_->AcceptBirth(Certificate()).ok());
  host_->Fail(DamageError("a bad block"));
  host_->Restart();
  Settle();
  EXPECT_EQ(running_, 0);
  EXPECT_TRUE(end_.ok()) << end_;
  EXPECT_THAT(host_->AcceptBirth(Certificate()).ToString(), HasSubstr("quarantine: a bad block"));
  Open();
  EXPECT_TRUE(host_->StartIfBorn().ok());  // the server stays, and says why
  EXPECT_EQ(starts_, 1);
}

TEST_F(MemberHostTest, DamagedTablesLeaveALogVoterUntilTheFence) {
  ASSERT_TRUE(host_->AcceptBirth(Certificate()).ok());
  EXPECT_FALSE(host_->HasClosedState());
  host_->Fail(WithContext("reading", storage::TableDamageError("a bad block")));
  host_->Fail(storage::TableDamageError("another one"));
  Settle();
  EXPECT_EQ(host_->Use(), nullptr);
  EXPECT_TRUE(host_->HasClosedState());
  EXPECT_EQ(voting_, 1);
  Open();
  EXPECT_EQ(voting_, 0);
  Settle();
  EXPECT_EQ(voting_, 1);
  ASSERT_TRUE(Fence().ok());
  EXPECT_EQ(voting_, 0);
  Open();
  Settle();
  EXPECT_EQ(voting_, 0);
}

TEST_F(MemberHostTest, OtherDamageBeforeOrAfterEndsTheVote) {
  ASSERT_TRUE(host_->AcceptBirth(Certificate()).ok());
  host_->Fail(storage::TableDamageError("a bad block"));
  host_->Fail(DamageError("a bad record in the log"));
  host_->Fail(storage::TableDamageError("another block"));
  Settle();
  EXPECT_EQ(voting_, 0);
  EXPECT_FALSE(has_vote_);
}

TEST_F(MemberHostTest, ALogVoterThatFailsNeverVotesAgainAndTheServerStays) {
  ASSERT_TRUE(host_->AcceptBirth(Certificate()).ok());
  host_->Fail(storage::TableDamageError("a bad block"));
  host_->FailVoter(absl::DataLossError("EIO"));
  Settle();
  EXPECT_EQ(voting_, 0);
  EXPECT_FALSE(has_vote_);
  EXPECT_TRUE(end_.ok()) << end_;
}

TEST_F(MemberHostTest, DamageThatAStartMeetsStopsTheMemberForEver) {
  answer_ = DamageError("a bad record");
  EXPECT_THAT(host_->AcceptBirth(Certificate()).ToString(), HasSubstr("quarantine: a bad record"));
  EXPECT_TRUE(end_.ok()) << end_;
  answer_ = absl::OkStatus();
  EXPECT_TRUE(host_->StartIfBorn().ok());
  EXPECT_EQ(starts_, 1);
}

TEST_F(MemberHostTest, WhatIsNoDamageEndsTheProcessAndMayBeOverThen) {
  ASSERT_TRUE(host_->AcceptBirth(Certificate()).ok());
  host_->Fail(absl::DataLossError("EIO"));
  EXPECT_EQ(end_, absl::DataLossError("EIO"));
  Open();
  EXPECT_TRUE(host_->StartIfBorn().ok());
  EXPECT_EQ(running_, 1);
}

TEST_F(MemberHostTest, WithoutAQuarantineTheProcessEnds) {
  ASSERT_TRUE(host_->AcceptBirth(Certificate()).ok());
  fs_.faults().Fail(FsOp::kSync, "quarantine", 0, absl::DataLossError("EIO"));
  host_->Fail(DamageError("a bad block"));
  Settle();
  EXPECT_THAT(end_.ToString(), HasSubstr("could not be quarantined"));
}

TEST_F(MemberHostTest, DamageThatIsFoundAtTheEndCountsAtTheNextStart) {
  ASSERT_TRUE(host_->AcceptBirth(Certificate()).ok());
  host_->Close();
  host_->Fail(DamageError("a bad block"));
  Open();
  EXPECT_THAT(directory_->Quarantined().ToString(), HasSubstr("quarantine: a bad block"));
}

TEST_F(MemberHostTest, NothingStartsOnceItIsClosed) {
  ASSERT_TRUE(host_->AcceptBirth(Certificate()).ok());
  std::unique_ptr<FakeMember> member = host_->Close();
  EXPECT_NE(member, nullptr);
  host_->Restart();
  EXPECT_TRUE(absl::IsUnavailable(host_->StartIfBorn()));
  EXPECT_EQ(starts_, 1);
  member.reset();
}

TEST_F(MemberHostTest, AFenceIsWrittenBetweenTheStopAndTheNextStart) {
  ASSERT_TRUE(host_->AcceptBirth(Certificate()).ok());
  stopping_ = [this] { EXPECT_FALSE(directory_->abandoned()); };
  starting_ = [this] { EXPECT_TRUE(directory_->abandoned()); };
  for (int i = 0; i < 2; ++i) EXPECT_TRUE(Fence().ok());
  EXPECT_EQ(starts_, 2);
  stopping_ = nullptr;
  host_.reset();
  directory_.reset();
  fs_.Crash();
  Open();
  EXPECT_TRUE(directory_->abandoned());
}

TEST_F(MemberHostTest, AQuarantinedDirectoryIsFencedAndStartsNoMember) {
  ASSERT_TRUE(host_->AcceptBirth(Certificate()).ok());
  host_->Fail(DamageError("a bad block"));
  EXPECT_TRUE(Fence().ok());
  EXPECT_TRUE(directory_->abandoned());
  EXPECT_EQ(running_, 0);
}

TEST_F(MemberHostTest, AFenceNeedsNoRoomOnTheDisk) {
  ASSERT_TRUE(host_->AcceptBirth(Certificate()).ok());
  const FileSystem::Space space = fs_.DiskSpace("/data").value();
  fs_.SetCapacity(space.total_bytes - space.available_bytes);
  EXPECT_TRUE(Fence().ok());
}

TEST_F(MemberHostTest, AFenceThatIsNotDurableEndsTheProcess) {
  ASSERT_TRUE(host_->AcceptBirth(Certificate()).ok());
  fs_.faults().Fail(FsOp::kSync, "abandoned", 0, absl::DataLossError("EIO"));
  EXPECT_THAT(Fence().ToString(), HasSubstr("fencing the member"));
  EXPECT_FALSE(end_.ok());
  EXPECT_EQ(running_, 0);
}

}  // namespace
}  // namespace kdb::member
