// Reads the cold records of batches side by side, before one thread executes each batch in order.
// It only fills the engine's caches, so no result depends on it.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string_view>
#include <vector>

#include "pkg/base/executor.h"
#include "pkg/base/mutex.h"
#include "pkg/kv/shard_state.h"
#include "pkg/obs/metrics.h"
#include "pkg/storage/disk_gauge.h"

namespace kdb::kv {

struct PlannedCommand;

// Thread-safe. One thread works through the commands while memory has their records. Before it
// waits for the disk, it wakes others.
class Prefetcher {
 public:
  // A larger batch is one command with large values, which gains little.
  static constexpr size_t kMaxBatchBytes = 1 << 20;
  // It takes an entry this far ahead of the state, while less than kMaxEntryBytes of them wait.
  static constexpr raft::Index kMaxEntriesAhead = 1 << 16;
  static constexpr size_t kMaxEntryBytes = 4 << 20;

  // All outlive the prefetcher.
  struct Parts {
    const ShardState& state;
    storage::DiskGauge& disk;
    std::vector<Executor*> threads;  // at least one
    std::function<int64_t()> log_now_ms;
    obs::Registry& metrics;
  };
  explicit Prefetcher(Parts parts);
  ~Prefetcher();
  Prefetcher(const Prefetcher&) = delete;
  Prefetcher& operator=(const Prefetcher&) = delete;

  // The oldest entry goes first. An entry that was added before is ignored.
  void AddEntry(const raft::Entry& entry);
  // Calls `done` on one of the threads. `batch` lives as long as `done`.
  void AddRead(std::string_view batch, Task done);
  // Drops all work, now and later, and waits for the look-ups that are under way.
  void Close();

 private:
  struct Job;
  struct Worker;
  // The workers that run a job's commands share it.
  using Queue = std::map<uint64_t, std::shared_ptr<Job>>;

  void Work(Worker& worker);
  // Returns the job whose turn it is, or null. The oldest entry has every second turn, and all
  // reads share the others, so that none waits for a large one.
  std::shared_ptr<Job> NextLocked() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  void EnqueueLocked(std::shared_ptr<Job> job) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  void DequeueLocked(const Job& job) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  // Wakes workers until `count` are running that do not wait for the disk.
  void Wake(size_t count);
  void Plan(const std::shared_ptr<Job>& job);
  void Fetch(Worker& worker, const Job& job, const PlannedCommand& command);
  void Finish(Job& job);
  bool IsWanted(const Job& job) const;

  const Parts parts_;
  obs::Counter& cached_;
  obs::Counter& fetched_;
  obs::Counter& failed_;
  obs::Counter& dropped_entries_;
  std::vector<std::unique_ptr<Worker>> workers_;
  std::atomic<bool> closed_ = false;
  std::atomic<size_t> at_disk_ = 0;  // workers

  Mutex mu_;
  Queue entries_ ABSL_GUARDED_BY(mu_);  // by index
  Queue reads_ ABSL_GUARDED_BY(mu_);    // by arrival
  size_t entry_bytes_ ABSL_GUARDED_BY(mu_) = 0;
  std::set<raft::Index> added_ ABSL_GUARDED_BY(mu_);  // these were queued before
  uint64_t reads_added_ ABSL_GUARDED_BY(mu_) = 0;
  uint64_t last_read_ ABSL_GUARDED_BY(mu_) = 0;  // the place of the one that had a turn last
  bool turn_of_reads_ ABSL_GUARDED_BY(mu_) = false;
  std::vector<Worker*> idle_ ABSL_GUARDED_BY(mu_);
};

}  // namespace kdb::kv
