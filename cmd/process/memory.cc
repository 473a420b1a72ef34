#include "cmd/process/memory.h"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <fstream>
#include <string_view>

#include "pkg/base/size_text.h"
#include "pkg/config/values.h"

namespace kdb::process {
namespace {

constexpr uint64_t kMiB = 1 << 20;
constexpr uint64_t kOthers = 8;  // processes that share a machine

// Lowers *limit to the number in a file; a file that is not there, or says "max", sets none.
void Lower(const std::string& file, uint64_t* limit) {
  uint64_t bytes = 0;
  if (std::ifstream(file) >> bytes) *limit = std::min(*limit, bytes);
}

// Of a group and those around it. A container may not see its own path, only the root.
void LowerToGroup(const std::string& folder, std::string path, const std::string& file,
                  uint64_t* limit) {
  for (;;) {
    Lower(fmt::format("{}{}/{}", folder, path, file), limit);
    if (path.empty()) return;
    path.resize(path.rfind('/'));
  }
}

}  // namespace

Memory UsableMemory(const std::string& root) {
  const auto machine =
      static_cast<uint64_t>(sysconf(_SC_PHYS_PAGES)) * static_cast<uint64_t>(sysconf(_SC_PAGESIZE));
  uint64_t limit = UINT64_MAX;
  std::ifstream groups(root + "/proc/self/cgroup");
  // "0::/path" of version 2, "7:cpu,memory:/path" of version 1.
  for (std::string line; std::getline(groups, line);) {
    const size_t first = line.find(':'), second = line.find(':', first + 1);
    if (second == line.npos || line.compare(second + 1, 1, "/") != 0) continue;
    const std::string controllers = "," + line.substr(first + 1, second - first - 1) + ",";
    std::string path = line.substr(second + 1);
    if (path == "/") path.clear();
    if (controllers == ",,") LowerToGroup(root + "/sys/fs/cgroup", path, "memory.max", &limit);
    if (controllers.find(",memory,") != controllers.npos) {
      LowerToGroup(root + "/sys/fs/cgroup/memory", path, "memory.limit_in_bytes", &limit);
    }
  }
  return {.bytes = std::min(limit, machine), .limited = limit < machine};
}

absl::StatusOr<Memory> ProcessMemory() {
  // NOLINTNEXTLINE(concurrency-mt-unsafe): no server changes its environment
  return WithLimit(UsableMemory(), std::getenv("KDB_MEMORY_LIMIT"));
}

absl::StatusOr<Memory> WithLimit(const Memory& memory, const char* limit) {
  if (limit == nullptr || *limit == '\0') return memory;
  // A control group without a limit shows a number that is too large for a size.
  absl::StatusOr<uint64_t> bytes = config::ParseNumber(limit);
  if (!bytes.ok()) bytes = ParseSize(limit);
  if (!bytes.ok() || *bytes == 0) {
    return absl::InvalidArgumentError(
        fmt::format("KDB_MEMORY_LIMIT is \"{}\"; it must be a size such as 512MiB", limit));
  }
  return Memory{.bytes = std::min(*bytes, memory.bytes), .limited = true};
}

// In pages: all, the resident ones, and those of them that files or shared memory back.
std::optional<uint64_t> ResidentBytes(const std::string& root) {
  uint64_t size = 0, resident = 0, shared = 0;
  if (!(std::ifstream(root + "/proc/self/statm") >> size >> resident >> shared))
    return std::nullopt;
  return (resident - std::min(shared, resident)) * static_cast<uint64_t>(sysconf(_SC_PAGESIZE));
}

uint64_t ShareOf(const Memory& memory, uint64_t percent, uint64_t min_mib, uint64_t max_mib) {
  const uint64_t ours = memory.limited ? memory.bytes : memory.bytes / kOthers;
  return std::clamp(ours / kMiB * percent / 100, min_mib, max_mib) * kMiB;
}

}  // namespace kdb::process
