#include "pkg/backup/successors.h"

#include <gmock/gmock.h>

#include "pkg/backup/fake_cluster_test.h"

namespace kdb::backup {
namespace {

class SuccessorsTest : public ArchiveFixture {
 protected:
  static std::string IdOf(char digit) { return std::string(36, digit); }
  void RestoreInto(char source, char successor, bool backs_up) {
    Repository from(store_, IdOf(source)), to(store_, IdOf(successor));
    ASSERT_EQ(RecordSuccessor(from, to.cluster_id()), absl::OkStatus());
    if (!backs_up) return;
    ASSERT_EQ(to.Write(Repository::BackupName("20270101-000000-0000"), backuppb::Manifest()),
              absl::OkStatus());
  }
};

TEST_F(SuccessorsTest, OnlyClustersWithBackupsOfTheirOwnCount) {
  RestoreInto('1', '2', /*backs_up=*/false);
  EXPECT_THAT(FindSuccessors(store_, IdOf('1')).value(), ::testing::IsEmpty());
  RestoreInto('1', '3', /*backs_up=*/true);
  RestoreInto('3', '4', /*backs_up=*/true);
  EXPECT_THAT(FindSuccessors(store_, IdOf('1')).value(),
              ::testing::ElementsAre(IdOf('3'), IdOf('4')));
  EXPECT_THAT(FindSuccessors(store_, IdOf('4')).value(), ::testing::IsEmpty());
}

}  // namespace
}  // namespace kdb::backup
