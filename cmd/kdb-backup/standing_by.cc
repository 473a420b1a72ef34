// The verb standby: it runs the replayer until the standby is promoted.
#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <csignal>
#include <cstdlib>
#include <string>
#include <thread>

#include "cmd/kdb-backup/new_servers.h"
#include "cmd/kdb-backup/print.h"
#include "cmd/kdb-backup/scratch.h"
#include "cmd/kdb-backup/verbs.h"
#include "pkg/backup/standby/replayer.h"
#include "pkg/backup/standby/rpc_standby_cluster.h"
#include "pkg/backup/successors.h"
#include "pkg/backup/time_text.h"
#include "pkg/base/damage.h"
#include "pkg/base/status.h"
#include "pkg/obs/admin_http.h"

namespace kdb {
namespace {

// Each look costs three listings of the store.
constexpr std::chrono::seconds kLookForPointsEvery{2};
constexpr int kMostReplayThreads = 4;

// The replayer can end at any step. As a container's first process, it needs a handler for that.
void EndAtSignals() {
  constexpr int kSignalExitBase = 128;
  for (const int number : {SIGINT, SIGTERM}) {
    std::signal(number, [](int got) { std::_Exit(kSignalExitBase + got); });
  }
}

// Only the first run needs the store, so that a forced promotion works without it.
absl::Status FindOrBootstrap(Invocation& run, const backup::StandbyVolume& volume,
                             const backup::ReplayOptions& replay,
                             backup::RpcStandbyCluster& cluster) {
  const std::string& known_id = volume.state().cluster_id();
  const absl::StatusOr<bool> found = cluster.Find(known_id);
  if (!found.ok()) {
    return WithContext(fmt::format("{} belongs to the standby {}", volume.dir(), known_id),
                       found.status());
  }
  if (*found) return absl::OkStatus();
  KDB_ASSIGN_OR_RETURN(const auto repository, run.OpenRepository());
  KDB_ASSIGN_OR_RETURN(const backup::NextPoint first,
                       backup::ArchiveFollower(*repository, run.clock()).Start(0, false));
  KDB_RETURN_IF_ERROR(backup::CheckFollowable(first.point, replay));
  return cluster.Bootstrap(first.point);
}

void ReplayUntilPromoted(Invocation& run, backup::Replayer& replayer,
                         backup::RpcStandbyCluster& cluster) {
  obs::Gauge& time = run.metrics().AddGauge(
      "kdb_standby_timestamp_seconds",
      "Time of the newest recovery point that all groups of the standby have; 0: none");
  const std::unique_ptr<Executor> reporter = NewThreadExecutor("reports");
  const Periodic reports(*reporter, std::chrono::seconds(1), [&] {
    const metapb::StandbyProgress progress = replayer.progress();
    time.Set(static_cast<double>(progress.time_ms()) / 1000);
    // The replayer's own calls warn while meta does not answer.
    const absl::Status reported = cluster.Report(progress);
    if (!reported.ok()) run.logger()->debug("cannot report: {}", std::string(reported.message()));
  });
  using Outcome = backup::Replayer::Outcome;
  for (Outcome last = replayer.Step(); last != Outcome::kPromoted; last = replayer.Step()) {
    if (last == Outcome::kWaits) std::this_thread::sleep_for(kLookForPointsEvery);
  }
}

absl::Status RunReplayer(Invocation& run, backup::StandbyVolume& volume,
                         const backup::ReplayOptions& replay, backup::RpcStandbyCluster& cluster) {
  const std::string primary = cluster.role().primary();
  KDB_RETURN_IF_ERROR(run.CheckCluster(primary));
  KDB_ASSIGN_OR_RETURN(store::Store * store, run.OpenStore(/*writes=*/false, /*patient=*/false));
  KDB_ASSIGN_OR_RETURN(store::Store * fence_store, run.OpenFenceStore());
  backup::Repository repository(*store, primary);
  backup::Repository fences(*fence_store, primary);
  const int cores = static_cast<int>(std::thread::hardware_concurrency());
  backup::Replayer replayer({.repository = repository,
                             .fences = fences,
                             .cluster = cluster,
                             .volume = volume,
                             .clock = run.clock(),
                             .threads = std::clamp(cores, 1, kMostReplayThreads)},
                            replay);
  run.logger()->info("cluster {} is a standby of cluster {}", cluster.id(), primary);
  ReplayUntilPromoted(run, replayer, cluster);
  // A standby needs no right to write to its store.
  if (const auto noted = backup::RecordSuccessor(repository, cluster.id()); !noted.ok()) {
    run.logger()->info("the store does not record this promotion: {}",
                       std::string(noted.message()));
  }
  return cluster.Role().status();
}

}  // namespace

absl::Status StandbyVerb(Invocation& run) {
  EndAtSignals();
  KDB_ASSIGN_OR_RETURN(const backup::RestoreOptions options, NewServersOf(run));
  std::unique_ptr<obs::AdminHttp> http;
  if (!run.flags().http.empty()) {
    auto fine = [] { return absl::OkStatus(); };
    KDB_ASSIGN_OR_RETURN(
        http, obs::AdminHttp::Start(run.flags().http, run.metrics(), {fine, fine, fine}));
  }
  const std::unique_ptr<FileSystem> fs = NewPosixFileSystem();
  KDB_ASSIGN_OR_RETURN(const auto volume,
                       backup::StandbyVolume::Open(*fs, run.flags().scratch + "/kdb-standby"));
  const std::unique_ptr<Scratch> scratch =
      Scratch::ForStandby(run, [&volume] { return volume->state().copies_size(); });
  const backup::ReplayOptions& replay = scratch->options();
  backup::RpcStandbyCluster cluster(options);
  KDB_RETURN_IF_ERROR(FindOrBootstrap(run, *volume, replay, cluster));
  if (!cluster.role().promoted()) KDB_RETURN_IF_ERROR(RunReplayer(run, *volume, replay, cluster));
  KDB_RETURN_IF_ERROR(volume->Clear());
  const std::string time = backup::FormatTime(cluster.role().point_ms());
  run.Note("time", time);
  Print(stdout, "cluster {} is promoted, with the state of cluster {} at {}\n", cluster.id(),
        cluster.role().primary(), time);
  return absl::OkStatus();
}

}  // namespace kdb
