#include "pkg/member/group_member.h"

#include "pkg/base/damage.h"
#include "pkg/base/random.h"
#include "pkg/base/status.h"
#include "pkg/member/hand_over.h"
#include "pkg/obs/stop_log.h"

namespace kdb::member {
namespace {

constexpr std::chrono::milliseconds kHandOverLimit{1000};

}  // namespace

// The raft role is the server's: it runs on the loop of the connections.
struct GroupMember::Threads {
  std::unique_ptr<Executor> log = NewThreadExecutor("log");
  std::unique_ptr<Executor> apply = NewThreadExecutor("apply");
  std::unique_ptr<Executor> catch_up = NewThreadExecutor("catch_up");
  std::unique_ptr<Executor> background = NewThreadExecutor("background");
  // Not roles of the node.
  std::unique_ptr<Executor> snapshots = NewThreadExecutor("snapshots");
  std::unique_ptr<Executor> members = NewThreadExecutor("members");
};

absl::StatusOr<std::unique_ptr<GroupMember>> GroupMember::Start(const Options& options,
                                                                const datadir::Identity& identity,
                                                                const Services& services,
                                                                StartReplica start) {
  std::unique_ptr<GroupMember> member(new GroupMember(identity, options.apply_level, services));
  KDB_RETURN_IF_ERROR(member->Open(options, start));
  return member;
}

GroupMember::GroupMember(const datadir::Identity& identity, uint32_t apply_level,
                         const Services& services)
    : services_(services), birth_(*identity.birth), self_(SelfOf(identity, apply_level)) {}

absl::Status GroupMember::Open(const Options& options, StartReplica start) {
  raftnode::Options raft = options.raft;
  raft.paths = {options.data_dir};
  KDB_RETURN_IF_ERROR(CreateDirs(services_.fs, raft.paths.log()));
  KDB_RETURN_IF_ERROR(
      InstallSnapshot(services_.fs, raft.paths, raft.wal, services_.metrics, services_.logger));
  threads_ = std::make_unique<Threads>();
  KDB_ASSIGN_OR_RETURN(engine_, services_.open_engine(raft.paths.state()));
  streams_ = std::make_unique<MemberStreams>(TransportOptions{}, services_.loop.dialer(), self_,
                                             services_.raft, services_.logger, services_.metrics);
  snapshots_ = std::make_unique<SnapshotStreams>(
      SnapshotOptions{.paths = raft.paths, .bytes_per_second = options.snapshot_bytes_per_second},
      ForSnapshots(), self_, services_.restart);
  KDB_ASSIGN_OR_RETURN(replica_, start(raft, ForReplica()));
  keeper_ = std::make_unique<MemberKeeper>(ForKeeper(raft));
  streams_->Open(replica_->group(), replica_->node(), replica_->fenced());
  snapshots_->Open(replica_->group());
  return absl::OkStatus();
}

SnapshotEnvironment GroupMember::ForSnapshots() {
  return {.fs = services_.fs,
          .clock = services_.clock,
          .executor = *threads_->snapshots,
          .dial = DialSnapshotsBy(services_.loop.dialer()),
          .service = services_.snapshots,
          .engine = *engine_,
          .logger = services_.logger,
          .metrics = services_.metrics,
          .seed = SystemSeed(),
          .on_fatal = services_.on_fatal};
}

ReplicaEnvironment GroupMember::ForReplica() {
  return {.fs = services_.fs,
          .engine = *engine_,
          .transport = streams_->transport(),
          .clock = services_.clock,
          .executors = {services_.loop, *threads_->log, *threads_->apply, *threads_->catch_up,
                        *threads_->background},
          .metrics = services_.metrics,
          .logger = services_.logger,
          .seed = SystemSeed(),
          .on_fatal = services_.on_fatal,
          .on_snapshot_needed =
              [this](std::optional<raft::Index> index) { snapshots_->OnSnapshotNeeded(index); },
          .on_disk = [this](raftnode::DiskLevel level) { snapshots_->OnDisk(level); }};
}

MemberKeeper::Parts GroupMember::ForKeeper(const raftnode::Options& raft) {
  return {.birth = birth_,
          .node = replica_->node(),
          .group = replica_->group(),
          .newcomers = services_.newcomers,
          .executor = *threads_->members,
          .clock = services_.clock,
          .logger = services_.logger,
          .election_timeout = raft.election_timeout()};
}

GroupMember::~GroupMember() {
  obs::StopLog log(services_.clock, services_.logger);
  log.Step("calls to the replica");
  services_.stopping();
  log.Step("the next leader");
  HandOver();  // also one that stops for damage
  if (engine_ != nullptr) engine_->StopWaiting();
  log.Step("member streams");
  if (streams_ != nullptr) streams_->Close();
  log.Step("snapshot creation or verification");
  if (snapshots_ != nullptr) snapshots_->Close();
  log.Step("a call to a joining server");
  if (keeper_ != nullptr) keeper_->Close();
  log.Step("the replica's log and state");
  replica_.reset();
  keeper_.reset();
  snapshots_.reset();
  streams_.reset();
  threads_.reset();
  log.Step("the storage engine");
  engine_.reset();
}

void GroupMember::HandOver() {
  if (replica_ == nullptr) return;
  if (absl::Status s = member::HandOver(replica_->node(), kHandOverLimit); !s.ok()) {
    services_.logger->info("could not transfer leadership: {}", std::string(s.message()));
  }
}

void GroupMember::PrepareStop() {
  obs::StopLog log(services_.clock, services_.logger);
  log.Step("the next leader");
  HandOver();
  log.Step("the storage engine's flush");
  engine_->StopWaiting();
  const absl::Status flushed = engine_->Flush();
  if (flushed.ok()) return;
  if (IsDamage(flushed)) return services_.on_fatal(flushed);
  services_.logger->warn(
      "could not flush the engine; the next start will replay more of the log: {}",
      std::string(flushed.message()));
}

}  // namespace kdb::member
