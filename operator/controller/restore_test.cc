// spec.restore: its Job founds the cluster, once.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "operator/controller/backup_fixture_test.h"

namespace kdb::controller {
namespace {

using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::IsSupersetOf;
using ::testing::Not;

class RestoreTest : public BackupFixture {
 protected:
  static constexpr char kJob[] = "my-restore";

  static std::string RestoreSpec(const std::string& time = "2026-12-27T20:45:00Z") {
    return WithStore("restore", Json{{"clusterID", "old"}, {"time", time}}.dump());
  }
  void Begin() {
    CreateCluster(RestoreSpec());
    Rounds(3);
    ASSERT_TRUE(Has(kube::kJob, kJob)) << Message("Ready");
  }
  static std::vector<std::string> ServersOf(const std::string& set) {
    return {AddressOf(set + "-0"), AddressOf(set + "-1"), AddressOf(set + "-2")};
  }
  // These do what kdb-backup would.
  void FoundAndJoin() {
    tasks::FakeDatabase database(servers_);
    ASSERT_TRUE(database.Bootstrap(ServersOf("my-meta")).ok());
    ASSERT_TRUE(database.Join(1, ServersOf("my-shard-1")).ok());
    servers_.calls.clear();
  }
  void GiveSlots() {
    std::vector<uint32_t> slots;
    for (uint32_t slot = 0; slot < 1024; ++slot) slots.push_back(slot);
    ASSERT_TRUE(tasks::FakeDatabase(servers_).Move(1, slots).ok());
    servers_.calls.clear();
  }
  void Complete() {
    FoundAndJoin();
    GiveSlots();
    Succeed(kJob);
    Converge();
  }
  // As with deletionPolicy Retain.
  void Uninstall() {
    Delete(kube::kCluster, "my");
    for (const kube::Kind& kind : {kube::kStatefulSet, kube::kDeployment, kube::kJob}) {
      for (const std::string& name : api_.NamesOf(kind)) Delete(kind, name);
    }
    RunPods();
  }
  void DeleteClaims() {
    for (const auto& name : api_.NamesOf(kube::kVolumeClaim)) Delete(kube::kVolumeClaim, name);
    servers_.servers.clear();
    servers_.catalog.Clear();
  }
  void Reinstall(const std::string& change = "{}") {
    Uninstall();
    Json spec = Json::parse(RestoreSpec());
    spec.merge_patch(Json::parse(change));
    CreateCluster(spec.dump());
    Rounds(4);
  }
  void ExpectRefusal() {
    EXPECT_EQ(Condition("Stalled"), "True RestoreRefused");
    EXPECT_FALSE(Has(kube::kDeployment, "my-proxy"));
    EXPECT_FALSE(Status().contains("restored"));
  }
  int EventsWith(const std::string& reason) {
    return static_cast<int>(std::ranges::count_if(api_.NamesOf(kube::kEvent), [&](const auto& e) {
      return Get(kube::kEvent, e)["reason"] == reason;
    }));
  }
  // Leaves only what the operator of release 0.3.0 wrote.
  void ForgetNewerRecords() {
    Patch(kube::kConfigMap, "my-identity",
          {{"data", {{"restored", nullptr}, {"restoredBy", nullptr}}}});
    const Json restored{{"source", nullptr}, {"store", nullptr}, {"allowStale", nullptr}};
    ASSERT_TRUE(
        api_.PatchStatus(kube::kCluster, "shop", "my", {{"status", {{"restored", restored}}}})
            .ok());
    Restart();
  }
  void ExpectNothingServed() {
    EXPECT_THAT(servers_.calls, IsEmpty());
    EXPECT_FALSE(Has(kube::kDeployment, "my-proxy"));
    EXPECT_FALSE(Has(kube::kConfigMap, "my-identity"));
    EXPECT_EQ(Condition("Available"), "False Creating");
  }
};

TEST_F(RestoreTest, TheOperatorWaitsForTheJobAndThenRecordsTheCluster) {
  Begin();
  EXPECT_THAT(Arguments(kube::kJob, kJob), IsSupersetOf({"restore", "--at=2026-12-27T20:45:00Z"}));
  EXPECT_EQ(Variable(kube::kJob, kJob, "KDB_CLUSTER"), "old");
  StartJobPod(kJob);
  Rounds(2);
  EXPECT_EQ(Message("Ready"), "the Job my-restore is bootstrapping the cluster");
  FoundAndJoin();
  servers_.SetUsage(1, 600 << 20, 1 << 30);
  Rounds(2);
  EXPECT_THAT(Message("Progressing"), HasSubstr("which have 512 MiB"));
  GiveSlots();
  PassAfter(std::chrono::hours(3));
  EXPECT_EQ(Condition("Ready"), "False Restoring");
  EXPECT_EQ(Condition("Stalled"), "False NoFailure");
  ExpectNothingServed();
  Succeed(kJob);
  Converge();
  EXPECT_THAT(servers_.calls, IsEmpty());
  EXPECT_EQ(Condition("Available"), "True Serving");
  EXPECT_EQ(StatusText("/clusterID"), servers_.catalog.cluster_id());
  EXPECT_EQ(StatusText("/restored/backup"), "b1");
  EXPECT_THAT(api_.NamesOf(kube::kConfigMap), ElementsAre("my-identity"));
}

TEST_F(RestoreTest, OnlyItsJobHasTheRoleAdmin) {
  Json spec = Json::parse(RestoreSpec());
  spec.merge_patch(Json::parse(kUsualTls));
  CreateCluster(spec.dump());
  for (int i = 0; i < 3; ++i) Round();
  EXPECT_THAT(PodTemplate(kube::kJob, kJob).dump(), HasSubstr("admin.key"));
  EXPECT_EQ(Variable(kube::kJob, kJob, "KDB_TLS_DIR"), "/etc/eraftkdb-tls");
}

TEST_F(RestoreTest, ACatalogFromBeforeTheJobsEndGetsNoSlotsAssigned) {
  Begin();
  FoundAndJoin();
  Succeed(kJob);
  Rounds(2);
  ExpectNothingServed();
}

TEST_F(RestoreTest, ItNeverRunsAgain) {
  Begin();
  Complete();
  Delete(kube::kJob, kJob);
  Restart();
  Rounds(2);
  Delete(kube::kConfigMap, "my-identity");
  Rounds(2);
  EXPECT_THAT(api_.NamesOf(kube::kJob), IsEmpty());
  Uninstall();
  Start(RestoreSpec());
  EXPECT_THAT(api_.NamesOf(kube::kJob), IsEmpty());
  PatchSpec(R"({"restore": null})");
  Converge();
  EXPECT_EQ(Condition("Available"), "True Serving");
}

// tidb-operator#5295: a restore fails for good when its pod is deleted.
TEST_F(RestoreTest, ItGoesOnAfterItsPodItsJobAndTheOperatorAreLost) {
  Begin();
  EXPECT_EQ(Get(kube::kJob, kJob)["spec"]["podFailurePolicy"]["rules"][0]["action"], "Ignore");
  EndJobPod(StartJobPod(kJob), false, "terminated");
  StartJobPod(kJob);
  FoundAndJoin();
  Pass();
  EXPECT_EQ(Condition("Ready"), "False Restoring");
  Delete(kube::kJob, kJob);
  Restart();
  Pass();
  EXPECT_FALSE(Has(kube::kJob, kJob)) << "its pod still runs";
  Rounds(2);
  ExpectNothingServed();
  GiveSlots();
  Succeed(kJob);
  Converge();
}

TEST_F(RestoreTest, AFailureShowsItsCauseAndACorrectedStoreIsTriedAtOnce) {
  Begin();
  FailWith(kJob, R"({"error": "NoSuchBucket"})");
  Rounds(2);
  EXPECT_EQ(Condition("Stalled"), "True RestoreFailed");
  EXPECT_THAT(Message("Ready"), HasSubstr("NoSuchBucket"));
  ExpectNothingServed();
  PatchSpec(R"({"restore": {"store": {"url": "s3://right"}}})");
  Rounds(2);
  EXPECT_EQ(Variable(kube::kJob, kJob, "KDB_STORE"), "s3://right");
  Complete();
}

TEST_F(RestoreTest, VolumesGrowMeanwhileAndAFullDiskIsNamed) {
  Begin();
  PatchSpec(R"({"shards": {"storage": {"maxSize": "1Ti"}}})");
  Rounds(3);
  StartJobPod(kJob);
  FoundAndJoin();
  const auto size = [this] {
    Rounds(4);
    return kube::TextAt(Get(kube::kVolumeClaim, "data-my-shard-1-0"),
                        "/spec/resources/requests/storage");
  };
  servers_.SetUsage(1, uint64_t{8} << 30, uint64_t{10} << 30);
  EXPECT_EQ(size(), "15Gi");
  ServerIn("my-shard-1-1").set_trouble_code(shardpb::StatusReply::DISK_FULL);
  FailWith(kJob, "cannot fill group 1");
  EXPECT_THAT(Message("Ready"),
              HasSubstr("my-shard-1-1 is filling up: raise spec.shards.storage.size"));
  PatchSpec(R"({"shards": {"storage": {"size": "200Gi"}}})");
  EXPECT_EQ(size(), "200Gi");
}

TEST_F(RestoreTest, RepeatedEvictionsAreReported) {
  Begin();
  for (int i = 0; i < 3; ++i) {
    EXPECT_EQ(Condition("Stalled"), "False NoFailure");
    Patch(kube::kPod, StartJobPod(kJob, "Failed"),
          {{"status", {{"reason", "Evicted"}, {"message", "low on ephemeral-storage"}}}});
    Pass();
  }
  EXPECT_EQ(Condition("Stalled"), "True RestoreEvicted");
  EXPECT_THAT(Message("Ready"), HasSubstr("low on ephemeral-storage"));
  Complete();
}

TEST_F(RestoreTest, AMissingKeyIsNamedBeforeTheJobIsMade) {
  Patch(kube::kSecret, "s3", {{"data", {{"AWS_ACCESS_KEY_ID", nullptr}}}});
  CreateCluster(RestoreSpec());
  Rounds(3);
  EXPECT_EQ(Message("Ready"), "spec.restore.store: the Secret s3 has no key AWS_ACCESS_KEY_ID");
  ExpectNothingServed();
}

TEST_F(RestoreTest, KeptVolumesAreNotPassedOffAsTheRestoredData) {
  Start();
  Uninstall();
  CreateCluster(RestoreSpec());
  Rounds(4);
  EXPECT_EQ(Condition("Stalled"), "True RestoreRefused");
  EXPECT_FALSE(Has(kube::kDeployment, "my-proxy"));
  EXPECT_FALSE(Has(kube::kJob, kJob));
  Uninstall();
  DeleteClaims();
  CreateCluster(RestoreSpec());
  Rounds(6);
  ExpectNothingServed();
  Complete();
}

TEST_F(RestoreTest, NorAreThoseOfARestoreFromAnotherStore) {
  Begin();
  Complete();
  for (const char* change : {R"({"restore": {"store": {"url": "s3://b/other"}}})",
                             R"({"restore": {"store": {"endpoint": "https://other"}}})",
                             R"({"restore": {"store": {"url": null, "claimName": "vault"}}})",
                             R"({"restore": {"allowStale": true}})"}) {
    SCOPED_TRACE(change);
    Reinstall(change);
    ExpectRefusal();
    EXPECT_THAT(Message("Ready"), HasSubstr("which another restore took from s3://b/p."));
  }
  Delete(kube::kConfigMap, "my-identity");
  Rounds(3);
  ExpectRefusal();
  PatchSpec(R"({"restore": null})");
  Converge();
}

TEST_F(RestoreTest, NorAreTheKeptVolumesOfOnlySomePods) {
  Begin();
  Complete();
  Uninstall();
  for (const char* pod : {"my-meta-0", "my-meta-1", "my-meta-2", "my-shard-1-0"}) {
    Delete(kube::kVolumeClaim, std::string("data-") + pod);
  }
  CreateCluster(RestoreSpec("2026-01-01T00:00:00Z"));
  Rounds(4);
  ExpectRefusal();
}

// mariadb-operator#1677: a resource that comes back without its status is restored again.
TEST_F(RestoreTest, TheSameRestoreOnKeptVolumesSaysThatItUsedThem) {
  Begin();
  Complete();
  const std::string time = StatusText("/restored/time");
  EXPECT_EQ(Message("Ready"), "all members and proxies are healthy");
  Reinstall();
  EXPECT_EQ(Condition("Ready"), "True Healthy");
  EXPECT_THAT(Message("Ready"), HasSubstr("nothing was restored"));
  EXPECT_THAT(Message("Ready"), HasSubstr(time));
  EXPECT_EQ(Status()["restored"]["keptVolumes"], true);
  EXPECT_EQ(StatusText("/restored/time"), time);
  EXPECT_EQ(EventsWith("KeptVolumes"), 1);
}

TEST_F(RestoreTest, AStoreThatChangesWhileTheJobRunsIsNotTakenAsRestored) {
  Begin();
  FoundAndJoin();
  GiveSlots();
  StartJobPod(kJob);
  PatchSpec(R"({"restore": {"store": {"url": "s3://other"}}})");
  Succeed(kJob);
  Rounds(2);
  ExpectNothingServed();
  EXPECT_EQ(Variable(kube::kJob, kJob, "KDB_STORE"), "s3://other");
}

// The CRD's rules compare these fields with the restore that a rollback brings back.
TEST_F(RestoreTest, TheStatusKeepsTheRequestAfterItHasLeftTheSpec) {
  Begin();
  Complete();
  PatchSpec(R"({"restore": null})");
  Delete(kube::kConfigMap, "my-identity");
  Rounds(3);
  EXPECT_EQ(StatusText("/restored/source"), "old//2026-12-27T20:45:00Z");
  EXPECT_EQ(StatusText("/restored/store"), "s3://b/p");
  PatchSpec(RestoreSpec());
  Rounds(2);
  EXPECT_EQ(Message("Ready"), "all members and proxies are healthy");
}

TEST_F(RestoreTest, AClusterThatAnOlderOperatorRestoredGoesOn) {
  Begin();
  Complete();
  const Json restored = Status()["restored"];
  const auto pods = PodUids();
  ForgetNewerRecords();
  Rounds(2);
  EXPECT_EQ(Status()["restored"], restored);
  PatchSpec(R"({"restore": null})");
  ForgetNewerRecords();
  Rounds(2);
  EXPECT_EQ(Status()["restored"]["source"], restored["source"]);
  EXPECT_EQ(PodUids(), pods);
  Reinstall();
  EXPECT_EQ(Condition("Ready"), "True Healthy");
  EXPECT_THAT(Message("Ready"), HasSubstr("nothing was restored"));
}

TEST_F(RestoreTest, WritesThatWereLeftOutShowWithTheFieldThatTakesThem) {
  Begin();
  FoundAndJoin();
  GiveSlots();
  const Json report{{"time", Ago(60)}, {"warnings", "newer writes\n--allow-stale takes them\n"}};
  EndJobPod(StartJobPod(kJob), true, report.dump());
  EndJob(kJob, true);
  Converge();
  EXPECT_EQ(Status()["restored"]["warnings"],
            Json::array({"newer writes", "spec.restore.allowStale takes them"}));
  EXPECT_THAT(Message("Ready"), HasSubstr("with warnings: newer writes"));
  EXPECT_EQ(EventsWith("RestoredWithWarnings"), 1);
}

TEST_F(RestoreTest, AllowStaleReplacesAJobThatHasNotFoundedTheCluster) {
  Begin();
  PatchSpec(R"({"restore": {"allowStale": true}})");
  Rounds(4);
  EXPECT_THAT(Arguments(kube::kJob, kJob), Contains("--allow-stale"));
}

TEST_F(RestoreTest, AJobOfAnOlderImageCannotVouchForNewerWrites) {
  Begin();
  FoundAndJoin();
  GiveSlots();
  EndJobPod(StartJobPod(kJob), true, Json{{"time", Ago(60)}}.dump());
  EndJob(kJob, true);
  Converge();
  EXPECT_THAT(Message("Ready"), HasSubstr("did not report whether newer writes were left out"));
}

TEST_F(RestoreTest, AFailureNamesFieldsAndEachOfThemStartsTheJobAgain) {
  Begin();
  EXPECT_THAT(Arguments(kube::kJob, kJob), Not(Contains("--allow-stale")));
  for (const auto& [flag, field] :
       {std::pair("--allow-stale", "allowStale"), std::pair("--allow-mismatch", "allowMismatch"),
        std::pair("--any-architecture", "anyArchitecture")}) {
    FailWith(kJob, Json{{"error", fmt::format("a--store (--store) lacks {}", flag)}}.dump());
    EXPECT_THAT(
        Message("Ready"),
        HasSubstr(fmt::format("a--store (spec.restore.store) lacks spec.restore.{}", field)));
    PatchSpec(Json{{"restore", {{field, true}}}}.dump());
    Rounds(4);
    EXPECT_THAT(Arguments(kube::kJob, kJob), Contains(flag));
  }
}

// bitpoke/mysql-operator#590: a restored cluster refuses the password of its Secret.
TEST_F(RestoreTest, TheDefaultUserIsLeftOutUnlessTheClusterHasNoPassword) {
  Begin();
  EXPECT_EQ(Variable(kube::kJob, kJob, "KDB_SKIP_DEFAULT_USER"), "true");
  PatchSpec(R"({"auth": {"disabled": true}})");
  Rounds(2);
  EXPECT_EQ(Variable(kube::kJob, kJob, "KDB_SKIP_DEFAULT_USER"), "");
}

TEST_F(RestoreTest, ADefaultUserThatAnOlderImageRestoredIsNamed) {
  Begin();
  Complete();
  EXPECT_THAT(Message("Secure"), Not(HasSubstr("my-connection")));
  servers_.catalog.add_users()->set_name("default");
  Pass();
  EXPECT_THAT(Message("Secure"), HasSubstr("the password in my-connection may not work"));
}

// postgres-operator#3624 of Crunchy Data: an injected proxy keeps the Job from ending.
TEST_F(RestoreTest, ASidecarThatOutlivesTheRestoreIsNamedAndCanBeKeptOut) {
  Begin();
  Patch(kube::kPod, StartJobPod(kJob), Json::parse(R"({"status": {"containerStatuses": [
      {"name": "backup", "state": {"terminated": {"exitCode": 0}}},
      {"name": "mesh", "state": {"running": {}}}]}})"));
  Pass();
  PassAfter(std::chrono::minutes(10));
  EXPECT_THAT(Message("Stalled"), HasSubstr("the container mesh keeps the Job from ending"));
  PatchSpec(R"({"restore": {"podTemplate": {"labels": {"mesh": "off"}}}})");
  Rounds(2);
  EXPECT_EQ(kube::LabelOf(PodTemplate(kube::kJob, kJob), "mesh"), "off");
}

TEST_F(RestoreTest, HalfRestoredVolumesAreServedByNoLaterCluster) {
  Begin();
  FoundAndJoin();
  for (const std::string& spec : {std::string("{}"), RestoreSpec("2026-01-01T00:00:00Z")}) {
    Uninstall();
    CreateCluster(spec);
    Rounds(4);
    EXPECT_EQ(Condition("Ready"), "False RestoreRefused");
    ExpectNothingServed();
  }
  Uninstall();
  DeleteClaims();
  Start();
  EXPECT_EQ(Condition("Available"), "True Serving");
}

TEST_F(RestoreTest, ARefusalFirstSaysHowToKeepTheData) {
  Start();
  Uninstall();
  Delete(kube::kConfigMap, "my-identity");
  CreateCluster(RestoreSpec());
  Rounds(4);
  ExpectRefusal();
  EXPECT_THAT(Message("Ready"),
              ::testing::ContainsRegex("again without spec.restore.*and these PVCs"));
}

TEST_F(RestoreTest, AClusterThatIsInstalledHibernatingIsNotReady) {
  CreateCluster(RestoreSpec());
  PatchSpec(R"({"hibernate": true})");
  Rounds(3);
  EXPECT_EQ(Condition("Ready"), "False RestoreHibernated");
}

TEST_F(RestoreTest, HibernationStopsTheJobAndWakingStartsIt) {
  Begin();
  StartJobPod(kJob);
  FoundAndJoin();
  PatchSpec(R"({"hibernate": true})");
  Rounds(3);
  EXPECT_EQ(Condition("Ready"), "False RestoreHibernated");
  EXPECT_THAT(api_.NamesOf(kube::kPod), IsEmpty());
  PatchSpec(R"({"hibernate": false})");
  Rounds(3);
  EXPECT_TRUE(Has(kube::kJob, kJob));
  EXPECT_FALSE(Has(kube::kPod, "my-proxy-0"));
  EXPECT_THAT(servers_.calls, IsEmpty());
}

TEST_F(RestoreTest, DeclaredUsersFollowTheNewNamespaceBeforeAProxyStarts) {
  Begin();
  FoundAndJoin();
  GiveSlots();
  for (const char* name : {"declared", "default"}) servers_.catalog.add_users()->set_name(name);
  servers_.catalog.mutable_users(0)->set_declared_by("KDBUser declared");
  Succeed(kJob);
  EXPECT_THAT(servers_.calls, ElementsAre("deluser declared"));
  EXPECT_FALSE(Has(kube::kDeployment, "my-proxy"));
}

}  // namespace
}  // namespace kdb::controller
