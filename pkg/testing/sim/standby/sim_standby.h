// The standby of a simulated cluster: the groups of a restore, which may stop answering.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include "pkg/testing/sim/restored_cluster.h"
#include "pkg/testing/standby/memory_standby.h"

namespace kdb::sim {

// Not thread-safe.
class SimStandby final : public testing::MemoryStandby {
 public:
  // `groups` is empty.
  SimStandby(const std::string& primary, std::unique_ptr<RestoredCluster> groups)
      : MemoryStandby(primary, groups->size()), groups_(std::move(groups)) {}

  RestoredCluster& groups() { return *groups_; }
  // Lets that many more requests and answers pass, and loses all later ones.
  void LoseAfter(uint64_t messages) { messages_left_ = messages; }
  bool unreachable() const { return messages_left_ == 0; }

  absl::Status Send(uint64_t gid, const wire::Import& import) override {
    KDB_RETURN_IF_ERROR(Carry());
    KDB_RETURN_IF_ERROR(groups_->Send(gid, import));
    return Acknowledge();
  }
  int64_t LastAnswerMs() override { return groups_->LastAnswerMs(); }
  absl::Status Serve(const backup::Point& point, const shard::SlotGroups& owners) override {
    groups_->set_owners(owners);
    return MemoryStandby::Serve(point, owners);
  }

 private:
  exec::SlotSet OwnedBy(uint64_t gid) override { return groups_->state(gid).owned(); }
  absl::Status Acknowledge() override { return Carry(); }
  absl::Status Carry() {
    if (unreachable()) return absl::AbortedError("the standby does not answer");
    --messages_left_;
    return absl::OkStatus();
  }

  const std::unique_ptr<RestoredCluster> groups_;
  uint64_t messages_left_ = UINT64_MAX;
};

}  // namespace kdb::sim
