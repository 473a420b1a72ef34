// A KDBCluster, the operator's passes over it, and what Kubernetes's own controllers would do.
#pragma once

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "operator/controller/reconciler.h"
#include "operator/kube/fake_api_test.h"
#include "operator/tasks/fake_database_test.h"
#include "pkg/testing/manual.h"

namespace kdb::controller {

using kube::Json;

class ReconcilerFixture : public ::testing::Test {
 protected:
  ReconcilerFixture() {
    EXPECT_TRUE(api_.Create(kube::kStorageClass, {{"metadata", {{"name", "standard"}}}}).ok());
    Restart();
  }

  // The operator ends, and another one begins.
  void Restart() {
    reconciler_ = std::make_unique<Reconciler>(
        Environment{.api = api_,
                    .store = store_,
                    .open_database =
                        [this](const std::string& seed, const std::string&) {
                          const std::string cluster = seed.substr(0, seed.find("-meta."));
                          return std::make_unique<tasks::FakeDatabase>(all_servers_[cluster]);
                        },
                    .clock = clock_,
                    .metrics = metrics_,
                    .logger = obs::NullLogger()});
  }

  void CreateCluster(const std::string& spec = "{}", const std::string& name = "my") {
    Json object{{"metadata", {{"name", name}, {"namespace", "shop"}}}, {"spec", Json::parse(spec)}};
    object["spec"]["image"] = "eraftkdb/eraftkdb:0.1.0";
    ASSERT_TRUE(api_.Create(kube::kCluster, object).ok());
  }
  void Pass() {
    api_.Sync(store_);
    reconciler_->Run({"shop", "my"});
  }
  // Passes and pods, until there is nothing more to do.
  void Settle() {
    for (int i = 0; i < 10; ++i) {
      Pass();
      RunPods();
    }
  }

  // Every StatefulSet has its pods and claims, and the pods of deleted ones are gone. Every
  // Deployment says that its pods are new and ready.
  void RunPods() {
    for (const std::string& name : api_.NamesOf(kube::kPod)) {
      if (api_.Get(kube::kStatefulSet, "shop", name.substr(0, name.rfind('-'))).ok()) continue;
      ASSERT_TRUE(api_.Delete(kube::kPod, "shop", name, "").ok());
    }
    for (const std::string& name : api_.NamesOf(kube::kStatefulSet)) {
      const Json set = Get(kube::kStatefulSet, name);
      Patch(kube::kStatefulSet, name,
            {{"status",
              {{"observedGeneration", set["metadata"]["generation"]},
               {"updateRevision", RevisionOf(set)}}}});
      for (int i = 0; i < set["spec"]["replicas"]; ++i) RunPod(set, i);
    }
    for (const std::string& name : api_.NamesOf(kube::kDeployment)) {
      const Json deployment = Get(kube::kDeployment, name);
      const int replicas = deployment["spec"]["replicas"];
      Patch(kube::kDeployment, name,
            {{"status",
              {{"observedGeneration", deployment["metadata"]["generation"]},
               {"replicas", replicas},
               {"updatedReplicas", replicas - old_proxies_},
               {"readyReplicas", replicas}}}});
    }
  }
  static std::string RevisionOf(const Json& set) {
    return std::to_string(std::hash<std::string>()(set["spec"]["template"].dump()));
  }
  void MakeClaim(const Json& set, const std::string& pod, bool bound) {
    Json claim = set["spec"]["volumeClaimTemplates"][0];
    claim["metadata"]["name"] = "data-" + pod;
    claim["metadata"]["namespace"] = "shop";
    claim["spec"]["storageClassName"] = "standard";
    claim["status"]["phase"] = bound ? "Bound" : "Pending";
    const absl::Status made = api_.Create(kube::kVolumeClaim, claim).status();
    ASSERT_TRUE(made.ok() || absl::IsAlreadyExists(made));
  }
  void RunPod(const Json& set, int ordinal) {
    const std::string service = set["metadata"]["name"];
    const std::string name = fmt::format("{}-{}", service, ordinal);
    if (api_.Get(kube::kPod, "shop", name).ok()) return;
    const bool fits = !unschedulable_.contains(service);
    MakeClaim(set, name, fits);
    Json pod = set["spec"]["template"];
    pod["metadata"]["name"] = name;
    pod["metadata"]["namespace"] = "shop";
    pod["metadata"]["labels"]["controller-revision-hash"] = RevisionOf(set);
    if (!fits) {
      pod["status"] = Json::parse(R"({"phase": "Pending", "conditions": [
          {"type": "PodScheduled", "status": "False", "reason": "Unschedulable"}]})");
      ASSERT_TRUE(api_.Create(kube::kPod, pod).ok());
      return;
    }
    pod["spec"]["nodeName"] = fmt::format("node-{}", ordinal);
    pod["status"] = {{"phase", "Running"},
                     {"conditions", {{{"type", "Ready"}, {"status", "True"}}}}};
    ASSERT_TRUE(api_.Create(kube::kPod, pod).ok());
    const int port = service.ends_with("-meta") ? 8080 : 8088;
    const std::string address = fmt::format("{}.{}.shop.svc:{}", name, service, port);
    const std::string cluster = set["metadata"]["labels"]["app.kubernetes.io/instance"];
    tasks::FakeServers& servers = all_servers_[cluster];
    if (!servers.servers.contains(address)) {
      servers.Start(address, fmt::format("uuid-{}", ++started_));
    }
  }
  void Patch(const kube::Kind& kind, const std::string& name, const Json& patch) {
    ASSERT_TRUE(api_.Patch(kind, "shop", name, patch).ok()) << name;
  }
  void PatchSpec(const std::string& spec) {
    Patch(kube::kCluster, "my", {{"spec", Json::parse(spec)}});
  }
  Json Get(const kube::Kind& kind, const std::string& name) {
    return api_.Get(kind, "shop", name).value();
  }
  void LoseVolume(const std::string& address) {
    servers_.servers.erase(address);
    servers_.Start(address, "new");
  }

  Json Status() {
    const Json object = *api_.Get(kube::kCluster, "shop", "my");
    return kube::PartAt(object, "/status");
  }
  // "True Healthy"
  std::string Condition(const std::string& type) {
    const Json status = Status();
    for (const Json& condition : kube::PartAt(status, "/conditions")) {
      if (condition["type"] != type) continue;
      return condition["status"].get<std::string>() + " " + condition["reason"].get<std::string>();
    }
    return "none";
  }
  std::string Message(const std::string& type) {
    const Json status = Status();
    for (const Json& condition : kube::PartAt(status, "/conditions")) {
      if (condition["type"] == type) return condition["message"];
    }
    return "";
  }

  kube::FakeApi api_;
  kube::Store store_;
  std::map<std::string, tasks::FakeServers> all_servers_;  // by cluster
  tasks::FakeServers& servers_ = all_servers_["my"];
  testing::ManualClock clock_;
  obs::Registry metrics_;
  std::unique_ptr<Reconciler> reconciler_;
  int started_ = 0;
  std::set<std::string> unschedulable_;  // StatefulSets whose new pods fit on no node
  int old_proxies_ = 0;
};

}  // namespace kdb::controller
