// A member's part in its group: a state machine on a Raft node. It has no threads, connections or
// directory of its own: servers (pkg/member) and the simulation run the same.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "pkg/base/clock.h"
#include "pkg/base/periodic.h"
#include "pkg/base/settled_clock.h"
#include "pkg/env/file_system.h"
#include "pkg/hashcheck/hash_check.h"
#include "pkg/member/cordon_watch.h"
#include "pkg/member/group_view.h"
#include "pkg/obs/log.h"
#include "pkg/obs/metrics.h"
#include "pkg/raftnode/raft_node.h"
#include "pkg/storage/engine.h"

namespace kdb::member {

// What a replica stands on; all of it outlives the replica.
struct ReplicaEnvironment {
  FileSystem& fs;
  storage::Engine& engine;
  raftnode::Transport& transport;
  const Clock& clock;
  raftnode::Executors executors;
  obs::Registry& metrics;
  obs::Logger logger;
  uint64_t seed;
  // This replica must not go on. From any role, must not block.
  std::function<void(const absl::Status&)> on_fatal;
  // As raftnode::Observer says.
  std::function<void(std::optional<raft::Index>)> on_snapshot_needed;
  // How full the replica's disk is, whenever that may have changed.
  std::function<void(raftnode::DiskLevel)> on_disk;
  // After every change of role, term or leader; from the raft role, must not block.
  std::function<void()> on_leadership = [] {};
};

// What the replicas of all groups have in common: the node, what they see of their group, and the
// hash check. Thread-safe. Its destructor ends after what is running; callbacks that wait at the
// node get their errors.
class Replica : protected raftnode::Observer {
 public:
  ~Replica() override;

  raftnode::RaftNode& node() { return *node_; }
  GroupView& group() { return group_; }
  // It started on an abandoned directory, so it takes no part in its group.
  bool fenced() const { return fenced_; }

  raft::RaftStatus RaftStatus() const { return node_->Status(); }
  // UNAVAILABLE, with how far it has come, until what was committed when the replica started is
  // applied; then OK for good.
  absl::Status Started() const { return group_.Started(node_->Status()); }
  // UNAVAILABLE with the reason while this replica should get no traffic.
  absl::Status Ready() const { return group_.Ready(node_->Status(), ready_lag_); }
  // For people: why it is not ready, or that its disk fills up; empty: neither.
  virtual std::string Trouble() const;

  // Logs a hash check that only reports, with the errors of RaftNode::Propose.
  virtual void ProposeHashReport(raftnode::ProposeDone done) = 0;
  hashcheck::HashReport::Result NewestHashReport() { return hash_check_.NewestReport(); }

 protected:
  // `ready_lag`: entries; one that has more to apply is not ready.
  Replica(const catalog::BirthCertificate& birth, raft::NodeId self, const ReplicaEnvironment& env,
          const hashcheck::HashCheckOptions& hash_check, uint64_t ready_lag);

  // With the errors of RaftNode::Start. `group_` knows the members by then. The observer is called
  // from now on, also before this returns.
  absl::Status StartNode(raftnode::Options options, const catalog::BirthCertificate& birth,
                         raftnode::StateMachine& machine);
  // Every derived destructor calls it, before what the observer and callbacks use is gone.
  void StopNode();

  // Logs the verdict, or without one a check; what becomes of the entry is told to `done`.
  virtual void ProposeHash(const std::optional<raft::StateHash>& verdict,
                           std::function<void(bool)> done) = 0;
  // Now and then, on the background role.
  virtual void Look() {}

  // Who overrides them calls them, too.
  void OnLeadership(raft::Role role, raft::Term term, raft::NodeId leader) override;
  void OnMembership(const raftnode::Membership& membership) override {
    group_.SetMembership(membership);
  }
  void OnDisk(const raftnode::DiskStatus& disk) override;

  const ReplicaEnvironment env_;
  const SettledClock clock_;  // env_.clock; its wall time is what the others are told
  GroupView group_;
  CordonWatch cordon_;
  hashcheck::HashCheck hash_check_;  // listens to the state machine

 private:
  bool leads() const { return group_.leadership().role == raft::Role::kLeader; }
  void CheckHash();

  void OnTornTail(uint64_t bytes) final;
  void OnLossAccepted(const std::string& loss) final;
  void OnMembershipKnown() final { group_.ForgetRemoved(); }
  void OnSnapshotNeeded(std::optional<raft::Index> index) final { env_.on_snapshot_needed(index); }
  void OnDegraded(const std::string& why, bool disk_full) final {
    group_.SetDegraded(why, disk_full);
  }
  void OnCordon(bool cordoned) final { group_.LogCordon(cordoned); }
  void OnSickness(const raft::Vitals& vitals) final;
  void OnPeerHash(raft::NodeId peer, const raft::StateHash& hash) final {
    if (leads()) hash_check_.OnPeerHash(peer, hash);
  }

  const uint64_t ready_lag_;
  const bool is_meta_;
  bool fenced_ = false;  // set before the node starts
  std::unique_ptr<raftnode::RaftNode> node_;
  std::unique_ptr<Periodic> look_;
};

}  // namespace kdb::member
