#include "pkg/member/snapshot_streams.h"

#include <algorithm>
#include <utility>

#include "pkg/base/status.h"
#include "pkg/snapshot/engine_copy.h"

namespace kdb::member {
namespace {

// A copy keeps deleted data on the disk, so a fuller disk drops an unused copy sooner. A running
// backup uses its copies every second.
std::chrono::seconds KeepOfCopies(raftnode::DiskLevel level) {
  if (level == raftnode::DiskLevel::kRoom) return snapshot::Source::kUsualKeep;
  return std::chrono::seconds(level == raftnode::DiskLevel::kWarn ? 15 : 4);
}

}  // namespace

absl::Status InstallSnapshot(FileSystem& fs, const datadir::Paths& paths, const wal::Options& wal,
                             obs::Registry& metrics, const obs::Logger& logger) {
  KDB_ASSIGN_OR_RETURN(snapshot::Outcome outcome, snapshot::Install(fs, paths, wal));
  if (outcome == snapshot::Outcome::kNothing) return absl::OkStatus();
  const bool installed = outcome == snapshot::Outcome::kInstalled;
  if (installed) {
    metrics
        .AddCounter("kdb_snapshots_installed_total", "Snapshots installed as this member's state")
        .Increment();
  }
  logger->info(installed ? "installed the snapshot"
                         : "skipped the snapshot: the log has already reached its last entry");
  return absl::OkStatus();
}

SnapshotStreams::SnapshotStreams(SnapshotOptions options, const SnapshotEnvironment& env,
                                 MemberIdentity self, std::function<void()> on_fetched)
    : options_(std::move(options)),
      env_(env),
      self_(std::move(self)),
      on_fetched_(std::move(on_fetched)) {}

SnapshotStreams::~SnapshotStreams() { Close(); }

snapshot::SourceOptions SnapshotStreams::ForSource() const {
  const auto checksums = [this](const std::string& dir) {
    return snapshot::ChecksumsOfCopy(env_.engine, dir);
  };
  const auto verify = [this](const std::string& dir, const snapshot::Manifest& manifest) {
    return snapshot::VerifyCopy(env_.engine, dir, manifest.meta());
  };
  return {.checkpoints = {.dir = options_.paths.copies(),
                          .cluster_id = self_.cluster_id,
                          .gid = self_.gid,
                          .sender = self_.uuid,
                          .checksums = checksums},
          .bytes_per_second = options_.bytes_per_second,
          .verify = verify,
          .on_fatal = env_.on_fatal};
}

snapshot::FetcherOptions SnapshotStreams::ForFetcher() const {
  const auto verify = [this](const std::string& dir, const snapshot::Manifest& manifest) {
    return snapshot::VerifyStagedCopy(env_.engine, dir, manifest);
  };
  // A small disk has a small log. The receiver reports a disk that cannot be measured.
  uint64_t reserve = snapshot::ReceiverOptions().reserve_bytes;
  if (const auto space = env_.fs.DiskSpace(options_.paths.dir); space.ok()) {
    reserve = std::min(reserve, space->total_bytes / 8);
  }
  return {.receiver = {.paths = options_.paths,
                       .cluster_id = self_.cluster_id,
                       .gid = self_.gid,
                       .part_bytes = options_.part_bytes,
                       .reserve_bytes = reserve,
                       .verify = verify}};
}

void SnapshotStreams::Open(const GroupView& group) {
  MutexLock lock(mu_);
  auto make = [this](const std::string& dir) { return snapshot::CopyEngine(env_.engine, dir); };
  source_ = std::make_unique<snapshot::Source>(env_.fs, env_.clock, env_.executor, ForSource(),
                                               make, Random(env_.seed), env_.metrics);
  if (disk_ != raftnode::DiskLevel::kRoom) source_->SetKeep(KeepOfCopies(disk_));
  auto check = [this, &group](const raftpb::Hello& hello) -> absl::Status {
    KDB_RETURN_IF_ERROR(CheckHello(hello, self_));
    return group.CheckMember(hello.from_id(), hello.from_uuid());
  };
  env_.service.Attach(check, source_.get());
  auto connect = [this, &group](snapshot::LinkHandler& handler) { return Connect(group, handler); };
  fetcher_ = std::make_unique<snapshot::Fetcher>(env_.fs, env_.clock, env_.executor, ForFetcher(),
                                                 connect, on_fetched_, env_.logger, env_.metrics);
}

void SnapshotStreams::Close() {
  env_.service.Detach();
  // Without the mutex: they wait for what they are at.
  std::unique_ptr<snapshot::Fetcher> fetcher;
  std::unique_ptr<snapshot::Source> source;
  MutexLock lock(mu_);
  fetcher.swap(fetcher_);
  source.swap(source_);
}

void SnapshotStreams::OnSnapshotNeeded(std::optional<raft::Index> index) {
  MutexLock lock(mu_);
  // Before Open: it will be said again.
  if (fetcher_ != nullptr) fetcher_->Want(index);
}

void SnapshotStreams::OnDisk(raftnode::DiskLevel level) {
  MutexLock lock(mu_);
  const raftnode::DiskLevel before = std::exchange(disk_, level);
  if (level == before || source_ == nullptr) return;
  if (level > before && level >= raftnode::DiskLevel::kFull) source_->DropCopies();
  source_->SetKeep(KeepOfCopies(level));
}

// From the leader: nobody else keeps the log behind a snapshot for this member.
std::unique_ptr<snapshot::Link> SnapshotStreams::Connect(const GroupView& group,
                                                         snapshot::LinkHandler& handler) const {
  const raft::NodeId leader = group.leadership().leader;
  const std::optional<catalog::Member> member = group.Member(leader);
  if (!member || leader == self_.id) return nullptr;
  return env_.dial(self_, {leader, member->uuid(), member->address()}, handler);
}

}  // namespace kdb::member
