#include "cmd/process/memory_watch.h"

#include <chrono>
#include <optional>

#include "pkg/base/free_memory.h"

namespace kdb::process {
namespace {

constexpr std::chrono::milliseconds kLookAtMemoryEvery{100};
// Without a limit, only the gauge needs the figure.
constexpr std::chrono::milliseconds kLookWithoutLimitEvery{1000};

}  // namespace

MemoryWatch::MemoryWatch(const Memory& memory, obs::Registry& metrics)
    : memory_(memory),
      resident_(metrics.AddGauge("kdb_memory_resident_bytes",
                                 "Anonymous resident memory, which the kernel cannot reclaim")),
      look_(*thread_, memory.limited ? kLookAtMemoryEvery : kLookWithoutLimitEvery,
            [this] { Look(); }) {
  metrics
      .AddGauge("kdb_memory_limit_bytes",
                "Memory limit of the control group; the machine's memory if there is none")
      .Set(static_cast<double>(memory.bytes));
  Look();
}

void MemoryWatch::Look() {
  const std::optional<uint64_t> bytes = ResidentBytes();
  if (!bytes.has_value()) return;
  resident_.Set(static_cast<double>(*bytes));
  if (memory_.limited && *bytes > memory_.bytes / 2) ReturnFreePages();
}

}  // namespace kdb::process
