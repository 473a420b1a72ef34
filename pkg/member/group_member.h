// A born member with everything that it owns: its threads, the streams to the others, the engine
// and the replica on them.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "pkg/datadir/identity.h"
#include "pkg/member/member_keeper.h"
#include "pkg/member/member_streams.h"
#include "pkg/member/replica.h"
#include "pkg/member/snapshot_streams.h"
#include "pkg/net/loop.h"
#include "pkg/storage/engine_factory.h"

namespace kdb::member {

struct Options {
  std::string data_dir;
  raftnode::Options raft;                          // its paths are set from data_dir
  uint64_t snapshot_bytes_per_second = 128 << 20;  // served; 0: as fast as possible
  uint32_t apply_level = 0;                        // the newest that the program knows
};

// What a member uses of its server; all of it outlives the member.
struct Services {
  FileSystem& fs;
  const Clock& clock;
  obs::Registry& metrics;
  obs::Logger logger;
  const storage::EngineFactory& open_engine;
  RaftService& raft;
  SnapshotService& snapshots;
  Newcomers& newcomers;
  net::Loop& loop;  // of all connections; runs the raft role
  // The member must not go on. From any thread, must not block.
  std::function<void(const absl::Status&)> on_fatal;
  // It is to be stopped and started again: the start installs what it has fetched. Must not block.
  std::function<void()> restart;
  // The replica is about to stop: nobody calls it any more when this returns.
  std::function<void()> stopping = [] {};
};

// Thread-safe.
class GroupMember final {
 public:
  using StartReplica = absl::FunctionRef<absl::StatusOr<std::unique_ptr<Replica>>(
      const raftnode::Options&, const ReplicaEnvironment&)>;
  // Installs a snapshot first if one was fetched. `identity` is born. DATA_LOSS: damage, with what
  // to do.
  static absl::StatusOr<std::unique_ptr<GroupMember>> Start(const Options& options,
                                                            const datadir::Identity& identity,
                                                            const Services& services,
                                                            StartReplica start);
  // Stops the replica.
  ~GroupMember();

  // Before a planned stop: hands leadership over if it can, and flushes the engine so that the next
  // start replays little.
  void PrepareStop();

  Replica& replica() { return *replica_; }
  MemberKeeper& keeper() { return *keeper_; }
  uint32_t known_apply_level() const { return self_.apply_level; }
  const catalog::BirthCertificate& birth() const { return birth_; }
  raft::NodeId id() const { return self_.id; }
  const storage::Engine& engine() const { return *engine_; }
  storage::Engine& engine() { return *engine_; }
  std::map<raft::NodeId, std::string> SecondRuns() const { return services_.raft.SecondRuns(); }
  uint64_t EngineBytes() const { return engine_->ApproximateBytes(); }

 private:
  struct Threads;

  GroupMember(const datadir::Identity& identity, uint32_t apply_level, const Services& services);
  absl::Status Open(const Options& options, StartReplica start);
  void HandOver();
  SnapshotEnvironment ForSnapshots();
  ReplicaEnvironment ForReplica();
  MemberKeeper::Parts ForKeeper(const raftnode::Options& raft);

  const Services services_;
  const catalog::BirthCertificate birth_;
  const MemberIdentity self_;

  // In the order of construction; the replica goes first, since all the others outlive its node.
  std::unique_ptr<Threads> threads_;
  std::unique_ptr<storage::Engine> engine_;
  std::unique_ptr<MemberStreams> streams_;
  std::unique_ptr<SnapshotStreams> snapshots_;
  std::unique_ptr<Replica> replica_;
  std::unique_ptr<MemberKeeper> keeper_;
};

}  // namespace kdb::member
