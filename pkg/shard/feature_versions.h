// The two releases that may share a cluster, and their feature versions (apply levels). The version
// of the meta group is the switch for the whole cluster: pkg/meta/README.md has the reasons.
#pragma once

#include <cstdint>
#include <string_view>

#include "absl/status/status.h"

namespace kdb::shard {

struct FeatureVersions {
  // Group 0 is meta.
  constexpr uint32_t OfGroup(uint64_t gid) const { return gid == 0 ? meta : groups; }

  uint32_t meta = 0;
  uint32_t groups = 0;
  std::string_view release;  // the first one that supports both versions
};

// The previous release, to which an upgrade can go back. Apply knows every version, but no other
// code serves below the floor: a leader first raises its group to it.
inline constexpr FeatureVersions kFloor{.meta = 8, .groups = 15, .release = "0.10.0"};
// This release. A new cluster begins here, and a finalization leads here from the floor.
inline constexpr FeatureVersions kFinalized{.meta = 9, .groups = 16, .release = "0.11.0"};

constexpr bool IsFinalized(uint32_t meta_version) { return meta_version >= kFinalized.meta; }

// Whether `version` of group `gid`, in force or supported by a server, has all of `release`.
constexpr bool Supports(uint64_t gid, uint32_t version, const FeatureVersions& release) {
  return version >= release.OfGroup(gid);
}

// The oldest release from the floor on that reads the data of group `gid` at `version`.
constexpr FeatureVersions ReleaseAt(uint64_t gid, uint32_t version) {
  return Supports(gid, version, kFinalized) ? kFinalized : kFloor;
}
constexpr FeatureVersions ReleaseAtMeta(uint32_t version) { return ReleaseAt(0, version); }
constexpr FeatureVersions ReleaseAtGroups(uint32_t version) { return ReleaseAt(1, version); }

constexpr FeatureVersions Newer(const FeatureVersions& a, const FeatureVersions& b) {
  return a.meta < b.meta ? b : a;
}

// FAILED_PRECONDITION, with the upgrade step, if `version` of the running group `gid` is below the
// floor. Stored data needs no check: a backup, or a member without a quorum, may have any version.
absl::Status CheckFloor(uint64_t gid, uint32_t version);

// FAILED_PRECONDITION, with the upgrade step, if a program for group `gid` supports only `version`,
// which is below the floor. `program` is the subject of the message, such as "member 3".
absl::Status CheckRelease(std::string_view program, uint64_t gid, uint32_t version);

}  // namespace kdb::shard
