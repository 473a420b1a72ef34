// The meta group's log as calls use it: propose and wait, read barrier, who leads. It is there
// before this server's Raft node is: a passive server answers UNAVAILABLE.
#pragma once

#include <chrono>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "pkg/base/revocable.h"
#include "pkg/member/level_watch.h"
#include "pkg/member/replica.h"
#include "pkg/meta/state_hub.h"
#include "proto/meta_log.pb.h"

namespace kdb::meta {

// Thread-safe.
class CatalogLog {
 public:
  using Leadership = member::GroupView::Leadership;
  // Of one that is logged; a raft message must hold it.
  static constexpr size_t kMaxCommandBytes = 1 << 20;

  // From now on calls go to `replica` and `levels`, until Detach.
  void Attach(member::Replica* replica, member::LevelWatch* levels);
  // Waits for calls that use the replica at this moment.
  void Detach();

  Leadership leadership() const;
  bool IsLeader() const { return leadership().role == raft::Role::kLeader; }
  raft::NodeId self() const;
  // OK on the leader, else rpc::NotLeader.
  absl::Status CheckLeader() const;
  // UNAVAILABLE until this member has applied what it knew to be committed at its start.
  absl::Status CheckReplayed() const;

  // These block until `deadline` at most. UNAVAILABLE: the outcome is not known, commands may be
  // repeated.

  // The catalog's version behind the command, or the command's refusal; else NotLeader,
  // UNAVAILABLE, RESOURCE_EXHAUSTED, INVALID_ARGUMENT: it is over kMaxCommandBytes.
  absl::StatusOr<uint64_t> Propose(const metalog::Command& command, SteadyTime deadline);
  // OK: the hub's state has all that was committed before the call.
  absl::Status Barrier(SteadyTime deadline);
  absl::Status TransferLeader(raft::NodeId target, SteadyTime deadline);

 private:
  // Waits for a raise of the apply level if one is near, as it is in a new cluster or on old data.
  // It fails below the floor, where meta neither decides nor answers anything.
  absl::Status AwaitRaise(SteadyTime deadline);
  // Runs `use`, which must not block, on the node and holds Detach back meanwhile.
  absl::Status With(absl::FunctionRef<void(raftnode::RaftNode&)> use) const;
  absl::Status NotLeader() const;

  Revocable<member::Replica> replica_;
  Revocable<member::LevelWatch> levels_;
};

}  // namespace kdb::meta
