#include "operator/resources/objects.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <sstream>

#include "operator/resources/pods.h"
#include "operator/resources/quantity.h"
#include "operator/resources/settings.h"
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
  return *cluster;
}

const std::map<std::string, Cluster>& Clusters() {
  static const std::map<std::string, Cluster> kClusters{
      {"defaults", Parse(R"({"image": "eraftkdb/eraftkdb:0.1.0"})")}, {"custom", Parse(R"({
         "image": "example/kdb:1", "imagePullPolicy": "Never",
         "meta": {"replicas": 1, "storage": {"size": "2Gi", "className": "fast"}},
         "shards": {"count": 2, "replicas": 5, "resources": {"limits": {"memory": "4Gi"}}},
         "proxy": {"replicas": 4, "service": {"type": "LoadBalancer", "annotations": {"a/b": "c"}}},
         "auth": {"disabled": true},
         "config": {"kv": {"memtable": "1MiB", "disk-full": 95}},
         "podTemplate": {"labels": {"team": "x", "app.kubernetes.io/name": "no"},
                         "annotations": {"note": "y"},
                         "spec": {"priorityClassName": "high", "topologySpreadConstraints": [],
                                  "containers": [{"name": "sidecar", "image": "s"}]}}})")}};
  return kClusters;
}

std::vector<Desired> Objects(const Cluster& cluster) {
  std::vector<Desired> all;
  for (const auto& part :
       {SettingsObjects(cluster), ProxyObjects(cluster), ServerObjects(cluster, 0),
        ServerObjects(cluster, 1), ServerObjects(cluster, 2)}) {
    all.insert(all.end(), part.begin(), part.end());
  }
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
  EXPECT_FALSE(Identity(Clusters().at("defaults"), "x")["metadata"].contains("ownerReferences"));
}

TEST(SettingsTest, CachesFitIntoTheMemoryLimitWhateverItIs) {
  for (const char* limit : {"256Mi", "512Mi", "4Gi", "64Gi", "1000M"}) {
    Cluster cluster = Clusters().at("defaults");
    cluster.shard.resources = {{"limits", {{"memory", limit}}}};
    const Json settings = Settings(cluster, "shard");
    uint64_t total = 0;
    for (const auto& [key, value] : settings.items()) {
      std::string text = value.get<std::string>();
      text.pop_back();  // MiB: Mi
      total += *ParseQuantity(text) * (key == "memtable" ? 2 : 1);
    }
    EXPECT_LT(total, *ParseQuantity(limit) * 6 / 10) << limit;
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
