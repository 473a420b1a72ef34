// What a simulated server runs on: a disk, a clock and threads, each of which can be slow, stand
// still or be wrong.
#pragma once

#include <memory>
#include <optional>
#include <vector>

#include "pkg/obs/metrics.h"
#include "pkg/raftnode/raft_node.h"
#include "pkg/testing/fake_clock.h"
#include "pkg/testing/sim/sim_disk.h"
#include "pkg/testing/sim_loop.h"
#include "pkg/testing/sim_network.h"

namespace kdb::sim {

// Not thread-safe.
class SimMachine {
 public:
  enum Thread {
    kRaft,
    kLog,
    kApply,
    kCatchUp,
    kBackground,
    kSnapshots,
    kMembers,
    kMover,
    kWork1,
    kWork2,
    kThreads
  };

  // `loop` outlives it.
  SimMachine(testing::SimLoop& loop, testing::EndpointId endpoint, EngineKind engine,
             testing::SimLoop::Duration apply_delay);

  void Freeze();
  // One thread gets no time: the others go on without it.
  void Starve(size_t thread);
  void Thaw();
  // Grows whenever a thread is stopped.
  uint64_t stalls() const { return stalls_; }
  bool stalled() const { return stalled_; }
  // Forgets all tasks.
  void DropTasks();

  // How long a sync takes.
  void SetDiskLatency(testing::SimLoop::Duration min, testing::SimLoop::Duration max);
  void SetNormalDiskLatency();
  void StallDisk() { Starve(kLog); }
  // Each write of the log takes this much longer. Unlike latency, this spares the log's timers.
  void SetSyncTime(testing::SimLoop::Duration time) { log_role_.sync_time = time; }
  // The workers wait for a table read until Thaw.
  void HangReads();
  // As raftnode::Options::oldest_read.
  Clock::Duration OldestRead() const;
  void SetDrift(double ppm);

  testing::EndpointId endpoint() const { return endpoint_; }
  testing::SimExecutor& thread(Thread thread) { return *threads_[thread]; }
  raftnode::Executors roles();
  // For reads of a kv server, calls of a meta server.
  std::vector<Executor*> workers();

  testing::FakeClock clock;
  uint64_t power_losses = 0;  // serves as the boot id
  SimDisk disk;
  obs::Registry metrics;

 private:
  struct LogRole final : Executor {
    void Post(Task task) override;
    void PostAfter(std::chrono::nanoseconds delay, Task task) override {
      thread->PostAfter(delay, std::move(task));
    }
    size_t Backlog() const override { return thread->Backlog(); }

    Executor* thread = nullptr;
    testing::SimLoop::Duration sync_time{0};
  };

  const testing::EndpointId endpoint_;
  std::vector<std::unique_ptr<testing::SimExecutor>> threads_;
  LogRole log_role_;
  std::optional<Clock::Duration> reads_hang_since_;
  uint64_t stalls_ = 0;
  bool stalled_ = false;
};

}  // namespace kdb::sim
