#include "pkg/shard/feature_versions.h"

#include <fmt/format.h>

#include <string>

#include "pkg/shard/group_name.h"

namespace kdb::shard {
namespace {

std::string UpgradeStep() {
  return fmt::format(
      "upgrade all servers to {} and run kdbctl upgrade finalize, or stop them all and start {}",
      kFloor.release, kFinalized.release);
}

}  // namespace

absl::Status CheckFloor(uint64_t gid, uint32_t version) {
  if (Supports(gid, version, kFloor)) return absl::OkStatus();
  return absl::FailedPreconditionError(
      fmt::format("{} has not reached the feature version of release {}: {}", GroupName(gid),
                  kFloor.release, UpgradeStep()));
}

absl::Status CheckRelease(std::string_view program, uint64_t gid, uint32_t version) {
  if (Supports(gid, version, kFloor)) return absl::OkStatus();
  return absl::FailedPreconditionError(
      fmt::format("{} runs a release before {}: upgrade it. If the whole cluster is that old, {}",
                  program, kFloor.release, UpgradeStep()));
}

}  // namespace kdb::shard
