// Takes backups and archives the log while faults go on, with the code of kdb-backup. At the end it
// restores them, and compares each with what the cluster held at its mark.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <vector>

#include "pkg/backup/restore/point.h"
#include "pkg/testing/fake_clock.h"
#include "pkg/testing/lockstep_executor.h"
#include "pkg/testing/sim/backup_servers.h"
#include "pkg/testing/sim/loans/bank.h"
#include "pkg/testing/sim/op_log.h"
#include "pkg/testing/sim/restored_cluster.h"
#include "pkg/testing/store/memory_store.h"

namespace kdb::sim {

// Not thread-safe.
class Backups {
 public:
  // Starts at once, in a cluster that has booted. Calls come from `endpoint`. `world` and `bank`
  // outlive it.
  Backups(World& world, Bank& bank, testing::EndpointId endpoint);
  ~Backups() { Stop(); }
  Backups(const Backups&) = delete;
  Backups& operator=(const Backups&) = delete;

  backup::Repository& repository() { return repository_; }
  size_t taken() const { return holds_.size(); }
  // Judges more keys of each restore, as a read during `mark`.
  std::function<absl::Status(RestoredCluster&, const Call& mark)> on_restored;

  // Runs until one more backup is complete, and stops. False: there was none in time.
  bool Finish();
  // Restores every backup, and some times of the archive's windows. Returns the restored values as
  // reads that lasted as long as their marks: CheckCalls judges them with the clients' calls.
  // It also feeds a standby from the archive, and judges its promotion.
  std::vector<Call> CheckRestores();

 private:
  using Time = testing::SimLoop::Duration;

  // Each runs on a thread of its own, until Stop.
  void KeepCreating();
  void KeepArchiving();
  void Stop();

  absl::StatusOr<SlotDigests> StoredDigests(backup::Point point, const RestoredCluster& restored);
  absl::Status CheckRestore(const backup::Inventory& inventory, const backup::Choice& choice);
  absl::Status ReadKeys(RestoredCluster& restored, const Call& pattern);

  World& world_;
  Bank& bank_;
  Random random_;
  testing::FakeClock clock_;
  BackupServers servers_;
  BackupServers archive_servers_;  // the archive holds writes, too, while rounds run
  testing::MemoryStore store_{clock_};
  backup::Repository repository_{store_, world_.catalog.cluster_id()};
  std::map<int64_t, Time> holds_;  // when each backup's mark began, by the mark's time
  std::vector<Call> reads_;
  const std::unique_ptr<testing::SimExecutor> turns_ = world_.loop.NewExecutor("backup");
  testing::LockstepExecutor creating_{*turns_, clock_};
  testing::LockstepExecutor archiving_{*turns_, clock_};
};

}  // namespace kdb::sim
