#include <gmock/gmock.h>

#include "operator/controller/import_fixture_test.h"

namespace kdb::controller {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

class ImportStepsTest : public ImportTest {
 protected:
  void RunUntilPrepared() {
    RunImport();
    Report("caught-up");
    SetStep("Prepare");
    Report("prepared");
  }
  bool CutoverStarted() { return Status()["import"].contains("cutoverStarted"); }
  std::string Advice() { return StatusText("/import/message"); }
};

TEST_F(ImportStepsTest, PrepareStartsNoCutover) {
  RunUntilPrepared();
  EXPECT_EQ(Word(), "prepare");
  EXPECT_EQ(Phase(), "Prepared");
  EXPECT_THAT(Advice(), HasSubstr("how long writes will stop, and whether you must stop all"));
  EXPECT_FALSE(CutoverStarted());
  EXPECT_EQ(Condition("SourcePaused"), "False NotPaused");
  const Json idle = Get(kube::kPod, pod_);
  Rounds(2);
  EXPECT_EQ(Get(kube::kPod, pod_), idle);
  SetStep("Switch");
  EXPECT_EQ(Word(), "switch");
  EXPECT_TRUE(CutoverStarted());
  const Json told = Get(kube::kPod, pod_);
  Rounds(1);
  EXPECT_NE(Get(kube::kPod, pod_), told);
}

TEST_F(ImportStepsTest, AnOldJobNeverGetsPrepare) {
  has_prepare_ = false;
  RunImport();
  SetStep("Prepare");
  EXPECT_EQ(Phase(), "Unknown");
  EXPECT_EQ(Word(), "");
  for (const char* phase : {"loading", "caught-up"}) {
    Report(phase);
    EXPECT_EQ(Word(), "");
    EXPECT_EQ(StatusText("/import/reason"), "UpgradeNeeded");
  }
  EXPECT_THAT(Advice(), HasSubstr("lacks the step Prepare"));
  EXPECT_THAT(Events(), ElementsAre("Warning UpgradeNeeded"));
  SetStep("Switch");
  EXPECT_EQ(Word(), "switch");
  EXPECT_EQ(StatusText("/import/reason"), "");
}

TEST_F(ImportStepsTest, AFailedSwitchCanBeTriedAgain) {
  RunUntilPrepared();
  SetStep("Switch");
  Report("pausing");
  Report("following");
  EXPECT_FALSE(CutoverStarted());
  Report("caught-up");
  Restart();
  Rounds(4);
  EXPECT_EQ(Word(), "");
  EXPECT_FALSE(CutoverStarted());
  EXPECT_THAT(Advice(), HasSubstr("Then set spec.import.step to Prepare"));
  EXPECT_THAT(Events(), ElementsAre("Warning CutoverFailed"));
  SetStep("Prepare");
  EXPECT_EQ(Word(), "prepare");
  EXPECT_EQ(StatusText("/import/reason"), "");
  Report("prepared");
  SetStep("Switch");
  EXPECT_EQ(Word(), "switch");
}

TEST_F(ImportStepsTest, TheWordIsGoneForAWhileBeforePrepareIsRepeated) {
  RunImport();
  Report("comparing");
  SetStep("Prepare");
  Report("caught-up");
  EXPECT_THAT(Advice(), HasSubstr("to Follow, and then to Prepare"));
  for (const char* spec :
       {R"({"import": {"step": "Follow"}})", R"({"import": {"step": "Prepare"}})"}) {
    PatchSpec(spec);
    const Json before = Get(kube::kPod, pod_);
    Rounds(1);
    EXPECT_EQ(Word(), "");
    EXPECT_NE(Get(kube::kPod, pod_), before);
  }
  Rounds(1);
  EXPECT_EQ(Word(), "prepare");
}

TEST_F(ImportStepsTest, AFailureBetweenTwoLooksCanBeTriedAgain) {
  RunImport();
  Report("caught-up");
  SetStep("Prepare");
  EXPECT_THAT(Advice(), HasSubstr("no cutover, set spec.import.step to Follow"));
  SetStep("Follow");
  EXPECT_EQ(Word(), "");
  SetStep("Prepare");
  EXPECT_EQ(Word(), "prepare");
}

TEST_F(ImportStepsTest, ANewPodDoesNotRepeatAFailedSwitch) {
  RunUntilPrepared();
  SetStep("Switch");
  Report("caught-up");
  EndJobPod(pod_, false, "killed");
  Pass();
  RunPod();
  Rounds(4);
  EXPECT_EQ(Phase(), "CaughtUp");
  EXPECT_EQ(Word(), "");
}

TEST_F(ImportStepsTest, ANewPodPreparesAgain) {
  RunUntilPrepared();
  EndJobPod(pod_, false, "killed");
  RunPod();
  Report("caught-up", 0, 0);
  EXPECT_EQ(Word(), "prepare");
  EXPECT_EQ(StatusText("/import/reason"), "");
}

TEST_F(ImportStepsTest, AnEarlierStepHidesNoCutover) {
  RunUntilPrepared();
  SetStep("Switch");
  Report("pausing");
  for (const char* step : {"Prepare", "Follow"}) {
    SetStep(step);
    EXPECT_EQ(Word(), "switch");
    EXPECT_TRUE(CutoverStarted());
  }
}

}  // namespace
}  // namespace kdb::controller
