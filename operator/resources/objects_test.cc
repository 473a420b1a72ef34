#include "operator/resources/objects.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <set>
#include <sstream>

#include "operator/resources/backup.h"
#include "operator/resources/names.h"
#include "operator/resources/pods.h"
#include "operator/resources/quantity.h"
#include "operator/resources/spread.h"
#include "operator/resources/yaml_test.h"
#include "pkg/testing/golden.h"

namespace kdb::resources {
namespace {

using api::Cluster;
using kube::Json;

Cluster Parse(const char* spec) {
  Json object{{"metadata", {{"name", "my"}, {"namespace", "shop"}, {"uid", "1234"}}}};
  object["spec"] = Json::parse(spec);
  auto cluster = api::ParseCluster(object);
  EXPECT_TRUE(cluster.ok()) << cluster.status();
  cluster->platform.operator_namespace = "kdb-system";
  return *cluster;
}

const std::map<std::string, Cluster>& Clusters() {
  static const std::map<std::string, Cluster> kClusters{
      {"defaults", Parse(R"({"image": "eraftkdb/eraftkdb:0.1.0"})")},
      {"custom", Parse(R"({
         "image": "example/kdb:1", "imagePullPolicy": "Never",
         "meta": {"replicas": 1, "storage": {"size": "2Gi", "className": "fast"}},
         "shards": {"count": 2, "replicas": 5, "resources": {"limits": {"memory": "4Gi"}}},
         "proxy": {"replicas": 4, "service": {"type": "LoadBalancer", "annotations": {"a/b": "c"},
                   "nodePort": 30379, "loadBalancerSourceRanges": ["10.0.0.0/8"]}},
         "commonLabels": {"cost": "shop"}, "commonAnnotations": {"owner": "z"},
         "networkPolicy": {"allowFrom": [{"podSelector": {"matchLabels": {"app": "tools"}}}],
                           "metricsFrom": [{"namespaceSelector": {}}]},
         "auth": {"disabled": true},
         "config": {"kv": {"memtable": "1MiB", "disk-full": 95}},
         "podTemplate": {"labels": {"team": "x", "app.kubernetes.io/name": "no"},
                         "annotations": {"note": "y"},
                         "spec": {"priorityClassName": "high", "topologySpreadConstraints": [],
                                  "containers": [{"name": "sidecar", "image": "s"}]}}})")},
      {"standby", Parse(R"({
         "image": "eraftkdb/eraftkdb:0.10.0", "meta": {"replicas": 1},
         "shards": {"count": 2, "replicas": 1},
         "standby": {"store": {"url": "s3://replica/shop", "credentialsSecretName": "s3"},
                     "clusterID": "west", "scratch": {"className": "fast"},
                     "fenceStore": {"url": "s3://original/shop", "region": "eu-west-1"},
                     "promote": {"mode": "Drill", "clusterID": "east"}}})")}};
  return kClusters;
}

std::vector<Desired> Objects(const Cluster& cluster) {
  std::vector<Desired> all{NetworkPolicy(cluster), ConnectionSecret(cluster, "secret")};
  for (const auto& part : {ProxyObjects(cluster), ServerObjects(cluster, 0, cluster.meta.replicas),
                           ServerObjects(cluster, 1, cluster.shard.replicas),
                           ServerObjects(cluster, 2, cluster.shard.replicas)}) {
    all.insert(all.end(), part.begin(), part.end());
  }
  if (cluster.standby) all.push_back(ReplayerSet(cluster, *cluster.standby, {1, 2}));
  return all;
}

// "CLUSTER KIND NAME"
std::string Print(const std::string& command) {
  std::istringstream words(command);
  std::string cluster, kind, name;
  words >> cluster >> kind >> name;
  for (const Desired& desired : Objects(Clusters().at(cluster))) {
    if (desired.kind.name == kind && kube::NameOf(desired.object) == name) {
      return ToYaml(desired.object);
    }
  }
  return "none\n";
}

TEST(ObjectsTest, Golden) { testing::CheckGolden("objects", Print); }

TEST(ObjectsTest, AllOfThemBelongToTheCluster) {
  for (const auto& [name, cluster] : Clusters()) {
    for (const Desired& desired : Objects(cluster)) {
      EXPECT_EQ(kube::TextAt(desired.object, "/metadata/ownerReferences/0/uid"), "1234");
      EXPECT_EQ(kube::NamespaceOf(desired.object), "shop");
    }
  }
  // These stay with the volumes.
  EXPECT_FALSE(
      PasswordSecret(Clusters().at("defaults"), "x")["metadata"].contains("ownerReferences"));
  EXPECT_FALSE(
      Identity(Clusters().at("defaults"), "x", {})["metadata"].contains("ownerReferences"));
}

TEST(ObjectsTest, PodsAreOpenOnlyWhereTheSpecSaysSo) {
  const auto variables = [](const Json& pod) { return pod["spec"]["containers"][0]["env"]; };
  const Json plain{{"name", "KDB_TLS"}, {"value", "off"}};
  const Json unprotected{{"name", "KDB_PROTECTED_MODE"}, {"value", "false"}};
  Cluster cluster = Parse(R"({"image": "i", "auth": {"disabled": true}})");
  for (const bool open : {true, false}) {
    cluster.auth = !open;
    cluster.pod_tls.step = open ? api::TlsStep::kOff : api::TlsStep::kAccept;
    for (const uint64_t gid : {0, 1}) {
      const Json all = variables(ServerPods(cluster, gid));
      EXPECT_EQ(std::count(all.begin(), all.end(), plain), open ? 1 : 0);
    }
    const Json all = variables(ProxyPods(cluster));
    EXPECT_EQ(std::count(all.begin(), all.end(), unprotected), open ? 1 : 0);
  }
}

TEST(ObjectsTest, NoTwoServicesHaveOneSelector) {
  std::set<std::string> selectors;
  for (const Desired& desired : Objects(Clusters().at("defaults"))) {
    if (desired.kind != kube::kService) continue;
    EXPECT_TRUE(selectors.insert(desired.object["spec"]["selector"].dump()).second);
  }
}

TEST(ObjectsTest, SettingsForCloudsReachTheirObjectsAndNoPod) {
  const Cluster cluster = Parse(R"({"image": "i", "unhealthyPodEvictionPolicy": "AlwaysAllow",
      "shards": {"storage": {"annotations": {"iops": "9"}}}, "placement": "Zones",
      "proxy": {"maxUnavailable": 1, "service": {"loadBalancerClass": "a/b", "ipFamilies": ["IPv6"],
        "ipFamilyPolicy": "PreferDualStack", "externalTrafficPolicy": "Local",
        "internalTrafficPolicy": "Cluster", "trafficDistribution": "PreferClose"}}})");
  std::vector<Desired> proxy = ProxyObjects(cluster), shard = ServerObjects(cluster, 1, 3);
  EXPECT_EQ(cluster.proxy.service_fields.size(), 6u);
  for (const auto& [name, value] : cluster.proxy.service_fields.items()) {
    EXPECT_EQ(proxy[0].object["spec"][name], value);
  }
  EXPECT_EQ(proxy[1].object["spec"]["strategy"]["rollingUpdate"]["maxUnavailable"], 1);
  EXPECT_EQ(proxy[2].object["spec"]["unhealthyPodEvictionPolicy"], "AlwaysAllow");
  EXPECT_EQ(shard[2].object["spec"]["unhealthyPodEvictionPolicy"], "AlwaysAllow");
  EXPECT_EQ(kube::AnnotationOf(shard[1].object["spec"]["volumeClaimTemplates"][0], "iops"), "9");
  EXPECT_EQ(ServerPods(cluster, 1), ServerPods(Parse(R"({"image": "i"})"), 1));
  EXPECT_EQ(ProxyPods(cluster), ProxyPods(Parse(R"({"image": "i"})")));
}

TEST(SpreadTest, TheSkewIsTheLargestMinority) {
  const Cluster cluster = Parse(R"({"image": "i", "placement": "Zones"})");
  Json pod = ServerPods(cluster, 2);
  for (const int members : {3, 5}) {
    SetSpread(cluster, 2, SpreadFor(cluster.placement, members), &pod);
    EXPECT_EQ(SpreadOf(pod), SpreadFor(cluster.placement, members));
    const Json wanted{{"topologyKey", kZoneLabel},
                      {"whenUnsatisfiable", "DoNotSchedule"},
                      {"maxSkew", members / 2},
                      {"minDomains", members},
                      {"nodeAffinityPolicy", "Ignore"},
                      {"labelSelector", {{"matchLabels", Selector(cluster, "shard", 2)}}}};
    EXPECT_EQ(pod["spec"]["topologySpreadConstraints"], Json::array({wanted}));
  }
  SetSpread(cluster, 2, SpreadFor(cluster.placement, 1), &pod);
  EXPECT_EQ(pod, ServerPods(cluster, 2));
}

TEST(SpreadTest, DisplacesOnlyTheUsersHardConstraintForItsKey) {
  const Cluster cluster = Parse(R"({"image": "i", "placement": "Nodes",
      "podTemplate": {"spec": {"topologySpreadConstraints": [
        {"topologyKey": "kubernetes.io/hostname", "whenUnsatisfiable": "ScheduleAnyway"},
        {"topologyKey": "kubernetes.io/hostname", "whenUnsatisfiable": "DoNotSchedule"}]}}})");
  Json pod = ServerPods(cluster, 0);
  SetSpread(cluster, 0, SpreadFor(cluster.placement, 3), &pod);
  EXPECT_EQ(pod["spec"]["topologySpreadConstraints"].size(), 2u);
  EXPECT_EQ(pod["spec"]["topologySpreadConstraints"][1]["minDomains"], 3);
  SetSpread(cluster, 0, {}, &pod);
  EXPECT_EQ(pod, ServerPods(cluster, 0));
}

TEST(PodsTest, ANewGroupFollowsTheOthersUnlessTheirArchitecturesDiffer) {
  Cluster cluster = Clusters().at("defaults");
  const auto follows = [&] {
    return ServerPods(cluster, 3)["spec"]["affinity"]["podAffinity"].dump().find(
               api::kGroupLabel) == std::string::npos;
  };
  EXPECT_TRUE(follows());
  cluster.architectures = {{1, "amd64"}, {2, "arm64"}};
  EXPECT_FALSE(follows());
  cluster.architectures.erase(2);
  EXPECT_TRUE(follows());
  cluster.architecture = "arm64";
  EXPECT_FALSE(follows());
}

TEST(PodsTest, RequestsAndLimitsFollowEachOther) {
  for (const auto& [given, wanted] : std::map<std::string, std::string>{
           {R"({})", "100m 256Mi 512Mi"},
           {R"({"limits": {"memory": "16Gi"}})", "100m 16Gi 16Gi"},
           {R"({"limits": {"memory": "128Mi", "cpu": "50m"}})", "50m 128Mi 128Mi"},
           {R"({"requests": {"memory": "4Gi"}})", "100m 4Gi 4Gi"},
           {R"({"requests": {"memory": "64Mi", "cpu": "2"}})", "2 64Mi 512Mi"},
           {R"({"requests": {"memory": "1Gi"}, "limits": {"memory": "2Gi"}})", "100m 1Gi 2Gi"}}) {
    Cluster cluster = Clusters().at("defaults");
    cluster.shard.resources = Json::parse(given);
    const Json resources = ServerPods(cluster, 1)["spec"]["containers"][0]["resources"];
    EXPECT_EQ(kube::TextAt(resources, "/requests/cpu") + " " +
                  kube::TextAt(resources, "/requests/memory") + " " +
                  kube::TextAt(resources, "/limits/memory"),
              wanted);
  }
}

TEST(PodsTest, AComponentsTemplateGoesOnTopOfTheCommonOne) {
  const Cluster cluster = Parse(R"({"image": "i",
      "podTemplate": {"labels": {"a": "all"}, "spec": {"priorityClassName": "low"}},
      "shards": {"podTemplate": {"labels": {"a": "own"}, "spec": {"priorityClassName": "high"}}}})");
  EXPECT_EQ(ServerPods(cluster, 1)["spec"]["priorityClassName"], "high");
  EXPECT_EQ(kube::LabelOf(ServerPods(cluster, 1), "a"), "own");
  EXPECT_EQ(ServerPods(cluster, 0)["spec"]["priorityClassName"], "low");
  EXPECT_EQ(kube::LabelOf(ProxyPods(cluster), "a"), "all");
}

TEST(PodsTest, ProxiesInClusterModeAnnounceTheServiceUnlessTheUserNamesAnAddress) {
  auto announces = [](const char* settings) {
    Cluster cluster = Clusters().at("defaults");
    cluster.proxy_config = Json::parse(settings);
    const Json args = ProxyPods(cluster)["spec"]["containers"][0]["args"];
    return std::find(args.begin(), args.end(), "--cluster-announce=my-proxy.shop.svc:6379") !=
           args.end();
  };
  EXPECT_TRUE(announces(R"({"redis-mode": "cluster"})"));
  EXPECT_FALSE(announces(R"({"redis-mode": "cluster", "cluster-announce": "db.example:6379"})"));
  EXPECT_FALSE(announces("{}"));
}

TEST(PodsTest, APlatformThatAssignsIdsGetsNone) {
  Cluster cluster = Clusters().at("defaults");
  cluster.platform.assigns_ids = true;
  const Json context = ServerPods(cluster, 1)["spec"]["securityContext"];
  for (const char* id : {"runAsUser", "runAsGroup", "fsGroup"}) EXPECT_FALSE(context.contains(id));
  EXPECT_EQ(context["runAsNonRoot"], true);
}

TEST(PodsTest, TheChecksumIgnoresDefaultsAndOtherComponents) {
  const std::string plain = PodChecksum(Parse(R"({"image": "i"})"), "shard");
  EXPECT_EQ(PodChecksum(Parse(R"({"image": "i", "shards": {"count": 3, "resources": {"limits": {}}},
                                  "config": {"kv": {}, "meta": {"tick": "1s"}}})"),
                        "shard"),
            plain);
  EXPECT_NE(PodChecksum(Parse(R"({"image": "i", "config": {"kv": {"tick": "1s"}}})"), "shard"),
            plain);
}

TEST(PodsTest, NewerSettingsGoByEnvironment) {
  Cluster cluster = Parse(R"({"image": "i", "config": {
      "meta": {"finalize-after": 0, "tick": "1s"}, "proxy": {"disable-commands": "KEYS,SORT"}}})");
  cluster.pod_tls.step = api::TlsStep::kAccept;  // the only step that adds no variable
  const Json meta = ServerPods(cluster, 0), proxy = ProxyPods(cluster);
  EXPECT_EQ(kube::AnnotationOf(meta, "kdb.eraft.io/settings"), "tick: \"1s\"\n");
  EXPECT_EQ(kube::PartAt(meta, "/spec/containers/0/env").back(),
            (Json{{"name", "KDB_FINALIZE_AFTER"}, {"value", "0"}}));
  EXPECT_EQ(kube::AnnotationOf(proxy, "kdb.eraft.io/settings"), "");
  EXPECT_EQ(kube::PartAt(proxy, "/spec/containers/0/env").back(),
            (Json{{"name", "KDB_DISABLE_COMMANDS"}, {"value", "KEYS,SORT"}}));
}

TEST(PodsTest, OrderedDeletesGoByEnvironment) {
  const Json proxy =
      ProxyPods(Parse(R"({"image": "i", "config": {"proxy": {"ordered-deletes": false}}})"));
  EXPECT_EQ(kube::AnnotationOf(proxy, "kdb.eraft.io/settings"), "");
  EXPECT_EQ(kube::PartAt(proxy, "/spec/containers/0/env").back(),
            (Json{{"name", "KDB_ORDERED_DELETES"}, {"value", "false"}}));
}

TEST(PodsTest, OnlyAdaptedSettingsChangeTheStyle) {
  const Cluster cluster = Parse(R"({"image": "i", "config": {"meta": {"finalize-after": "never"},
      "kv": {"memtable": "8MB"}, "proxy": {"max-bulk": "8MiB"}}})");
  EXPECT_EQ(TemplateStamp(cluster, "meta"), "4b-" + PodChecksum(cluster, "meta"));
  EXPECT_EQ(TemplateStamp(cluster, "shard"), "4-" + PodChecksum(cluster, "shard"));
  EXPECT_EQ(TemplateStamp(cluster, "proxy"), "4-" + PodChecksum(cluster, "proxy"));
}

TEST(NamesTest, ReadsTheOrdinalOfItsOwnPodsOnly) {
  const Cluster& cluster = Clusters().at("defaults");
  EXPECT_EQ(OrdinalOf(cluster, 1, "my-shard-1-4"), 4);
  EXPECT_EQ(OrdinalOf(cluster, 0, "my-meta-2.my-meta.shop.svc:8080"), 2);
  for (const char* other : {"my-shard-11-4", "my-shard-1-4x", "my-shard-1-", "my-shard-1--1",
                            "my-shard-1-4.my-shard-1.other.svc:8088"}) {
    EXPECT_EQ(OrdinalOf(cluster, 1, other), std::nullopt) << other;
  }
}

TEST(QuantityTest, ReadsWhatKubernetesWrites) {
  EXPECT_EQ(ParseQuantity("512Mi"), 512u << 20);
  EXPECT_EQ(ParseQuantity("1.5Gi"), 3u << 29);
  EXPECT_EQ(ParseQuantity("1e3"), 1000u);
  EXPECT_EQ(ParseQuantity("2k"), 2000u);
  EXPECT_EQ(ParseQuantity("100m"), 1u);
  for (const char* wrong : {"", "x", "1Qi", "-1", "1 Gi"}) {
    EXPECT_EQ(ParseQuantity(wrong), std::nullopt) << wrong;
  }
}

TEST(OverlayTest, MergesContainersByNameAndReplacesOtherLists) {
  Json pod =
      Json::parse(R"({"containers": [{"name": "kv", "image": "a"}], "tolerations": [1, 2]})");
  Overlay(Json::parse(R"({"containers": [{"name": "kv", "tty": true}, {"name": "b"}],
                          "tolerations": [3], "hostNetwork": false})"),
          &pod);
  EXPECT_EQ(pod, Json::parse(R"({"containers": [{"name": "kv", "image": "a", "tty": true},
                                                {"name": "b"}],
                                 "tolerations": [3], "hostNetwork": false})"));
}

}  // namespace
}  // namespace kdb::resources
