// The feature versions (apply levels) between which an upgrade can be undone. The version of the
// meta group is the switch for the whole cluster: pkg/meta/README.md has the reasons.
#pragma once

#include <cstdint>
#include <initializer_list>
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

// Every cluster rises to these versions by itself. Only a finalization takes it further.
inline constexpr FeatureVersions kRelease08{.meta = 6, .groups = 13, .release = "0.8.0"};
// Servers and proxies report the version that they support from this release on.
inline constexpr FeatureVersions kRelease09{.meta = 7, .groups = 14, .release = "0.9.0"};
// The previous release, to which an upgrade can go back.
inline constexpr FeatureVersions kFloor{.meta = 8, .groups = 15, .release = "0.10.0"};
// This release. A new cluster begins here, and a finalization leads here from any earlier versions.
inline constexpr FeatureVersions kFinalized{.meta = 9, .groups = 16, .release = "0.11.0"};
inline constexpr FeatureVersions kPreviousRelease = kFloor;

// From this version of meta on, the catalog notes the newest backup.
inline constexpr uint32_t kBackupNoteLevel = 8;

constexpr bool IsFinalized(uint32_t meta_version) { return meta_version >= kFinalized.meta; }

// The newest release whose version for group `gid` is at most `version`, but at least 0.8.0.
// For a version in force, that is the oldest release that reads the data. For the version that a
// server supports, it is the server's release.
constexpr FeatureVersions ReleaseAt(uint64_t gid, uint32_t version) {
  for (const FeatureVersions& release : {kFinalized, kFloor, kRelease09}) {
    if (version >= release.OfGroup(gid)) return release;
  }
  return kRelease08;
}
constexpr FeatureVersions ReleaseAtMeta(uint32_t version) { return ReleaseAt(0, version); }
constexpr FeatureVersions ReleaseAtGroups(uint32_t version) { return ReleaseAt(1, version); }

constexpr FeatureVersions Newer(const FeatureVersions& a, const FeatureVersions& b) {
  return a.meta < b.meta ? b : a;
}

// The release that the field `target_level` of meta's messages names. 0.9.0 leaves that field out.
constexpr FeatureVersions ReleaseOfTarget(uint32_t target_level) {
  return Newer(kRelease09, ReleaseAtMeta(target_level));
}

// Whether a server of group `gid` that reports `known_version` can serve the data of `release`.
constexpr bool Supports(uint64_t gid, uint32_t known_version, const FeatureVersions& release) {
  return ReleaseAt(gid, known_version).meta >= release.meta;
}

// FAILED_PRECONDITION, with the upgrade step, if `version` of the running group `gid` is below the
// floor. Stored data needs no check: a backup, or a member without a quorum, may have any version.
absl::Status CheckFloor(uint64_t gid, uint32_t version);

// FAILED_PRECONDITION, with the upgrade step, if a program for group `gid` supports only `version`,
// which is below the floor. `program` is the subject of the message, such as "member 3".
absl::Status CheckRelease(std::string_view program, uint64_t gid, uint32_t version);

}  // namespace kdb::shard
