#include "pkg/testing/sim/sim_member.h"

#include <utility>

#include "pkg/base/status.h"
#include "pkg/member/member_streams.h"
#include "pkg/testing/sim/kv_member.h"
#include "pkg/testing/sim/meta_member.h"
#include "pkg/testing/sim/snapshot_link.h"

namespace kdb::sim {

absl::StatusOr<std::unique_ptr<SimMember>> SimMember::Start(const MemberServices& services,
                                                            const datadir::Identity& identity) {
  std::unique_ptr<SimMember> member;
  if (identity.kind == datadir::ServerKind::kMeta) {
    member = std::make_unique<MetaMember>(services, identity);
  } else {
    member = std::make_unique<KvMember>(services, identity);
  }
  KDB_RETURN_IF_ERROR(member->Open());
  return member;
}

SimMember::SimMember(const MemberServices& services, const datadir::Identity& identity)
    : services_(services),
      birth_(*identity.birth),
      self_(member::SelfOf(identity, services.apply_level)),
      streams_(services.world, services.machine.endpoint(), self_),
      newcomers_(services.world, services.machine.endpoint()) {}

void SimMember::Close() {
  streams_.Close();
  if (snapshots_ != nullptr) snapshots_->Close();
  if (keeper_ != nullptr) keeper_->Close();
  replica_.reset();
}

absl::Status SimMember::Open() {
  FileSystem& files = machine().disk.files();
  raftnode::Options raft = world().scenario.replica.raft;
  raft.paths = {kDataDir};
  raft.oldest_read = [this] { return machine().OldestRead(); };
  raft.wal.seed = world().loop.random().Next() | 1;  // every life its own
  KDB_RETURN_IF_ERROR(CreateDirs(files, raft.paths.log()));
  KDB_RETURN_IF_ERROR(
      member::InstallSnapshot(files, raft.paths, raft.wal, machine().metrics, services_.logger));
  KDB_ASSIGN_OR_RETURN(storage::Engine * disk, machine().disk.OpenEngine(raft.paths.state()));
  unwatched_engine_ = OpenEngine(*disk);
  GroupWatch& watch = world().Watch(machine().endpoint(), self_.gid, self_.id);
  KDB_RETURN_IF_ERROR(watch.Copied(self_.id, *unwatched_engine_));
  engine_ = std::make_unique<WatchedEngine>(watch, self_.id, *unwatched_engine_);
  snapshots_ = std::make_unique<member::SnapshotStreams>(
      member::SnapshotOptions{.paths = raft.paths,
                              .bytes_per_second = world().scenario.snapshot_bytes_per_second,
                              .part_bytes = world().scenario.snapshot_part_bytes},
      ForSnapshots(), self_, services_.restart);
  KDB_ASSIGN_OR_RETURN(replica_, StartReplica(raft, ForReplica()));
  watch.Started(node().Status());
  keeper_ = std::make_unique<member::MemberKeeper>(ForKeeper(raft));
  streams_.Open(group(), node(), replica_->fenced(), [this] { return feature_version(); });
  snapshots_->Open(group());
  return absl::OkStatus();
}

member::SnapshotEnvironment SimMember::ForSnapshots() {
  auto dial = [this](const member::MemberIdentity& self, const raftnode::Peer& peer,
                     snapshot::LinkHandler& handler) {
    return OpenSnapshotLink(world(), machine().endpoint(), self, peer, handler);
  };
  return {.fs = machine().disk.files(),
          .clock = machine().clock,
          .executor = machine().thread(SimMachine::kSnapshots),
          .dial = dial,
          .service = services_.snapshots,
          .engine = *engine_,
          .logger = services_.logger,
          .metrics = machine().metrics,
          .seed = world().loop.random().Next(),
          .on_fatal = services_.on_fatal};
}

member::ReplicaEnvironment SimMember::ForReplica() {
  return {.fs = machine().disk.files(),
          .engine = *engine_,
          .transport = streams_,
          .clock = machine().clock,
          .executors = machine().roles(),
          .metrics = machine().metrics,
          .logger = services_.logger,
          .seed = world().loop.random().Next(),
          .on_fatal = services_.on_fatal,
          .on_snapshot_needed =
              [this](std::optional<raft::Index> index) { snapshots_->OnSnapshotNeeded(index); },
          .on_disk = [this](raftnode::DiskLevel level) { snapshots_->OnDisk(level); },
          .on_leadership = services_.on_leadership};
}

member::MemberKeeper::Parts SimMember::ForKeeper(const raftnode::Options& raft) {
  return {.birth = birth_,
          .node = node(),
          .group = group(),
          .newcomers = newcomers_,
          .executor = machine().thread(SimMachine::kMembers),
          .clock = machine().clock,
          .logger = services_.logger,
          .election_timeout = raft.election_timeout()};
}

}  // namespace kdb::sim
