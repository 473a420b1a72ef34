#include "pkg/datadir/data_directory.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "pkg/base/damage.h"
#include "pkg/base/log_trouble.h"
#include "pkg/datadir/quarantine.h"
#include "pkg/testing/disk/memory_file_system.h"

namespace kdb::datadir {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;

class DataDirectoryTest : public ::testing::Test {
 protected:
  std::unique_ptr<DataDirectory> Open() {
    auto directory = DataDirectory::Open(fs_, "/data", ServerKind::kKv, random_);
    EXPECT_TRUE(directory.ok()) << directory.status();
    return *std::move(directory);
  }
  static catalog::BirthCertificate Certificate(const std::string& uuid) {
    catalog::BirthCertificate certificate;
    certificate.set_cluster_id("c1");
    certificate.set_gid(7);
    catalog::Member& member = *certificate.add_members();
    member.set_id(1);
    member.set_uuid(uuid);
    return certificate;
  }

  MemoryFileSystem fs_;
  Random random_{1};
};

TEST_F(DataDirectoryTest, BelongsToOneProcess) {
  auto directory = Open();
  EXPECT_TRUE(absl::IsFailedPrecondition(
      DataDirectory::Open(fs_, "/data", ServerKind::kKv, random_).status()));
  directory.reset();
  Open();
}

TEST_F(DataDirectoryTest, ABirthOutlivesAPowerFailure) {
  auto directory = Open();
  EXPECT_FALSE(directory->identity().birth.has_value());
  ASSERT_TRUE(directory->AcceptBirth(Certificate(directory->identity().uuid)).ok());
  EXPECT_EQ(directory->identity().self()->id(), 1u);
  directory.reset();
  fs_.Crash();
  EXPECT_EQ(Open()->identity().self()->id(), 1u);
}

TEST_F(DataDirectoryTest, ACertificateOfAnotherChangesNothing) {
  auto directory = Open();
  EXPECT_TRUE(absl::IsFailedPrecondition(directory->AcceptBirth(Certificate("other"))));
  EXPECT_FALSE(directory->identity().birth.has_value());
}

TEST_F(DataDirectoryTest, QuarantineIsForEverAndKeepsTheFirstReason) {
  auto directory = Open();
  EXPECT_TRUE(directory->Quarantined().ok());
  EXPECT_THAT(
      directory->EnterQuarantine(DamageError("a bad block")).ToString(),
      AllOf(HasSubstr("/data is in quarantine: a bad block"), HasSubstr("kdbctl member replace")));
  const absl::Status first = directory->Quarantined();
  EXPECT_TRUE(absl::IsDataLoss(first)) << first;
  EXPECT_EQ(directory->EnterQuarantine(DamageError("what came of it")), first);
  directory.reset();
  fs_.Crash();
  EXPECT_EQ(Open()->Quarantined(), first);
}

TEST_F(DataDirectoryTest, TheQuarantineOfALostEndCanBeLifted) {
  ASSERT_TRUE(LiftQuarantineOfLostEnd(fs_, "/data").ok());
  auto directory = Open();
  EXPECT_THAT(directory->EnterQuarantine(DamageError(kLostLogEnd)).ToString(),
              AllOf(HasSubstr("kdbctl member replace"), HasSubstr("--accept-data-loss")));
  EXPECT_TRUE(absl::IsFailedPrecondition(LiftQuarantineOfLostEnd(fs_, "/data")));
  directory.reset();
  ASSERT_TRUE(LiftQuarantineOfLostEnd(fs_, "/data").ok());
  fs_.Crash();
  EXPECT_TRUE(Open()->Quarantined().ok());
}

TEST_F(DataDirectoryTest, AQuarantineNamesTheWayBackForFileCopies) {
  EXPECT_THAT(Open()->EnterQuarantine(DamageError(kLostLogEnd)).ToString(),
              AllOf(HasSubstr("kdbctl rescue"), HasSubstr("kdbctl recover"),
                    HasSubstr("#start-from-file-copies")));
}

TEST_F(DataDirectoryTest, NoOtherQuarantineIsLifted) {
  ASSERT_FALSE(Open()->EnterQuarantine(DamageError("a bad block")).ok());
  ASSERT_TRUE(LiftQuarantineOfLostEnd(fs_, "/data").ok());
  EXPECT_FALSE(Open()->Quarantined().ok());
}

TEST_F(DataDirectoryTest, TheOnlyCopyOfLostWritesIsToBeKept) {
  ASSERT_FALSE(Open()->EnterQuarantine(DamageError("a bad table")).ok());
  const std::string said = Open()->EnterQuarantine(DamageError(kHasLostWrites)).ToString();
  EXPECT_THAT(said, HasSubstr("Do not empty"));
  EXPECT_THAT(said, ::testing::Not(HasSubstr("member replace")));
}

TEST_F(DataDirectoryTest, ADamagedNoteCounts) {
  ASSERT_FALSE(Open()->EnterQuarantine(DamageError("a bad block")).ok());
  ASSERT_TRUE(FlipBit(fs_, "/data/quarantine", 50).ok());
  EXPECT_THAT(Open()->Quarantined().ToString(), HasSubstr("the reason cannot be read"));
}

TEST_F(DataDirectoryTest, AQuarantineThatIsNotDurableIsNone) {
  auto directory = Open();
  fs_.faults().Fail(FsOp::kSync, "quarantine", 0, absl::DataLossError("EIO"));
  const absl::Status entered = directory->EnterQuarantine(DamageError("a bad block"));
  EXPECT_THAT(entered.ToString(),
              AllOf(HasSubstr("could not be quarantined"), HasSubstr("a bad block")));
  EXPECT_TRUE(directory->Quarantined().ok());
}

}  // namespace
}  // namespace kdb::datadir
