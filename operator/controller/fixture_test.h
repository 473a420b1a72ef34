// A KDBCluster and the operator's passes over it.
#pragma once

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <memory>
#include <string>

#include "operator/controller/fake_kubernetes_test.h"
#include "operator/controller/reconciler.h"

namespace kdb::controller {

class ReconcilerFixture : public ::testing::Test, protected FakeKubernetes {
 protected:
  ReconcilerFixture() { Restart(); }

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
                    .logger = obs::NullLogger(),
                    .platform = {.operator_namespace = "kdb-system"}});
  }

  void CreateCluster(const std::string& spec = "{}", const std::string& name = "my") {
    Json object{{"metadata", {{"name", name}, {"namespace", "shop"}}}, {"spec", Json::parse(spec)}};
    // Most tests are quicker without TLS. A spec that names an image gets the usual defaults.
    if (object["spec"].emplace("image", "eraftkdb/eraftkdb:latest").second) {
      object["spec"]["tls"].emplace("cluster", false);
      object["spec"]["tls"].emplace("clients", "Disabled");
    }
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

  void PatchSpec(const std::string& spec) {
    Patch(kube::kCluster, "my", {{"spec", Json::parse(spec)}});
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

  kube::Store store_;
  tasks::FakeServers& servers_ = all_servers_["my"];
  obs::Registry metrics_;
  std::unique_ptr<Reconciler> reconciler_;
};

}  // namespace kdb::controller
