// A cluster whose number of shard groups changes.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "operator/controller/fixture_test.h"

namespace kdb::controller {

class ScalingFixture : public ReconcilerFixture {
 protected:
  using Shares = std::map<uint64_t, int>;

  // Leaders stay where they are, so that the calls are those of scaling alone.
  void Found(int count) {
    CreateCluster(fmt::format(R"({{"shards": {{"count": {}, "balanceLeaders": false}}}})", count));
    Converge();
    servers_.calls.clear();
  }
  void SetCount(int count) { PatchSpec(fmt::format(R"({{"shards": {{"count": {}}}}})", count)); }

  // Passes and pods, while no slot moves.
  void Rounds(int rounds) {
    for (int i = 0; i < rounds; ++i) {
      clock_.now += std::chrono::seconds(5);
      Pass();
      RunPods();
    }
  }
  // Slots move too, until the status says that the newest spec is reached.
  void Converge() {
    for (int i = 0; i < 60; ++i) {
      Rounds(1);
      if (Condition("Progressing") == "False Done") return;
      meta_.Step();
    }
    FAIL() << Condition("Progressing") << ": " << Message("Progressing");
  }

  Shares SlotsByGroup() const {
    Shares shares;
    for (const auto& group : servers_.catalog.groups()) {
      shares[group.gid()] = meta_.SlotsOf(group.gid());
    }
    return shares;
  }
  // "statefulsets/my-shard-2", and so on.
  std::vector<std::string> ObjectsOf(uint64_t gid) {
    std::vector<std::string> found;
    for (const kube::Kind& kind : {kube::kStatefulSet, kube::kPod, kube::kVolumeClaim,
                                   kube::kService, kube::kDisruptionBudget}) {
      for (const std::string& name : api_.NamesOf(kind)) {
        if (tasks::GroupOfObject(Get(kind, name)) != gid) continue;
        found.push_back(fmt::format("{}/{}", kind.plural, name));
      }
    }
    return found;
  }
  std::map<std::string, std::string> PodUids() {
    std::map<std::string, std::string> uids;
    for (const std::string& name : api_.NamesOf(kube::kPod)) {
      uids[name] = Get(kube::kPod, name)["metadata"]["uid"];
    }
    return uids;
  }
  // "Normal ScalingOut", in their order, since the cluster was first healthy.
  std::vector<std::string> Events() {
    std::vector<std::string> events;
    bool healthy = false;
    for (const std::string& name : api_.NamesOf(kube::kEvent)) {
      const Json event = Get(kube::kEvent, name);
      const std::string reason = event["reason"];
      if (healthy) events.push_back(event["type"].get<std::string>() + " " + reason);
      healthy |= reason == "Healthy";
    }
    return events;
  }

  static constexpr size_t kObjectsOfAGroup = 9;
  tasks::FakeMoves meta_{servers_.catalog};
};

}  // namespace kdb::controller
