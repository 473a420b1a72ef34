#include <gmock/gmock.h>

#include <chrono>
#include <string>

#include "operator/controller/import_fixture_test.h"
#include "operator/resources/backup.h"
#include "pkg/shard/feature_versions.h"

namespace kdb::controller {
namespace {

using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::Not;

TEST_F(ImportTest, OneValueStartsTheJobOnceTheClusterServes) {
  CreateCluster(kSource);
  Pass();
  EXPECT_EQ(Phase(), "Pending");
  EXPECT_FALSE(Has(kube::kJob, kJob));
  Converge();
  EXPECT_THAT(Arguments(kube::kJob, kJob),
              ElementsAre("import", "--report=/dev/termination-log", "--from=redis://old:6379",
                          "--follow", "--to=my-proxy.shop.svc:6379", "--http=:9080",
                          "--control=/etc/eraftkdb-import/step"));
}

TEST_F(ImportTest, UsesTlsAndRestartsNoPod) {
  Install();
  const auto pods = PodUids();
  PatchSpec(kSource);
  Finish();
  EXPECT_THAT(Arguments(kube::kJob, kJob), Contains("--cacert=/etc/eraftkdb-target-ca/ca.crt"));
  EXPECT_EQ(PodUids(), pods);
}

TEST_F(ImportTest, ThePasswordStaysInItsSecret) {
  Start(R"({"import": {"from": "old", "passwordSecretName": "old", "passwordSecretKey": "pw"}})");
  EXPECT_THAT(StatusText("/import/message"), HasSubstr("there is no Secret old"));
  WriteSecret("old", {{"pw", "sesame"}});
  Pass();
  const std::string job = Get(kube::kJob, kJob).dump();
  EXPECT_THAT(job, HasSubstr(R"("secretKeyRef":{"key":"pw","name":"old"})"));
  EXPECT_THAT(job, Not(HasSubstr("sesame")));
}

TEST_F(ImportTest, NoImportStartsBelowTheFloor) {
  servers_.StartBelowFloor();
  Start(kSource);
  EXPECT_EQ(StatusText("/import/reason"), "UpgradeNeeded");
  EXPECT_THAT(StatusText("/import/message"), HasSubstr("kdbctl upgrade finalize"));
  EXPECT_FALSE(Has(kube::kJob, kJob));
  servers_.meta_level = shard::kFloor.meta;
  Rounds(2);
  EXPECT_TRUE(Has(kube::kJob, kJob));
  EXPECT_EQ(StatusText("/import/reason"), "");
}

TEST_F(ImportTest, TheLagChangesEveryFiveSecondsAndIsNeverStale) {
  RunImport();
  Report("loading", 700);
  EXPECT_EQ(Status()["import"], Json::parse(R"({"from": "redis://old:6379", "phase": "Loading",
      "pod": "my-import-p1",
      "message": "the Job is loading the snapshot", "lagBytes": 700, "lagSeconds": 3, "percent": 40})"));
  Report("following", 800, 1);
  EXPECT_EQ(Status()["import"]["lagBytes"], 700);
  Report("following", 900, 4);
  EXPECT_EQ(Status()["import"]["lagBytes"], 900);
  EXPECT_EQ(Condition("Ready"), "True Healthy");
  servers_.metrics.clear();
  Rounds(1);
  EXPECT_EQ(Phase(), "Unknown");
  EXPECT_FALSE(Status()["import"].contains("lagBytes"));
}

TEST_F(ImportTest, TheStepsReachThePodAndNoJobFollowsTheSwitch) {
  RunImport();
  Report("caught-up");
  EXPECT_EQ(Word(), "");
  Change(R"({"import": {"step": "Switch"}})");
  EXPECT_EQ(Word(), "switch");
  Report("clients-may-move");
  Change(R"({"import": {"step": "Done"}})");
  EXPECT_EQ(Word(), "done");
  End(true, "{}");
  EXPECT_THAT(Events(), ElementsAre("Normal ClientsMayMove", "Normal ImportSwitched"));
  ASSERT_TRUE(api_.Delete(kube::kJob, "shop", kJob, {}).ok());
  Restart();
  Change(R"({"import": {"step": "Follow", "restart": true}})");
  EXPECT_EQ(Phase(), "Switched");
  EXPECT_FALSE(Has(kube::kJob, kJob));
}

TEST_F(ImportTest, AFailureNamesTheFieldAndStartsAgainOnlyIfAsked) {
  RunImport();
  End(false, R"({"error": "cannot resume: use --restart"})");
  Rounds(2);
  EXPECT_EQ(Phase(), "Failed");
  EXPECT_THAT(StatusText("/import/message"), HasSubstr("use spec.import.restart"));
  EXPECT_THAT(Events(), ElementsAre("Warning ImportFailed"));
  Change(R"({"import": {"restart": true}})");
  EXPECT_THAT(Arguments(kube::kJob, kJob), Contains("--restart"));
}

TEST_F(ImportTest, AFailureAfterClientsMayMoveStartsNothing) {
  RunImport();
  Report("clients-may-move");
  End(false, R"({"error": "a write reached the source"})");
  Change(R"({"import": {"restart": true}})");
  EXPECT_THAT(StatusText("/import/message"), HasSubstr("the source accepts writes again"));
  EXPECT_THAT(Arguments(kube::kJob, kJob), Not(Contains("--restart")));
}

TEST_F(ImportTest, AKillAfterClientsMayMoveFailsAtOnceAlthoughTheJobRetries) {
  RunImport();
  Report("clients-may-move");
  EndJobPod(pod_, false, "killed");
  Pass();
  EXPECT_THAT(Events(), Contains("Warning ImportFailed"));
  FailWith(kJob, "the target is not empty");
  EXPECT_THAT(StatusText("/import/message"), HasSubstr("writers now; pod my-import-p1: killed"));
}

TEST_F(ImportTest, AnotherChangeDoesNotRepeatAFailedSwitch) {
  RunImport();
  Change(R"({"import": {"step": "Switch"}})");
  End(false, R"({"error": "the data differs"})");
  Change(R"({"commonLabels": {"team": "shop"}})");
  EXPECT_EQ(Phase(), "Failed");
  EXPECT_THAT(StatusText("/import/message"), HasSubstr("set spec.import.step to Follow"));
}

TEST_F(ImportTest, ARunningJobEndsOnlyWithItsSourceOrByHibernation) {
  RunImport();
  const std::string uid = kube::UidOf(Get(kube::kJob, kJob));
  Change(R"({"import": {"maxSpool": "9Gi"}})");
  EXPECT_EQ(kube::UidOf(Get(kube::kJob, kJob)), uid);
  Change(R"({"import": {"from": "other"}})");
  EXPECT_THAT(Arguments(kube::kJob, kJob), Contains("--from=other"));
  Change(R"({"import": null})");
  EXPECT_FALSE(Has(kube::kJob, kJob));
  EXPECT_FALSE(Status().contains("import"));
  Change(kSource);
  ASSERT_TRUE(Has(kube::kJob, kJob));
  Change(R"({"hibernate": true})");
  EXPECT_FALSE(Has(kube::kJob, kJob));
}

TEST_F(ImportTest, RemovingTheImportDuringThePauseWarnsOnce) {
  RunImport();
  Report("clients-may-move");
  Change(R"({"import": null})");
  EXPECT_THAT(Events(), ElementsAre("Normal ClientsMayMove", "Warning ImportAbandoned"));
}

TEST_F(ImportTest, AnotherSourceDuringThePauseWarnsOnce) {
  RunImport();
  Report("clients-may-move");
  Change(R"({"import": {"from": "other"}})");
  EXPECT_THAT(Events(), ElementsAre("Normal ClientsMayMove", "Warning ImportAbandoned"));
}

TEST_F(ImportTest, AutoscalersLeaveThePodAlone) {
  Start(kSource);
  const Json pod = PodTemplate(kube::kJob, kJob);
  EXPECT_EQ(kube::AnnotationOf(pod, "cluster-autoscaler.kubernetes.io/safe-to-evict"), "false");
  EXPECT_EQ(kube::AnnotationOf(pod, "karpenter.sh/do-not-disrupt"), "true");
}

TEST_F(ImportTest, BackupsOnAClaimDoNotFollowThePod) {
  Json spec = Json::parse(kSource);
  spec["backup"]["store"]["claimName"] = "vault";
  Start(spec.dump());
  const Json archive = PodTemplate(kube::kDeployment, "my-archive");
  EXPECT_NE(kube::LabelOf(archive, "kdb.eraft.io/store"), "");
  EXPECT_EQ(kube::LabelOf(PodTemplate(kube::kJob, kJob), "kdb.eraft.io/store"), "");
}

TEST_F(ImportTest, ASidecarHidesNoLateWrite) {
  RunImport();
  Report("clients-may-move");
  EndBesideSidecar(4, R"({"error": "a late SET"})");
  EXPECT_THAT(StatusText("/import/message"),
              HasSubstr("writers now; pod my-import-p1: a late SET"));
  EXPECT_THAT(Events(), ElementsAre("Normal ClientsMayMove", "Warning ImportFailed"));
}

TEST_F(ImportTest, ASidecarHidesNoEarlierFailure) {
  RunImport();
  EndBesideSidecar(3, R"({"error": "cannot resume"})");
  EXPECT_EQ(Phase(), "Failed");
  EXPECT_THAT(StatusText("/import/message"), HasSubstr("cannot resume; the container mesh"));
}

TEST_F(ImportTest, ASidecarHidesNoSuccess) {
  RunImport();
  Report("clients-may-move");
  EndBesideSidecar(0, "{}");
  Change(R"({"import": null})");
  EXPECT_THAT(Events(), ElementsAre("Normal ClientsMayMove", "Normal ImportSwitched"));
}

TEST_F(ImportTest, TheJobGetsThePasswordThatTheDefaultUserAccepts) {
  WriteSecret("old", {{"pw", "sesame"}});
  Start(R"({"import": {"from": "old", "passwordSecretName": "old", "passwordSecretKey": "pw"}})");
  EXPECT_EQ(Login(), "my-connection/password");
  RedefineDefault("on nopass ~* +@all no-password-file");
  EXPECT_EQ(Login(), "");
  for (const char* uses_file : {"on nopass ~* +@all", "on ~* +@all password-file"}) {
    RedefineDefault(uses_file);
    EXPECT_EQ(Login(), "my-connection/password");
  }
  RedefineDefault("on >sesame ~* +@all");
  EXPECT_EQ(Login(), "old/pw");
  WriteSecret("own", {{"password", "another"}});
  const Json user = Json::parse(R"({"metadata": {"name": "default", "namespace": "shop"},
      "spec": {"cluster": "my", "rules": "~* +@all", "passwordSecretName": "own"}})");
  ASSERT_TRUE(api_.Create(kube::kUser, user).ok());
  Rounds(4);
  EXPECT_EQ(Login(), "own/password");
}

TEST_F(ImportTest, ADefaultUserThatShutsTheJobOutIsNamed) {
  Start(kSource);
  RedefineDefault("on >unknown ~* +@all");
  EXPECT_THAT(StatusText("/import/message"), HasSubstr("password of the Secret my-connection"));
  ASSERT_TRUE(api_.Delete(kube::kJob, "shop", kJob, {}).ok());
  RedefineDefault("off nopass");
  EXPECT_THAT(StatusText("/import/message"), HasSubstr("turn that user on"));
  EXPECT_FALSE(Has(kube::kJob, kJob));
}

TEST_F(ImportTest, RulesThatCannotBeParsedAreNotReportedAsAMissingPassword) {
  Start(kSource);
  RedefineDefault("on nopass");
  servers_.catalog.mutable_users(0)->set_rules("on hunter2");
  Rounds(3);
  const std::string message = StatusText("/import/message");
  EXPECT_THAT(message, HasSubstr("whose rules this operator cannot parse"));
  EXPECT_THAT(message, ::testing::Not(HasSubstr("add the password")));
  EXPECT_THAT(message, ::testing::Not(HasSubstr("hunter2")));
}

TEST_F(ImportTest, ThePodKeepsChangingUntilItHasTheStep) {
  const auto changes = [&](const char* phase, int seconds) {
    const Json before = Get(kube::kPod, pod_);
    Report(phase, 0, seconds);
    return Get(kube::kPod, pod_) != before;
  };
  RunImport();
  EXPECT_FALSE(changes("caught-up", 5));
  Change(R"({"import": {"step": "Switch"}})");
  EXPECT_TRUE(changes("caught-up", 5));
  EXPECT_FALSE(changes("caught-up", 0));
  EXPECT_FALSE(changes("clients-may-move", 5));
  Change(R"({"import": {"step": "Done"}})");
  EXPECT_TRUE(changes("clients-may-move", 5));
}

TEST_F(ImportTest, ValuesOfAFinishedImportStartNoneInANewCluster) {
  Start(R"({"import": {"from": "old", "step": "Done"}})");
  EXPECT_EQ(Phase(), "Skipped");
  EXPECT_FALSE(Has(kube::kJob, kJob));
}

TEST_F(ImportTest, NoCutoverStartsWhileThePodCannotBeRead) {
  RunImport();
  Change(R"({"import": {"step": "Switch"}})");
  EXPECT_EQ(Word(), "");
  EXPECT_EQ(Condition("SourcePaused"), "False ImportUnreadable");
  Report("caught-up");
  EXPECT_EQ(Word(), "switch");
  EXPECT_EQ(Condition("SourcePaused"), "False NotPaused");
}

TEST_F(ImportTest, ACutoverCanEndAlthoughThePodCannotBeReadAnyMore) {
  RunImport();
  Report("caught-up");
  Change(R"({"import": {"step": "Switch"}})");
  Report("pausing");
  EXPECT_EQ(Condition("SourcePaused"), "True Cutover");
  servers_.metrics.clear();
  Rounds(1);
  EXPECT_EQ(Condition("SourcePaused"), "Unknown ImportUnreadable");
  EXPECT_EQ(Status()["import"]["cutoverStarted"], true);
  Change(R"({"import": {"step": "Done"}})");
  EXPECT_EQ(Word(), "done");
}

TEST_F(ImportTest, DatabasesMayBeTextOrANumber) {
  Start(R"({"import": {"from": "old", "databases": "0=2,3", "skip": true}})");
  EXPECT_THAT(Arguments(kube::kJob, kJob), Contains("--db=0=2,3"));
  EXPECT_THAT(Arguments(kube::kJob, kJob), Contains("--skip"));
  Change(R"({"import": {"databases": 0}})");
  EXPECT_THAT(Arguments(kube::kJob, kJob), Contains("--db=0"));
  EXPECT_EQ(StatusText("/import/databases"), "0");
  Change(R"json({"import": {"databases": "$(KDB_PASSWORD) --restart"}})json");
  EXPECT_THAT(Arguments(kube::kJob, kJob), Contains("--db=$$(KDB_PASSWORD) --restart"));
  FailWith(kJob, "choose a free database with --db, or pass --skip");
  EXPECT_THAT(StatusText("/import/message"),
              HasSubstr("with spec.import.databases, or pass spec.import.skip"));
}

TEST_F(ImportTest, OtherDatabasesOfTheSameSourceAreAnotherImport) {
  RunImport();
  Report("clients-may-move");
  Change(R"({"import": {"step": "Done"}})");
  End(true, "{}");
  Change(R"({"import": {"databases": "1=2"}})");
  EXPECT_EQ(Phase(), "Skipped");
  EXPECT_THAT(StatusText("/import/message"), HasSubstr("set it to Follow"));
  Change(R"({"import": {"step": "Follow"}})");
  EXPECT_THAT(Arguments(kube::kJob, kJob), Contains("--db=1=2"));
  EXPECT_FALSE(Status()["import"].contains("clientsMayMove"));
  EXPECT_THAT(Events(), ElementsAre("Normal ClientsMayMove", "Normal ImportSwitched"));
}

TEST_F(ImportTest, AWarningOfTheReportOutlivesTheJob) {
  RunImport();
  Report("clients-may-move");
  End(true, R"({"phase": "switched", "warning": "left out 2 keys"})");
  ASSERT_TRUE(api_.Delete(kube::kPod, "shop", pod_, {}).ok());
  ASSERT_TRUE(api_.Delete(kube::kJob, "shop", kJob, {}).ok());
  Restart();
  Rounds(2);
  EXPECT_EQ(Phase(), "Switched");
  EXPECT_THAT(StatusText("/import/message"), HasSubstr("Warning: left out 2 keys"));
  EXPECT_THAT(Events(), ElementsAre("Normal ClientsMayMove", "Warning SwitchedWithWarning"));
}

}  // namespace
}  // namespace kdb::controller
