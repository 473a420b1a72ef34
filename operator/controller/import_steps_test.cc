#include <gmock/gmock.h>

#include "operator/controller/import_fixture_test.h"
#include "pkg/shard/feature_versions.h"

namespace kdb::controller {
namespace {

using ::testing::Contains;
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

TEST_F(ImportStepsTest, AbandonReplacesTheJobAndRunsOnce) {
  RunUntilPrepared();
  Change(R"({"import": {"step": "Abandon", "passwordSecretName": "gone"}})");
  EXPECT_EQ(Phase(), "Abandoning");
  EXPECT_THAT(Arguments(kube::kJob, kJob),
              ElementsAre("import", "--abandon", "--to=my-proxy.shop.svc:6379"));
  EXPECT_EQ(Login(), "my-connection/password");
  RunPod();
  Rounds(1);
  End(true, "");
  ASSERT_TRUE(api_.Delete(kube::kJob, "shop", kJob, {}).ok());
  Rounds(2);
  EXPECT_EQ(Phase(), "Abandoned");
  EXPECT_FALSE(Has(kube::kJob, kJob));
  Change(R"({"import": {"step": "Follow", "passwordSecretName": null}})");
  EXPECT_THAT(Arguments(kube::kJob, kJob), Contains("--follow"));
  EXPECT_THAT(Events(), ElementsAre());
}

TEST_F(ImportStepsTest, AbandonWaitsDuringACutoverAndDoesNothingAfterIt) {
  RunUntilPrepared();
  SetStep("Switch");
  SetStep("Abandon");
  for (const char* phase : {"pausing", "clients-may-move"}) Report(phase);
  End(false, R"({"error": "a late SET"})");
  Rounds(3);
  EXPECT_EQ(Phase(), "Failed");
  EXPECT_THAT(Arguments(kube::kJob, kJob), Contains("--follow"));
}

TEST_F(ImportStepsTest, RemovingAnUnfinishedImportSaysHowToAbandonIt) {
  Start();
  Change(R"({"import": {"from": "old", "databases": "0=2"}})");
  Change(R"({"import": {"from": ""}})");
  EXPECT_THAT(Events(), ElementsAre("Warning ImportUnfinished"));
  Change(R"({"import": {"from": "old", "step": "Abandon"}})");
  EXPECT_THAT(Arguments(kube::kJob, kJob),
              ElementsAre("import", "--abandon", "--to=my-proxy.shop.svc:6379", "--db=0=2"));
  FailWith(kJob, "cannot connect");
  EXPECT_EQ(Phase(), "Failed");
  EXPECT_THAT(Advice(), HasSubstr("cannot connect"));
}

}  // namespace
}  // namespace kdb::controller
