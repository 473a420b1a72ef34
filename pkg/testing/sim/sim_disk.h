// What the processes of a simulated server leave behind: its data directory, and the engine in it.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "pkg/base/clock.h"
#include "pkg/base/random.h"
#include "pkg/testing/disk/memory_file_system.h"
#include "pkg/testing/engine/memory_engine.h"

namespace kdb::sim {

inline constexpr char kDataDir[] = "/data";

// How a process ends.
enum class End {
  kStop,      // cleanly; what the engine did not flush is gone with its memory
  kKill,      // what was written to files and not synced is still there
  kPowerOff,  // it is gone, or torn
};

enum class EngineKind {
  kMemory,  // storage::MemoryEngine: its files are not simulated, but for copies
  kRocks,   // RocksDB, on the files of the disk
};
// In the order of EngineKind.
inline constexpr std::string_view kEngineNames[] = {"memory", "rocks"};

// Not thread-safe.
class SimDisk {
 public:
  // `clock` outlives it.
  SimDisk(EngineKind kind, const Clock& clock) : kind_(kind), clock_(clock) { Wipe(); }

  FileSystem& files() { return *files_; }
  FaultPlan& faults() { return files_->faults(); }
  void SetCapacity(uint64_t bytes) { files_->SetCapacity(bytes); }

  // The engine of the directory `dir`, as the last process left it, or as a snapshot that was
  // installed there since. Valid until the next call, FinishEnd or Wipe.
  absl::StatusOr<storage::Engine*> OpenEngine(const std::string& dir);

  // Nothing that a process still does, in its destructors, reaches the disk, unless it ends
  // cleanly.
  void BeginEnd(End how, Random& random);
  // The process is gone: no file is open.
  void FinishEnd(End how, Random& random);
  // All is lost: an empty disk. No process runs.
  void Wipe();
  // Fills this empty disk with a snapshot of `original`, whose member may be running.
  absl::Status CopyFrom(SimDisk& original);

 private:
  absl::StatusOr<storage::Engine*> OpenMemoryEngine(const std::string& dir);

  const EngineKind kind_;
  const Clock& clock_;
  std::unique_ptr<MemoryFileSystem> files_;
  std::unique_ptr<storage::Engine> rocks_;  // of the process that runs
  std::unique_ptr<storage::MemoryEngine> memory_;
  std::string snapshot_;  // that the memory engine began with; empty: none
};

}  // namespace kdb::sim
