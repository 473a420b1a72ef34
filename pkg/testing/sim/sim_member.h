// A born member of the simulation with everything that it owns: what member::GroupMember is in
// servers, on a simulated machine and network.
#pragma once

#include <functional>
#include <memory>
#include <optional>

#include "pkg/datadir/identity.h"
#include "pkg/member/member_keeper.h"
#include "pkg/member/replica.h"
#include "pkg/member/snapshot_service.h"
#include "pkg/member/snapshot_streams.h"
#include "pkg/testing/sim/group_watch.h"
#include "pkg/testing/sim/newcomers.h"
#include "pkg/testing/sim/raft_streams.h"
#include "pkg/testing/sim/sim_machine.h"
#include "pkg/testing/sim/world.h"

namespace kdb::sim {

// What a member uses of its server; all of it outlives the member.
struct MemberServices {
  World& world;
  SimMachine& machine;
  obs::Logger logger;
  member::SnapshotService& snapshots;
  uint32_t apply_level = 0;    // the newest that the server's release knows
  bool started_empty = false;  // the data directory had no member at the start
  // As member::Services.
  std::function<void(const absl::Status&)> on_fatal;
  std::function<void()> restart;
  // After every change of role, term or leader; also before Start has returned.
  std::function<void()> on_leadership;
  // Gets each newer catalog of a shard group's member.
  std::function<void(const catalog::Catalog&)> on_catalog;
  std::function<void()> fence;  // soon; safe to repeat
};

// Not thread-safe; neither started nor destroyed by tasks of its machine.
class SimMember {
 public:
  // Installs a snapshot first if one was fetched.
  static absl::StatusOr<std::unique_ptr<SimMember>> Start(const MemberServices& services,
                                                          const datadir::Identity& identity);
  virtual ~SimMember() = default;

  raftnode::RaftNode& node() { return replica_->node(); }
  member::GroupView& group() { return replica_->group(); }
  bool leads() { return group().leadership().role == raft::Role::kLeader; }
  // Returns the version in force, as far as this member knows.
  virtual uint32_t feature_version() const = 0;
  // The catalog that it serves, if that is newer than `version`. UNAVAILABLE: it serves none.
  virtual absl::StatusOr<std::optional<catalog::Catalog>> NewerCatalog(uint64_t version) = 0;

  member::MemberKeeper& keeper() { return *keeper_; }
  const storage::Engine& engine() const { return *engine_; }
  RaftStreams& streams() { return streams_; }
  const member::MemberIdentity& self() const { return self_; }
  const catalog::BirthCertificate& birth() const { return birth_; }

 protected:
  SimMember(const MemberServices& services, const datadir::Identity& identity);

  // What the replica uses on top of the disk's engine.
  virtual std::unique_ptr<storage::Engine> OpenEngine(storage::Engine& disk) {
    return std::make_unique<storage::ForwardingEngine>(disk);
  }
  virtual absl::StatusOr<std::unique_ptr<member::Replica>> StartReplica(
      const raftnode::Options& raft, const member::ReplicaEnvironment& env) = 0;
  // Stops the replica. Every destructor calls it before what the replica uses is gone.
  void Close();

  World& world() const { return services_.world; }
  SimMachine& machine() const { return services_.machine; }

  const MemberServices services_;
  const catalog::BirthCertificate birth_;
  const member::MemberIdentity self_;

 private:
  absl::Status Open();
  member::SnapshotEnvironment ForSnapshots();
  member::ReplicaEnvironment ForReplica();
  member::MemberKeeper::Parts ForKeeper(const raftnode::Options& raft);

  RaftStreams streams_;
  SimNewcomers newcomers_;
  std::unique_ptr<storage::Engine> unwatched_engine_;
  std::unique_ptr<WatchedEngine> engine_;
  std::unique_ptr<member::SnapshotStreams> snapshots_;
  std::unique_ptr<member::MemberKeeper> keeper_;  // outlives the replica's node
  std::unique_ptr<member::Replica> replica_;
};

}  // namespace kdb::sim
