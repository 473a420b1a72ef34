// Planned, forced and drill promotions.
#include "pkg/backup/fence.h"
#include "pkg/backup/standby/fixture_test.h"

namespace kdb::backup {
namespace {

using ::testing::HasSubstr;

class PlannedPromotionTest : public StandbyTest {
 protected:
  static constexpr uint64_t kDemotion = 40;

  void ArchiveFinalPoint(const std::string& successor) {
    Pass(1);
    EditMarks([&](backuppb::Mark& mark) {
      mark.mutable_demotion()->set_index(kDemotion);
      mark.mutable_demotion()->set_successor(successor);
    });
    Replicate();
  }
};

TEST_F(PlannedPromotionTest, WaitsForTheFinalPoint) {
  BeginStandby();
  ASSERT_TRUE(Request(catalog::Standby::PLANNED).ok());
  Pass(3);
  CatchUp();
  EXPECT_THAT(replayer_->progress().activity(), HasSubstr("demote --successor " + standby_.id()));
  ArchiveFinalPoint(standby_.id());
  EXPECT_TRUE(PromotesTo(cluster_.Served()));
  EXPECT_THAT(ListFences(repository_).value(), ::testing::IsEmpty());
}

TEST_F(PlannedPromotionTest, NothingPromotesByItself) {
  BeginStandby();
  ArchiveFinalPoint(standby_.id());
  CatchUp();
  EXPECT_EQ(standby_.Role()->point_ms(), 0);
}

TEST_F(PlannedPromotionTest, RefusesTheFinalPointOfAnotherSuccessor) {
  BeginStandby();
  ASSERT_TRUE(Request(catalog::Standby::PLANNED).ok());
  ArchiveFinalPoint("another");
  CatchUp();
  EXPECT_THAT(Problem(), HasSubstr("demoted for cluster another, not for this standby"));
  EXPECT_EQ(standby_.Role()->point_ms(), 0);
}

TEST_F(PlannedPromotionTest, OnlyADrillTakesOverFromAnotherSuccessor) {
  BeginStandby();
  ArchiveFinalPoint("another");
  CatchUp();
  EXPECT_THAT(Problem(), HasSubstr("demoted for cluster another"));
  ASSERT_TRUE(Request(catalog::Standby::FORCED).ok());
  EXPECT_THAT(ProblemAfterWait(), HasSubstr("take over by a drill"));
  EXPECT_EQ(standby_.Role()->point_ms(), 0);
  ASSERT_TRUE(Request(catalog::Standby::DRILL).ok());
  EXPECT_TRUE(PromotesTo(cluster_.Served()));
}

TEST_F(PlannedPromotionTest, NeverUsesADemotionThatItHasRenounced) {
  BeginStandby();
  ArchiveFinalPoint(standby_.id());
  catalog::RoleStep step;
  step.mutable_renounce()->set_primary(repository_.cluster_id());
  step.mutable_renounce()->set_demotion(kDemotion);
  ASSERT_TRUE(standby_.ChangeRole(step).ok());
  ASSERT_TRUE(Request(catalog::Standby::PLANNED).ok());
  CatchUp();
  EXPECT_EQ(standby_.Role()->point_ms(), 0);
}

TEST_F(StandbyTest, CompletesAnOpenTransaction) {
  BeginStandby();
  const Attempt attempt = Commit();
  ASSERT_TRUE(MarkAfter(1000).ok());
  CatchUp();
  Finish(attempt);
  EXPECT_TRUE(ForcedGives(cluster_.Served()));
}

TEST_F(StandbyTest, BringsTheScriptsAtThePromotion) {
  BeginStandby();
  const std::string sha = cluster_.Run("SCRIPT LOAD return(7)").substr(5, 40);
  Pass(3);
  CatchUp();
  ASSERT_TRUE(ForcedGives(cluster_.Served()));
  EXPECT_EQ(standby_.groups.Run("SCRIPT EXISTS " + sha), "*1\r\n:1\r\n");
}

TEST_F(StandbyTest, AForcedPromotionTakesWhatHasArrivedAndFences) {
  BeginStandby();
  Pass(60);
  Replicate();
  EXPECT_TRUE(ForcedGives(cluster_.Served()));
  EXPECT_THAT(ListFences(repository_).value(), ::testing::ElementsAre(standby_.id()));
}

TEST_F(StandbyTest, AForcedPromotionNeedsNoStoreEvenAfterARestart) {
  BeginStandby();
  store_.before = replica_.before = [](std::string_view, std::string_view) {
    return absl::UnavailableError("away");
  };
  StartReplayer();
  EXPECT_TRUE(ForcedGives(cluster_.Served()));
  EXPECT_THAT(log_.str(), HasSubstr("cannot fence the primary"));
}

TEST_F(StandbyTest, AForcedPromotionDoesNotAskAStoreThatAlreadyHangs) {
  BeginStandby();
  int calls = 0;
  replica_.before = [&](std::string_view, std::string_view) {
    ++calls;
    clock_.Advance(Replayer::kForcedPatience);
    return absl::DeadlineExceededError("no answer");
  };
  for (int i = 0; i < 2; ++i) ASSERT_EQ(replayer_->Step(), Outcome::kWaits);
  calls = 0;
  EXPECT_TRUE(ForcedGives(cluster_.Served()));
  EXPECT_EQ(calls, 0);
}

TEST_F(StandbyTest, AForcedPromotionWithoutAPointWaitsForTheStore) {
  BeginStandby();
  LoseVolume();
  replica_.before = [](std::string_view, std::string_view) {
    return absl::UnavailableError("away");
  };
  ASSERT_TRUE(Request(catalog::Standby::FORCED).ok());
  EXPECT_THAT(ProblemAfterWait(), HasSubstr("away"));
  replica_.before = nullptr;
  EXPECT_TRUE(PromotesTo(cluster_.Served()));
}

TEST_F(StandbyTest, ReportsTheFixedPointAfterARestart) {
  BeginStandby();
  const int64_t point_ms = Reached();
  ASSERT_TRUE(Request(catalog::Standby::DRILL).ok());
  catalog::RoleStep step;
  step.mutable_fix_point()->set_promotion(catalog::Standby::DRILL);
  step.mutable_fix_point()->set_time_ms(point_ms);
  ASSERT_TRUE(standby_.ChangeRole(step).ok());
  StartReplayer();
  EXPECT_EQ(replayer_->Step(), Outcome::kWaits);
  EXPECT_EQ(Reached(), point_ms);
}

TEST_F(StandbyTest, AForcedPromotionOutlastsAShortOutageOfTheStore) {
  BeginStandby();
  Pass(3);
  Replicate();
  replica_.before = [](std::string_view, std::string_view) {
    return absl::UnavailableError("503");
  };
  ASSERT_TRUE(Request(catalog::Standby::FORCED).ok());
  EXPECT_EQ(StepUntilIdle(), Outcome::kWaits);
  replica_.before = nullptr;
  EXPECT_TRUE(PromotesTo(cluster_.Served()));
}

TEST_F(StandbyTest, AForcedPromotionCountsAnOutageFromItsFirstError) {
  BeginStandby();
  Pass(3);
  Replicate();
  clock_.Advance(Replayer::kForcedPatience);  // as if the last changes had been sent slowly
  replica_.before = [](std::string_view, std::string_view) {
    return absl::UnavailableError("503");
  };
  ASSERT_TRUE(Request(catalog::Standby::FORCED).ok());
  EXPECT_EQ(StepUntilIdle(), Outcome::kWaits);
  replica_.before = nullptr;
  EXPECT_TRUE(PromotesTo(cluster_.Served()));
}

TEST_F(StandbyTest, AForcedPromotionOutlastsOneErrorInALongRestore) {
  BeginStandby();
  Write(1, "unarchived", 3);
  cluster_.group(1).cut = End(1);
  Pass(4);
  ASSERT_NE(BackUpIfNeeded(), "");
  Pass(3);
  Replicate();
  int pieces = 0;
  replica_.before = [&](std::string_view op, std::string_view name) {
    if (op != "get" || name.find("/pieces/") == name.npos) return absl::OkStatus();
    if (++pieces == 1) clock_.Advance(Replayer::kForcedPatience);
    return pieces == 2 ? absl::UnavailableError("503") : absl::OkStatus();
  };
  EXPECT_TRUE(ForcedGives(cluster_.Served()));
  EXPECT_GT(pieces, 2);
  replica_.before = nullptr;
}

TEST_F(StandbyTest, AForcedPromotionOutlastsOneErrorInALongFetchOfLog) {
  BeginStandby();
  Pass(3);
  Replicate();
  int segments = 0;
  replica_.before = [&](std::string_view op, std::string_view name) {
    if (op != "get" || name.find("/log/") == name.npos) return absl::OkStatus();
    if (++segments == 1) clock_.Advance(Replayer::kForcedPatience);
    return segments == 2 ? absl::UnavailableError("503") : absl::OkStatus();
  };
  EXPECT_TRUE(ForcedGives(cluster_.Served()));
  EXPECT_GT(segments, 2);
  replica_.before = nullptr;
}

TEST_F(StandbyTest, AForcedPromotionOutlastsOneErrorThatComesLate) {
  BeginStandby();
  Pass(3);
  Replicate();
  int calls = 0;
  replica_.before = [&](std::string_view, std::string_view) {
    if (++calls > 1) return absl::OkStatus();
    clock_.Advance(2 * Replayer::kForcedPatience);
    return absl::DeadlineExceededError("no answer");
  };
  EXPECT_TRUE(ForcedGives(cluster_.Served()));
  EXPECT_GT(calls, 1);
  replica_.before = nullptr;
}

// The archive has a gap, and a backup after it. The parameter is the number of the call to the
// store that fails.
class StandbyOneErrorTest : public StandbyTest, public ::testing::WithParamInterface<int> {
 public:
  static constexpr int kMostCalls = 64;

 protected:
  void SetUp() override {
    StandbyTest::SetUp();
    BeginStandby();
    Write(1, "unarchived", 3);
    cluster_.group(1).cut = End(1);
    Pass(4);
    ASSERT_NE(BackUpIfNeeded(), "");
    Replicate();
  }
  void ExpectForcedToGive(const Records& wanted) {
    int calls = 0;
    replica_.before = [&](std::string_view, std::string_view) {
      return ++calls == GetParam() ? absl::UnavailableError("503") : absl::OkStatus();
    };
    EXPECT_TRUE(ForcedGives(wanted));
    EXPECT_TRUE(GetParam() < kMostCalls || calls < kMostCalls) << "some calls never fail";
    replica_.before = nullptr;
  }
};

TEST_P(StandbyOneErrorTest, AForcedPromotionTakesTheBackupWhileLaterLogIsLate) {
  const Records of_backup = cluster_.Served();
  Pass(3);
  Replicate([](const std::string& name) { return name.find("/log/") == name.npos; });
  ExpectForcedToGive(of_backup);
}

TEST_P(StandbyOneErrorTest, AForcedPromotionTakesTheLogWhileALaterBackupIsLate) {
  Pass(2);
  BackUp();
  Pass(1);
  Replicate([](const std::string& name) { return name.find("/pieces/") == name.npos; });
  ExpectForcedToGive(cluster_.Served());
}

INSTANTIATE_TEST_SUITE_P(EachCall, StandbyOneErrorTest,
                         ::testing::Range(1, StandbyOneErrorTest::kMostCalls + 1));

TEST_F(StandbyTest, ADrillLeavesNoFence) {
  BeginStandby();
  ASSERT_TRUE(Request(catalog::Standby::DRILL).ok());
  EXPECT_TRUE(PromotesTo(cluster_.Served()));
  EXPECT_THAT(ListFences(repository_).value(), ::testing::IsEmpty());
}

TEST_F(StandbyTest, TakesAPointWithoutAGroupOnlyIfAllowed) {
  BeginStandby();
  const int64_t whole_ms = Now();
  cluster_.down = {"2.0", "2.1", "2.2"};
  Write(1, "newer");
  ASSERT_TRUE(MarkAfter(1000).ok());
  Replicate();
  EXPECT_THAT(ProblemAfterWait(), HasSubstr("--allow-stale"));
  EXPECT_EQ(Reached(), whole_ms);
  ASSERT_TRUE(Request(catalog::Standby::FORCED, /*allow_stale=*/true).ok());
  EXPECT_TRUE(PromotesTo(cluster_.Served()));
}

TEST_F(StandbyTest, KeepsTheFixedPointAfterTheVolumeIsLost) {
  BeginStandby();
  const Records fixed = cluster_.Served();
  ASSERT_TRUE(Request(catalog::Standby::FORCED).ok());
  standby_.groups.before = [this](std::string_view) {
    const bool began = standby_.groups.group(1).state->owned().any();
    return began ? absl::AbortedError("killed") : absl::OkStatus();
  };
  ASSERT_EQ(StepUntilIdle(), Outcome::kWaits);
  standby_.groups.before = [](std::string_view) { return absl::OkStatus(); };
  Pass(3);
  Replicate();
  LoseVolume();
  EXPECT_TRUE(PromotesTo(fixed));
}

}  // namespace
}  // namespace kdb::backup
