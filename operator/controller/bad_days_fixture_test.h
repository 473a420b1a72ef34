// A healthy cluster, and ways to break it.
#pragma once

#include <chrono>
#include <string>
#include <vector>

#include "operator/controller/scaling_fixture_test.h"

namespace kdb::controller {

class BadDaysFixture : public ScalingFixture {
 protected:
  static constexpr char kNewSettings[] = R"({"config": {"kv": {"log-level": "debug"}}})";
  static constexpr char kOldSettings[] = R"({"config": null})";

  void Start(const std::string& spec = "{}") {
    CreateCluster(spec);
    Converge();
    servers_.calls.clear();
    api_.deletions.clear();
  }
  void PassAfter(std::chrono::seconds time) {
    clock_.now += time;
    Pass();
  }
  std::vector<std::string> DeletedClaims() const {
    std::vector<std::string> claims;
    for (const std::string& deletion : api_.deletions) {
      const size_t data = deletion.find("/data-");
      if (data != deletion.npos) claims.push_back(deletion.substr(data + 6));
    }
    return claims;
  }
  shardpb::StatusReply& ServerIn(const std::string& pod) {
    return servers_.servers.at(AddressOf(pod));
  }

  // These change a pod's status.
  static void CrashServer(Json& pod) {
    pod["status"].erase("conditions");
    pod["status"]["containerStatuses"][0] = Crashing(pod["spec"]["containers"][0]["name"]);
  }
  static void CrashSidecar(Json& pod) {
    pod["status"].erase("conditions");
    pod["status"]["containerStatuses"].push_back(Crashing("sidecar"));
  }
  static void FailProbe(Json& pod) {
    pod["status"].erase("conditions");
    pod["status"]["containerStatuses"][0]["ready"] = false;
  }
  void ChangePod(const std::string& name, void (*change)(Json&)) {
    Json pod = Get(kube::kPod, name);
    change(pod);
    ASSERT_TRUE(api_.Update(kube::kPod, pod).ok());
  }

  // Its pods are no longer ready, and its servers no longer answer.
  void LoseNode(const std::string& node) {
    SetNodeReady(node, false);
    for (const std::string& name : api_.NamesOf(kube::kPod)) {
      if (kube::TextAt(Get(kube::kPod, name), "/spec/nodeName") != node) continue;
      ChangePod(name, [](Json& pod) { pod["status"].erase("conditions"); });
      servers_.servers.erase(AddressOf(name));
    }
  }

 private:
  static Json Crashing(const std::string& container) {
    Json status =
        Json::parse(R"({"ready": false, "state": {"waiting": {"reason": "CrashLoopBackOff"}},
        "lastState": {"terminated": {"message": "wrong setting"}}})");
    status["name"] = container;
    return status;
  }
};

}  // namespace kdb::controller
