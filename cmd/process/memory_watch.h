// Exports how much memory the process has, and how much it may have.
#pragma once

#include <memory>

#include "cmd/process/memory.h"
#include "pkg/base/executor.h"
#include "pkg/base/periodic.h"
#include "pkg/obs/metrics.h"

namespace kdb::process {

// Keeps kdb_memory_resident_bytes up to date on a thread of its own. Near a limit it also returns
// the allocator's free pages to the system, because the limit counts them.
class MemoryWatch {
 public:
  // Call BlockSignals first. `metrics` outlives the object.
  MemoryWatch(const Memory& memory, obs::Registry& metrics);

 private:
  void Look();

  const Memory memory_;
  obs::Gauge& resident_;
  const std::unique_ptr<Executor> thread_ = NewThreadExecutor("memory");
  Periodic look_;
};

}  // namespace kdb::process
