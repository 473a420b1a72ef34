// The snapshots of one member, both ways: what it serves, and what it fetches from its leader.
#pragma once

#include <functional>
#include <memory>
#include <optional>

#include "pkg/datadir/paths.h"
#include "pkg/member/group_view.h"
#include "pkg/member/raft_transport.h"
#include "pkg/member/snapshot_link.h"
#include "pkg/member/snapshot_service.h"
#include "pkg/snapshot/fetcher.h"
#include "pkg/snapshot/install.h"
#include "pkg/snapshot/source.h"
#include "pkg/storage/engine.h"

namespace kdb::member {

// What the streams stand on; all of it outlives them.
struct SnapshotEnvironment {
  FileSystem& fs;
  const Clock& clock;
  Executor& executor;  // may block
  DialSnapshots dial;
  SnapshotService& service;
  storage::Engine& engine;
  obs::Logger logger;
  obs::Registry& metrics;
  uint64_t seed;                                      // of the names of copies
  std::function<void(const absl::Status&)> on_fatal;  // the engine is damaged, or its disk
};

struct SnapshotOptions {
  datadir::Paths paths;
  uint64_t bytes_per_second = 128 << 20;  // served, to all together; 0: as fast as possible
  uint32_t part_bytes = 256 << 10;        // asked for at once
};

// Before a member is started: snapshot::Install, and a line of what it did.
absl::Status InstallSnapshot(FileSystem& fs, const datadir::Paths& paths, const wal::Options& wal,
                             obs::Registry& metrics, const obs::Logger& logger);

// Thread-safe.
class SnapshotStreams {
 public:
  // `on_fetched`: a snapshot is recorded to be installed, and nothing else is fetched; called once,
  // must not block.
  SnapshotStreams(SnapshotOptions options, const SnapshotEnvironment& env, MemberIdentity self,
                  std::function<void()> on_fetched);
  ~SnapshotStreams();

  // Serves members of `group`, and fetches from its leader, from now on, until Close.
  void Open(const GroupView& group);
  // Safe to repeat.
  void Close();
  // As raftnode::Observer says.
  void OnSnapshotNeeded(std::optional<raft::Index> index);
  // How full this member's disk is. Copies keep there what is overwritten and deleted meanwhile:
  // they are dropped when it gets fuller than it may be, and who fetches begins anew.
  void OnDisk(raftnode::DiskLevel level);

 private:
  snapshot::SourceOptions ForSource() const;
  snapshot::FetcherOptions ForFetcher() const;
  std::unique_ptr<snapshot::Link> Connect(const GroupView& group,
                                          snapshot::LinkHandler& handler) const;

  const SnapshotOptions options_;
  const SnapshotEnvironment env_;
  const MemberIdentity self_;
  const std::function<void()> on_fetched_;

  Mutex mu_;
  std::unique_ptr<snapshot::Source> source_ ABSL_GUARDED_BY(mu_);
  raftnode::DiskLevel disk_ ABSL_GUARDED_BY(mu_) = raftnode::DiskLevel::kRoom;
  std::unique_ptr<snapshot::Fetcher> fetcher_ ABSL_GUARDED_BY(mu_);
};

}  // namespace kdb::member
