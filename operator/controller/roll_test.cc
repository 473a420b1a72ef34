// Rolls that meet bad templates, sidecars and drains, and that are taken back.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "operator/controller/bad_days_fixture_test.h"
#include "operator/resources/pods.h"

namespace kdb::controller {
namespace {

using std::chrono::seconds;
using ::testing::AllOf;
using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Not;
using ::testing::SizeIs;

class RollTest : public BadDaysFixture {
 protected:
  std::string SettingsOf(const std::string& pod) {
    return kube::AnnotationOf(Get(kube::kPod, pod), "kdb.eraft.io/settings");
  }

  std::string SettingsOfSet() {
    return kube::AnnotationOf(Get(kube::kStatefulSet, "my-shard-1")["spec"]["template"],
                              "kdb.eraft.io/settings");
  }
  std::vector<std::string> PodsWithSetting() {
    std::vector<std::string> pods = api_.NamesOf(kube::kPod);
    std::erase_if(pods, [&](const std::string& pod) { return SettingsOf(pod).empty(); });
    return pods;
  }
  void StopAtBadSetting() {
    on_start_ = [](Json& pod) {
      if (!kube::AnnotationOf(pod, "kdb.eraft.io/settings").empty()) CrashServer(pod);
    };
    PatchSpec(kNewSettings);
    Rounds(3);
  }

  // Makes the templates those of an operator with another style, and starts a new operator. With
  // the first style, only the owners have a stamp.
  void InheritStyle(const std::string& style) {
    for (const auto& [kind, name] :
         {std::pair(kube::kStatefulSet, "my-meta"), std::pair(kube::kStatefulSet, "my-shard-1"),
          std::pair(kube::kDeployment, "my-proxy")}) {
      std::string stamp = kube::AnnotationOf(Get(kind, name), resources::kStampAnnotation);
      stamp.replace(0, stamp.find('-'), style);
      Json patch;
      patch["metadata"]["annotations"][resources::kStampAnnotation] = stamp;
      Json& pod = patch["spec"]["template"]["metadata"]["annotations"];
      pod[resources::kStampAnnotation] = style == "1" ? Json() : Json(stamp);
      pod["style"] = style;
      Patch(kind, name, patch);
    }
    for (const std::string& pod : api_.NamesOf(kube::kPod)) Delete(kube::kPod, pod);
    RunPods();
    Restart();
  }
};

TEST_F(RollTest, EvictsShardMembersBeforeMetaAndLeadersLast) {
  Start();
  PatchSpec(R"({"image": "eraftkdb/eraftkdb:next"})");
  Converge();
  EXPECT_THAT(api_.deletions, ElementsAre("pods/my-shard-1-1 evict", "pods/my-shard-1-2 evict",
                                          "pods/my-shard-1-0 evict", "pods/my-meta-1 evict",
                                          "pods/my-meta-2 evict", "pods/my-meta-0 evict"));
}

TEST_F(RollTest, MetaWaitsForAShardGroupWhoseStatusLags) {
  Start();
  unobserved_ = {"my-shard-1"};
  PatchSpec(R"({"image": "eraftkdb/eraftkdb:next"})");
  Rounds(3);
  EXPECT_THAT(api_.deletions, ElementsAre("pods/my-shard-1-1 evict"));
}

TEST_F(RollTest, ReadyIsFalseFromTheFirstPassToTheLastPod) {
  Start();
  PatchSpec(R"({"image": "eraftkdb/eraftkdb:next"})");
  for (int i = 0; i < 20 && api_.deletions.size() < 6; ++i) {
    Rounds(1);
    EXPECT_EQ(Condition("Ready"), "False Restarting");
  }
  Rounds(1);
  EXPECT_EQ(Condition("Ready"), "True Healthy");
}

TEST_F(RollTest, ReadyWaitsForTheProxies) {
  Start();
  PatchSpec(R"({"config": {"proxy": {"deadline": "10"}}})");
  Pass();
  EXPECT_EQ(Condition("Ready"), "False Restarting");
  on_start_ = CrashServer;
  Rounds(2);
  EXPECT_EQ(Condition("Ready"), "False ServersFail");
  EXPECT_THAT(Message("Ready"), AllOf(HasSubstr("my-proxy"), HasSubstr("wrong setting")));
}

TEST_F(RollTest, WaitsWhileADrainUsesTheBudgetAndIsStuckAfterTenMinutes) {
  Start();
  api_.evictions = absl::ResourceExhaustedError("would violate the budget");
  PatchSpec(kNewSettings);
  Rounds(3);
  EXPECT_THAT(api_.deletions, IsEmpty());
  EXPECT_THAT(Message("Ready"), HasSubstr("disruption budget"));
  EXPECT_EQ(Condition("Stalled"), "False NoFailure");
  PassAfter(seconds(600));
  EXPECT_EQ(Condition("Stalled"), "True RollStuck");
  Restart();
  Pass();
  EXPECT_EQ(Condition("Stalled"), "True RollStuck");
  api_.evictions = absl::OkStatus();
  Converge();
  EXPECT_EQ(Condition("Stalled"), "False NoFailure");
}

TEST_F(RollTest, ABadSettingReachesOnePodEvenIfAnotherCrashes) {
  Start();
  on_start_ = CrashServer;
  PatchSpec(kNewSettings);
  Rounds(3);
  ChangePod("my-shard-1-2", CrashServer);
  Rounds(5);
  EXPECT_THAT(api_.deletions, ElementsAre("pods/my-shard-1-1 evict"));
  EXPECT_EQ(SettingsOf("my-shard-1-1"), "log-level: \"debug\"\n");
  EXPECT_EQ(SettingsOf("my-shard-1-2"), "");
  EXPECT_EQ(Condition("Stalled"), "True ServersFail");
}

TEST_F(RollTest, ALostPodReturnsWithThePreviousTemplate) {
  Start(R"({"shards": {"count": 2}})");
  StopAtBadSetting();
  Restart();
  Delete(kube::kPod, "my-shard-1-2");
  Delete(kube::kPod, "my-shard-2-2");
  RunPods();
  Rounds(3);
  EXPECT_THAT(PodsWithSetting(), ElementsAre("my-shard-1-1"));
}

TEST_F(RollTest, ARecreatedStatefulSetKeepsThePreviousTemplate) {
  Start();
  StopAtBadSetting();
  PatchSpec(R"({"shards": {"storage": {"size": "20Gi"}}})");
  for (int i = 0; i < 4; ++i) {
    Restart();
    Rounds(1);
  }
  ASSERT_THAT(api_.deletions, Contains("statefulsets/my-shard-1 orphan"));
  EXPECT_EQ(SettingsOfSet(), "");
}

TEST_F(RollTest, AFailedCanaryGetsThePreviousTemplateWhileASecondMemberIsDown) {
  Start(R"({"meta": {"replicas": 1}})");
  StopAtBadSetting();
  LoseNode("node-2");
  Rounds(5);
  EXPECT_THAT(PodsWithSetting(), IsEmpty());
}

TEST_F(RollTest, TheLastServerOfAGroupTriesNoNewTemplate) {
  Start(R"({"meta": {"replicas": 1}})");
  LoseNode("node-1");
  LoseNode("node-2");
  servers_.SetLeader(1, 0);
  ChangePod("my-shard-1-0", FailProbe);
  clock_.now += seconds(200);
  StopAtBadSetting();
  EXPECT_THAT(PodsWithSetting(), IsEmpty());
}

TEST_F(RollTest, TheNextOperatorRestoresATemplateThatWasWrittenInVain) {
  Start();
  PatchSpec(kNewSettings);
  api_.may_write = [&] { return SettingsOfSet().empty(); };
  Pass();
  ASSERT_NE(SettingsOfSet(), "");
  api_.may_write = [] { return true; };
  api_.evictions = absl::ResourceExhaustedError("would violate the budget");
  Restart();
  Rounds(3);
  EXPECT_EQ(SettingsOfSet(), "");
  const int writes = api_.writes;
  Rounds(1);
  EXPECT_EQ(api_.writes, writes);
}

TEST_F(RollTest, PendingPodsGetTwoMinutesAndThenOneTriesTheNewTemplate) {
  Start();
  unschedulable_ = {"my-shard-1"};
  for (const char* pod : {"my-shard-1-1", "my-shard-1-2"}) Delete(kube::kPod, pod);
  RunPods();
  PatchSpec(kNewSettings);
  PassAfter(seconds(119));
  EXPECT_THAT(api_.deletions, IsEmpty());
  Rounds(5);
  EXPECT_THAT(PodsWithSetting(), SizeIs(1));
}

TEST_F(RollTest, APodThatIsRefusedWithThePreviousTemplateGetsTheNewOne) {
  Start();
  podless_ = {"my-shard-1"};
  Delete(kube::kPod, "my-shard-1-1");
  PatchSpec(kNewSettings);
  Rounds(2);
  EXPECT_EQ(SettingsOfSet(), "");
  PassAfter(seconds(120));
  EXPECT_NE(SettingsOfSet(), "");
}

TEST_F(RollTest, RevertingRestartsOnlyTheCanaryOfAnInheritedCluster) {
  Start();
  InheritStyle("2");
  Rounds(2);
  StopAtBadSetting();
  PatchSpec(R"({"config": null, "shards": {"storage": {"size": "20Gi"}}})");
  Converge();
  EXPECT_THAT(api_.deletions, ElementsAre("pods/my-shard-1-1 evict", "pods/my-shard-1-1",
                                          "statefulsets/my-shard-1 orphan"));
}

TEST_F(RollTest, NorDoesABadImageReachAnotherGroupWhoseServerRestarts) {
  Start(R"({"shards": {"count": 2}})");
  on_start_ = CrashServer;
  PatchSpec(R"({"image": "eraftkdb/eraftkdb:next"})");
  Rounds(3);
  for (const char* pod : {"my-shard-2-1", "my-meta-1"}) {
    ChangePod(pod, FailProbe);
    servers_.servers.erase(AddressOf(pod));
  }
  Rounds(3);
  EXPECT_THAT(api_.deletions, ElementsAre("pods/my-shard-1-1 evict"));
}

TEST_F(RollTest, RevertingWorksWhileANodeIsLost) {
  Start(R"({"meta": {"replicas": 1}})");
  on_start_ = CrashServer;
  PatchSpec(kNewSettings);
  Rounds(3);
  LoseNode("node-2");
  ChangePod("my-shard-1-0", FailProbe);  // it has no majority
  servers_.SetLeader(1, 0);
  PatchSpec(kOldSettings);
  Rounds(2);
  EXPECT_THAT(api_.deletions, ElementsAre("pods/my-shard-1-1 evict", "pods/my-shard-1-1"));
}

TEST_F(RollTest, AUsersOwnBudgetDoesNotBlockIt) {
  Start();
  api_.evictions = absl::UnavailableError("This pod has more than one PodDisruptionBudget");
  PatchSpec(kNewSettings);
  Converge();
  EXPECT_THAT(api_.deletions, SizeIs(3));
}

TEST_F(RollTest, ALastPodThatNeverGetsReadyStallsTheCluster) {
  Start(R"({"shards": {"replicas": 1}})");
  on_start_ = FailProbe;
  PatchSpec(kNewSettings);
  Rounds(4);
  PassAfter(seconds(600));
  EXPECT_EQ(Condition("Stalled"), "True MembersUnavailable");
}

TEST_F(RollTest, APausedClusterDoesNotClaimToBeDone) {
  Start();
  PatchSpec(R"({"paused": true, "hibernate": true, "shards": {"count": 2}})");
  Rounds(1);
  EXPECT_EQ(Condition("Progressing"), "Unknown Paused");
  EXPECT_EQ(Condition("Available"), "True Serving");
}

TEST_F(RollTest, RevertingReplacesThePodThatFailsAndNoOther) {
  Start();
  for (void (*fault)(Json&) : {CrashServer, FailProbe, CrashSidecar}) {
    api_.deletions.clear();
    on_start_ = fault;
    PatchSpec(kNewSettings);
    Rounds(5);
    on_start_ = [](Json&) {};
    PatchSpec(kOldSettings);
    Pass();
    EXPECT_EQ(Condition("Stalled"), "False NoFailure");
    Converge();
    EXPECT_THAT(api_.deletions, ElementsAre("pods/my-shard-1-1 evict", "pods/my-shard-1-1"));
  }
}

TEST_F(RollTest, MembersThatServeBesideACrashingSidecarGoOneAtATime) {
  Start();
  for (const char* pod : {"my-shard-1-0", "my-shard-1-1", "my-shard-1-2"})
    ChangePod(pod, CrashSidecar);
  PatchSpec(kNewSettings);
  for (int i = 0; i < 3; ++i) Pass();
  EXPECT_THAT(api_.deletions, ElementsAre("pods/my-shard-1-1"));
  Converge();
  EXPECT_THAT(api_.deletions, SizeIs(3));
  EXPECT_THAT(servers_.calls, ElementsAre("cordon 1 1"));
}

TEST_F(RollTest, AMemberThatServesStaysWhileAnotherIsAway) {
  Start();
  ChangePod("my-shard-1-1", CrashSidecar);
  LoseNode("node-2");
  PatchSpec(kNewSettings);
  Rounds(3);
  EXPECT_THAT(api_.deletions, Not(Contains("pods/my-shard-1-1")));
}

TEST_F(RollTest, ATypoInTheTemplateIsQuoted) {
  Start();
  api_.refusals["my-meta"] = absl::InvalidArgumentError(".spec.tolerashuns: field not declared");
  PatchSpec(R"({"podTemplate": {"spec": {"tolerashuns": []}}})");
  Rounds(2);
  EXPECT_EQ(Condition("Stalled"), "True ObjectRefused");
  EXPECT_THAT(Message("Stalled"), HasSubstr("tolerashuns"));
  EXPECT_THAT(api_.deletions, IsEmpty());
}

class InheritedStyleTest : public RollTest, public ::testing::WithParamInterface<const char*> {};

INSTANTIATE_TEST_SUITE_P(All, InheritedStyleTest, ::testing::Values("1", "2", "3a"));

TEST_P(InheritedStyleTest, ANewOperatorRestartsNoPodUntilTheSpecChangesIt) {
  Start(R"({"config": {"proxy": {"max-bulk": "8MB", "disable-commands": "KEYS"}}})");
  InheritStyle(GetParam());
  const auto pods = PodUids();
  Rounds(1);
  EXPECT_EQ(Condition("Ready"), "True Healthy");
  PatchSpec(R"({"deletionPolicy": "Delete"})");
  Restart();
  Rounds(3);
  EXPECT_EQ(PodUids(), pods);
  PatchSpec(kNewSettings);
  Converge();
  EXPECT_NE(PodUids().at("my-shard-1-0"), pods.at("my-shard-1-0"));
  EXPECT_EQ(PodUids().at("my-meta-0"), pods.at("my-meta-0"));
}

TEST_F(RollTest, AChangeThatNoOperatorHasSeenIsRolledOut) {
  Start();
  InheritStyle("2");
  PatchSpec(kNewSettings);
  Converge();
  EXPECT_THAT(SettingsOf("my-shard-1-0"), HasSubstr("debug"));
}

}  // namespace
}  // namespace kdb::controller
