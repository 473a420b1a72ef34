#include "pkg/backup/take/demotion_watch.h"

#include <gmock/gmock.h>

#include "pkg/backup/fake_cluster_test.h"
#include "pkg/backup/fence.h"
#include "pkg/backup/marks.h"
#include "pkg/backup/take/prune.h"

namespace kdb::backup {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

class DemotionWatchTest : public ArchiveFixture {
 protected:
  static constexpr char kSuccessor[] = "00000000-0000-4000-8000-00000000000b";

  DemotionWatchTest() { cluster_.catalog.set_apply_level(8); }

  void Demote(uint64_t index) {
    cluster_.catalog.mutable_demotion()->set_index(index);
    for (const uint64_t gid : {1, 2}) cluster_.group(gid).closed_for = index;
  }
  // Returns the last recovery point in the store.
  backuppb::Mark Stored() {
    backuppb::Marks marks;
    const MarkSpan last = repository_.ListMarks().value().back();
    EXPECT_EQ(repository_.Read(Repository::NameOf(last), &marks), absl::OkStatus());
    return *marks.marks().rbegin();
  }
  bool NextIsFinal() {
    Pass(1);
    return Stored().has_demotion();
  }
  void StepAfterUpload() {
    watch_.NoteUpload(true);
    watch_.Step();
  }

  DemotionWatch watch_{{cluster_, repository_, *archiver_, clock_, replay_.logger}};
};

TEST_F(DemotionWatchTest, AMarkIsFinalOnlyIfEveryGroupHasClosedForThisDemotion) {
  Begin();
  Demote(7);
  cluster_.group(2).closed_for = 0;
  EXPECT_FALSE(NextIsFinal());
  cluster_.group(2).closed_for = 5;
  EXPECT_FALSE(NextIsFinal());
  cluster_.group(2).closed_for = 7;
  EXPECT_TRUE(NextIsFinal());
  cluster_.down = {"2.0"};
  EXPECT_FALSE(NextIsFinal());
  cluster_.down.clear();
  cluster_.catalog.mutable_rescue();
  EXPECT_FALSE(NextIsFinal());
  cluster_.catalog.clear_rescue();
  // A silent group without slots is not stale, but may have got some.
  cluster_.AddGroup();
  cluster_.down = {"3.0"};
  EXPECT_FALSE(NextIsFinal());
  cluster_.down.clear();
  cluster_.group(3).closed_for = 7;
  EXPECT_TRUE(NextIsFinal());
  cluster_.catalog.clear_demotion();
  EXPECT_FALSE(NextIsFinal());
}

TEST_F(DemotionWatchTest, AMarkWhoseLogIsMissingIsNotFinal) {
  Begin();
  Demote(7);
  cluster_.before = [](std::string_view method) {
    return method == "ReadLog" ? absl::UnavailableError("away") : absl::OkStatus();
  };
  Pass(40);
  EXPECT_TRUE(IsStale(Stored()));
  EXPECT_FALSE(Stored().has_demotion());
  EXPECT_EQ(archiver_->FinalPointMs(7), 0);
}

TEST_F(DemotionWatchTest, MetaHearsOfAFinalPointOnceItIsStored) {
  Begin();
  EXPECT_EQ(BackUpIfNeeded(), "");
  EXPECT_FALSE(archiver_->TakeUploadRequest());
  Demote(7);
  clock_.Advance(std::chrono::seconds(1));
  ASSERT_EQ(archiver_->TakeMark(), absl::OkStatus());
  EXPECT_TRUE(archiver_->TakeUploadRequest());
  watch_.Step();
  EXPECT_THAT(cluster_.role_steps, IsEmpty());
  ASSERT_EQ(archiver_->Upload(), absl::OkStatus());
  watch_.Step();
  ASSERT_EQ(cluster_.role_steps.size(), 1);
  EXPECT_EQ(cluster_.role_steps[0].note_final().demotion(), 7);
  EXPECT_EQ(cluster_.role_steps[0].note_final().time_ms(), Stored().time_ms());
  EXPECT_EQ(Restored({.at_ms = Stored().time_ms()}).value(), cluster_.Served());

  EXPECT_TRUE(NextIsFinal());
  EXPECT_FALSE(archiver_->TakeUploadRequest());
  Demote(9);
  EXPECT_EQ(archiver_->FinalPointMs(9), 0);
  Pass(1);
  EXPECT_TRUE(archiver_->TakeUploadRequest());
}

TEST_F(DemotionWatchTest, AFinalPointCountsOnlyAfterABackup) {
  Demote(7);
  Begin();
  EXPECT_EQ(BackUpIfNeeded(), "");
  EXPECT_EQ(archiver_->FinalPointMs(7), 0);
  Pass(1);
  EXPECT_EQ(archiver_->FinalPointMs(7), Stored().time_ms());
}

TEST_F(DemotionWatchTest, ItReportsOnlyWhileUploadsWorkAndFromItsLevelOn) {
  Begin();
  EXPECT_EQ(BackUpIfNeeded(), "");
  cluster_.catalog.set_apply_level(7);
  StepAfterUpload();
  EXPECT_EQ(cluster_.archive_reports, 0);
  cluster_.catalog.set_apply_level(8);
  StepAfterUpload();
  watch_.Step();
  EXPECT_EQ(cluster_.archive_reports, 1);
  clock_.Advance(DemotionWatch::kLookEvery);
  watch_.Step();
  EXPECT_EQ(cluster_.archive_reports, 2);
  watch_.NoteUpload(false);
  watch_.Step();
  EXPECT_EQ(cluster_.archive_reports, 2);
}

TEST_F(DemotionWatchTest, ItReportsOnlyWhileTheLogHasABackupAndThenAtOnce) {
  Pass(1);
  StepAfterUpload();
  EXPECT_EQ(cluster_.archive_reports, 0);
  BackUp();
  EXPECT_EQ(BackUpIfNeeded(), "");
  watch_.Step();
  EXPECT_EQ(cluster_.archive_reports, 1);
  for (int i = 0; i < 3; ++i) cluster_.Run("FLUSHALL");
  cluster_.group(1).cut = cluster_.group(1).log.size();
  Pass(3);
  ASSERT_THAT(log_.str(), HasSubstr("the archive has a gap"));
  StepAfterUpload();
  EXPECT_EQ(cluster_.archive_reports, 1);
}

TEST_F(DemotionWatchTest, NoMarkAfterAFinalOneLooksLikeAnUndo) {
  Begin();
  Demote(7);
  ASSERT_TRUE(NextIsFinal());
  const int64_t final_ms = Stored().time_ms();
  for (const uint64_t gid : {1, 2}) cluster_.group(gid).closed_for = 0;  // as new groups are
  Pass(1);
  EXPECT_EQ(Stored().time_ms(), final_ms);
  cluster_.catalog.clear_demotion();
  EXPECT_FALSE(NextIsFinal());
}

TEST_F(DemotionWatchTest, ADemotedClusterFollowsOnlyTheFenceOfItsSuccessor) {
  Demote(7);
  cluster_.catalog.mutable_demotion()->set_successor(kSuccessor);
  ASSERT_EQ(WriteFence(repository_, "00000000-0000-4000-8000-00000000000a"), absl::OkStatus());
  StepAfterUpload();
  EXPECT_THAT(cluster_.role_steps, IsEmpty());
  EXPECT_THAT(log_.str(), HasSubstr("000a was promoted by force, but this cluster is demoted"));
  ASSERT_EQ(WriteFence(repository_, kSuccessor), absl::OkStatus());
  StepAfterUpload();
  ASSERT_EQ(cluster_.role_steps.size(), 1);
  EXPECT_EQ(cluster_.role_steps[0].demote().successor(), kSuccessor);
  cluster_.catalog.mutable_demotion()->set_fenced(true);
  StepAfterUpload();
  EXPECT_EQ(cluster_.role_steps.size(), 1);
}

TEST_F(DemotionWatchTest, AFenceDemotesTheClusterUnlessItIsVoided) {
  for (const char* name : {kSuccessor, "0-notes"}) {
    ASSERT_EQ(WriteFence(repository_, name), absl::OkStatus());
  }
  watch_.Step();  // before any upload
  ASSERT_EQ(cluster_.role_steps.size(), 1);
  EXPECT_EQ(cluster_.role_steps[0].demote().successor(), kSuccessor);
  EXPECT_TRUE(cluster_.role_steps[0].demote().fenced());
  cluster_.catalog.add_voided(kSuccessor);
  StepAfterUpload();
  EXPECT_EQ(cluster_.role_steps.size(), 1);
  EXPECT_THAT(log_.str(), HasSubstr("has voided its fence"));
}

TEST_F(DemotionWatchTest, RefusalsOnlyWarn) {
  Begin();
  EXPECT_EQ(BackUpIfNeeded(), "");
  cluster_.answer_to_reports = absl::UnavailableError("meta is away");
  store_.before = [](std::string_view, std::string_view name) {
    return name.find("promoted") != name.npos ? absl::PermissionDeniedError("no listing")
                                              : absl::OkStatus();
  };
  StepAfterUpload();
  EXPECT_THAT(log_.str(), HasSubstr("meta is away"));
  EXPECT_THAT(log_.str(), HasSubstr("no listing"));
  Pass(1);
  EXPECT_EQ(last_error_, absl::OkStatus());
}

TEST_F(DemotionWatchTest, PruneLeavesFencesAlone) {
  ASSERT_EQ(WriteFence(repository_, kSuccessor), absl::OkStatus());
  Begin();
  Pass(3);
  BackUp();
  clock_.Advance(std::chrono::hours(1));
  PruneOptions options;
  options.keep = options.grace = std::chrono::seconds(0);
  EXPECT_EQ(Prune(repository_, clock_.WallMillis(), options).value().backups.size(), 1);
  EXPECT_THAT(ListFences(repository_).value(), ElementsAre(kSuccessor));
}

}  // namespace
}  // namespace kdb::backup
