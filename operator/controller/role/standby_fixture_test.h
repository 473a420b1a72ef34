// A standby, and what its replayer does to meta.
#pragma once

#include <gmock/gmock.h>

#include <string>
#include <vector>

#include "operator/controller/backup_fixture_test.h"

namespace kdb::controller {

class StandbyFixture : public BackupFixture {
 protected:
  static constexpr char kReplayer[] = "my-standby";
  static constexpr char kReplayerPod[] = "my-standby-0";
  static constexpr char kScratch[] = "data-my-standby-0";

  static std::string StandbySpec(const std::string& more = "{}") {
    Json spec = Json::parse(WithStore("standby"));
    spec["shards"] = {{"count", 2}, {"balanceLeaders", false}};
    spec.merge_patch(Json::parse(more));
    return spec.dump();
  }
  void BeginStandby(const std::string& more = "{}") {
    CreateCluster(StandbySpec(more));
    Rounds(4);
    ASSERT_TRUE(Has(kube::kPod, kReplayerPod)) << Message("Ready");
  }
  void StartStandby(const std::string& more = "{}") {
    BeginStandby(more);
    BootstrapMeta();
    FollowAndJoin();
    Follow(3);
    ASSERT_EQ(Condition("Standby"), "True Following") << Message("Standby");
  }

  // These do what the replayer would.
  void BootstrapMeta() {
    ASSERT_TRUE(tasks::FakeDatabase(servers_).Bootstrap(MembersOf("my-meta")).ok());
    servers_.calls.clear();
  }
  void FollowAndJoin() {
    servers_.catalog.mutable_standby()->set_primary("west");
    for (const uint64_t gid : {1, 2}) {
      const auto members = MembersOf(fmt::format("my-shard-{}", gid));
      ASSERT_TRUE(tasks::FakeDatabase(servers_).Join(gid, members).ok());
    }
    servers_.calls.clear();
  }
  metapb::StandbyProgress& ReportPoint(int64_t time_s) {
    metapb::StandbyProgress& report = servers_.replayer.emplace();
    report.set_time_ms(time_s * 1000);
    return report;
  }
  void Follow(int rounds) {
    for (int i = 0; i < rounds; ++i) {
      ReportPoint(Now());
      Rounds(1);
    }
  }
  void FinishPromotion() {
    for (const uint64_t gid : {1, 2}) {
      std::vector<uint32_t> slots;
      for (uint32_t slot = 0; slot < 512; ++slot) slots.push_back((gid - 1) * 512 + slot);
      meta_.Give(gid, slots);
    }
    servers_.catalog.mutable_standby()->set_point_ms(Now() * 1000);
    servers_.catalog.mutable_standby()->set_promoted(true);
  }

  std::string OwnId() const { return servers_.catalog.cluster_id(); }
  void AskForPromotion(const std::string& mode, const std::string& id) {
    Json spec;
    spec["standby"]["promote"] = {{"mode", mode}, {"clusterID", id}};
    PatchSpec(spec.dump());
  }
  int ProxyCount() { return Get(kube::kDeployment, "my-proxy")["spec"]["replicas"]; }
  int CountEvents(const std::string& reason) {
    return static_cast<int>(std::ranges::count_if(api_.NamesOf(kube::kEvent), [&](const auto& e) {
      return Get(kube::kEvent, e)["reason"] == reason;
    }));
  }
  std::optional<std::chrono::milliseconds> TimeToNextPass() {
    api_.Sync(store_);
    return reconciler_->Run({"shop", "my"});
  }
  // As with deletionPolicy Retain.
  void Reinstall(const std::string& spec) {
    Delete(kube::kCluster, "my");
    for (const kube::Kind& kind : {kube::kStatefulSet, kube::kDeployment}) {
      for (const std::string& name : api_.NamesOf(kind)) Delete(kind, name);
    }
    RunPods();
    CreateCluster(spec);
  }

 private:
  static std::vector<std::string> MembersOf(const std::string& set) {
    return {AddressOf(set + "-0"), AddressOf(set + "-1"), AddressOf(set + "-2")};
  }
};

}  // namespace kdb::controller
