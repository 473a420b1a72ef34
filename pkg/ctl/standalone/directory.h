// The directory of a standalone. Other files in it, such as lost+found, are left alone.
//
//   standalone.lock  held while a standalone runs here
//   standalone.json  {"format": 1, "release": "0.4.0", "formed": true, "internal_port": 12306, ...}
//   import.log       the output of the import of a dump
//   meta/, kv/       the servers' data directories (pkg/datadir/FORMAT.md)
//   unfinished-N/    meta/ and kv/ of a first start that did not finish
//
// standalone.json is replaced atomically. It is written before the servers first start, and gets
// "formed" before the proxy first starts. So a directory that is not formed has no client's data,
// unless somebody copied it there, and the next start begins again. Releases older than "release"
// refuse the directory, so that field names an earlier release until an upgrade is finalized.
//
// A first start imports the dump that Redis has left here, and never changes that file. Meanwhile
// standalone.json has "importing": meta/ and kv/ then hold only a part of the dump, so the next
// start deletes them.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "pkg/ctl/standalone/arguments.h"
#include "pkg/ctl/standalone/memory_limit.h"
#include "pkg/env/file_system.h"
#include "pkg/shard/feature_versions.h"

namespace kdb::ctl {

struct StandaloneState {
  std::string release;
  bool formed = false;
  bool importing = false;
  uint16_t internal_port = 0;  // the base of InternalPorts; 0: it never ran
  // It is nullopt in a directory from before release 0.9.0, whose keys must not become evictable by
  // an upgrade.
  std::optional<MemoryLimitRecord> memory_limit = std::nullopt;
};

// Not thread-safe.
class StandaloneDir {
 public:
  // Checks the directory, creates it if need be, and locks it. UNAVAILABLE: it is in use.
  // FAILED_PRECONDITION: it cannot be used, and the message says what to do. No data is changed.
  static absl::StatusOr<StandaloneDir> Claim(FileSystem& fs, const std::string& dir,
                                             const std::string& release,
                                             const RedisFiles& redis = {});
  // The state of the standalone that runs in `dir`. UNAVAILABLE: none does.
  static absl::StatusOr<StandaloneState> OfRunning(FileSystem& fs, const std::string& dir);

  const StandaloneState& state() const { return state_; }
  // Call it before the servers start. It clears away what an unfinished first start has left.
  absl::Status Begin(uint16_t internal_port);
  // The folder that Begin has moved those files to. Empty if they could not hold any data.
  const std::string& set_aside() const { return set_aside_; }
  // The path of Redis's dump; empty if there is none. Import it if the state is not formed.
  const std::string& dump() const { return dump_; }
  // Returns the names of files that look like snapshots, but that this start does not import.
  absl::StatusOr<std::vector<std::string>> UnreadSnapshots() const;
  // Applies MakePrivate to the files that no server will close: import.log and unfinished-N.
  absl::Status CloseLeftovers() const;
  // Deletes what a failed import has written. Call it after the servers have ended.
  absl::Status AbandonImport();
  // Call it before the proxy starts for clients, and again when an upgrade is finalized.
  // `meta_level` is the catalog's feature version.
  absl::Status MarkFormed(uint32_t meta_level = shard::kFinalized.meta);
  // The record is durable on return.
  absl::Status RecordMemoryLimit(const MemoryLimitRecord& record);

 private:
  StandaloneDir(FileSystem& fs, std::string dir, std::string release, StandaloneState state,
                std::unique_ptr<FileLock> lock);
  absl::Status RemoveServerDirs();
  absl::Status SetAside();
  absl::Status Save();

  FileSystem* fs_;
  std::string dir_;
  std::string release_;  // of this program
  std::string set_aside_;
  std::string dump_;
  StandaloneState state_;
  std::unique_ptr<FileLock> lock_;
};

}  // namespace kdb::ctl
