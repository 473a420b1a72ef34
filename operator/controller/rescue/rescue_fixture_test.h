// A cluster that loses groups, and what the Job of a rescue does to its catalog.
#pragma once

#include <algorithm>
#include <string>
#include <vector>

#include "absl/strings/str_split.h"
#include "operator/controller/backup_fixture_test.h"

namespace kdb::controller {

class RescueFixture : public BackupFixture {
 protected:
  static constexpr char kJob[] = "my-rescue";
  static constexpr char kTwoGroups[] = R"({"shards": {"count": 2, "balanceLeaders": false}})";

  void Begin(const std::string& spec = kTwoGroups) {
    Start(spec);
    for (auto& [address, server] : servers_.servers) {
      server.set_term(5);
      server.set_last_index(1200);
    }
  }
  // The third member survives.
  void LoseTwoVolumes(uint64_t gid) {
    for (int i = 0; i < 2; ++i) LoseVolume(AddressOf(fmt::format("my-shard-{}-{}", gid, i)));
    Pass();
  }
  std::string Token(const std::string& groups) { return StatusText("/clusterID") + groups; }

  // Returns the last command in the condition Ready.
  std::string Command() {
    const std::vector<std::string> parts = absl::StrSplit(Message("Ready"), '`');
    return parts.size() < 3 ? "" : parts[parts.size() - 2];
  }
  // Applies that command's patch, as a person would.
  void Accept() {
    const std::vector<std::string> parts = absl::StrSplit(Command(), '\'');
    ASSERT_EQ(parts.size(), 3U) << Message("Ready");
    Patch(kube::kCluster, "my", Json::parse(parts[1]));
  }
  void AcceptAndRunJob() {
    Accept();
    Rounds(2);
    StartJobPod(kJob);
    Pass();
  }

  // These are the steps of the Job. `to` is 0 after `kdbctl recover --lost`.
  void JoinTarget(uint64_t gid) {
    std::vector<std::string> addresses;
    for (int i = 0; i < 3; ++i)
      addresses.push_back(AddressOf(fmt::format("my-shard-{}-{}", gid, i)));
    servers_.Born(gid, addresses, servers_.catalog.add_groups());
  }
  void Abandon(uint64_t gid, uint64_t to) {
    catalog::Catalog& catalog = servers_.catalog;
    servers_.GroupOf(gid).set_state(catalog::Group::ABANDONED);
    catalog.add_abandoned(gid);
    std::ranges::sort(*catalog.mutable_abandoned());
    catalog.mutable_rescue()->set_abandoned_at(100);
    catalog::LostGroup& lost = *catalog.mutable_rescue()->add_groups();
    lost.set_gid(gid);
    lost.set_to(to);
  }
  void PlanFill() {
    catalog::Rescue& rescue = *servers_.catalog.mutable_rescue();
    rescue.set_move(101);
    for (catalog::LostGroup& lost : *rescue.mutable_groups()) {
      lost.mutable_copy()->set_kind(catalog::Copy::MEMBER);
      lost.mutable_copy()->set_time_ms(servers_.log_time_ms - 1000);
      catalog::RescuedSlots& part = *rescue.add_parts();
      part.set_from(lost.gid());
      part.set_to(lost.to());
      part.set_time_ms(lost.copy().time_ms());
      for (const catalog::SlotRange& range : servers_.catalog.slots()) {
        if (range.gid() != lost.gid()) continue;
        for (uint32_t slot = range.first(); slot <= range.last(); ++slot) part.add_slots(slot);
      }
      rescue.mutable_left()->MergeFrom(part.slots());
    }
  }
  void FinishRescue() {
    catalog::Catalog& catalog = servers_.catalog;
    catalog::Rescue& rescue = *catalog.add_rescues();
    rescue = catalog.rescue();
    catalog.clear_rescue();
    rescue.clear_left();
    rescue.set_ended_ms(clock_.WallMillis());
    for (const catalog::RescuedSlots& part : rescue.parts()) {
      meta_.Give(part.to(), {part.slots().begin(), part.slots().end()});
      ASSERT_TRUE(meta_.Leave(part.from()).ok());
    }
  }
  void RescueSecondGroup() {
    LoseTwoVolumes(2);
    AcceptAndRunJob();
    JoinTarget(3);
    Abandon(2, 3);
    PlanFill();
    Pass();
    FinishRescue();
    Converge();
  }

  std::vector<std::string> Sets() const { return api_.NamesOf(kube::kStatefulSet); }
  std::string JobUid() { return Has(kube::kJob, kJob) ? kube::UidOf(Get(kube::kJob, kJob)) : ""; }
  std::string EventText(const std::string& reason) {
    std::string text;
    for (const std::string& name : api_.NamesOf(kube::kEvent)) {
      const Json event = Get(kube::kEvent, name);
      if (event["reason"] == reason) text += kube::TextAt(event, "/message");
    }
    return text;
  }
};

}  // namespace kdb::controller
