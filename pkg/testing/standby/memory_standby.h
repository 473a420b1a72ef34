// A standby's catalog in memory, with meta's real rules for roles. A subclass adds the groups.
#pragma once

#include <cstdint>
#include <numeric>
#include <string>
#include <vector>

#include "pkg/backup/standby/standby_cluster.h"
#include "pkg/base/check.h"
#include "pkg/base/status.h"
#include "pkg/exec/executor.h"
#include "pkg/meta/apply_levels.h"
#include "pkg/meta/catalog_rules.h"

namespace kdb::testing {

// Not thread-safe.
class MemoryStandby : public backup::StandbyCluster, public backup::ImportTarget {
 public:
  // It is a standby of the cluster `primary`, and has the groups 1 to `groups`.
  MemoryStandby(const std::string& primary, size_t groups) : gids_(groups) {
    std::iota(gids_.begin(), gids_.end(), 1);
    meta_.mutable_catalog()->set_cluster_id("00000000-0000-4000-8000-000000000002");
    meta_.mutable_catalog()->set_apply_level(meta::kApplyLevel);
    meta_.mutable_catalog()->mutable_standby()->set_primary(primary);
  }

  const std::string& id() const override { return meta_.catalog().cluster_id(); }
  std::vector<uint64_t> gids() const override { return gids_; }
  backup::ImportTarget& target() override { return *this; }
  absl::StatusOr<catalog::Standby> Role() override { return meta_.catalog().standby(); }
  absl::Status ChangeRole(const catalog::RoleStep& step) override {
    metalog::Command command;
    *command.mutable_role() = step;
    const metalog::Result result = meta::ApplyCommand(command, ++index_, &meta_);
    KDB_RETURN_IF_ERROR(Acknowledge());
    return {static_cast<absl::StatusCode>(result.code()), result.message()};
  }
  absl::Status KeepOwnedSlots(backup::FillPlan& plan) override {
    for (const uint64_t gid : gids_) {
      const exec::SlotSet owned = OwnedBy(gid);
      for (shard::Slot slot = 0; slot < shard::kSlots; ++slot) {
        if (owned[slot]) plan.owners[slot] = gid;
      }
      plan.done |= owned;
    }
    return absl::OkStatus();
  }
  absl::Status Serve(const backup::Point& /*point*/, const shard::SlotGroups& owners) override {
    for (shard::Slot slot = 0; slot < shard::kSlots; ++slot) {
      KDB_CHECK(OwnedBy(owners[slot])[slot], "the standby's group does not own slot {}", slot);
    }
    return Acknowledge();
  }
  absl::Status Drain() override { return absl::OkStatus(); }

 protected:
  virtual exec::SlotSet OwnedBy(uint64_t gid) = 0;
  // Runs after a call has taken effect. An error stands for a lost answer.
  virtual absl::Status Acknowledge() = 0;

 private:
  std::vector<uint64_t> gids_;
  metalog::State meta_;
  uint64_t index_ = 10;
};

}  // namespace kdb::testing
