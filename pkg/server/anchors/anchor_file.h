// The file that keeps a member's anchor across a restart. FORMAT.md has its bytes and crash states.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "pkg/env/file_system.h"
#include "pkg/server/anchors/anchor.h"

namespace kdb::server {

// Not thread-safe.
class AnchorFile {
 public:
  // `fs` outlives it.
  AnchorFile(FileSystem& fs, std::string path) : fs_(fs), path_(std::move(path)) {}

  // Returns no anchor if there is no file. DATA_LOSS: the file is damaged. Other errors are those
  // of ReadSealed.
  absl::StatusOr<Anchor> Read() const;
  // This object's first anchor of each term is durable on return. Later ones overwrite it without a
  // sync. After an error, the next call replaces the file.
  absl::Status Write(const Anchor& anchor);

 private:
  FileSystem& fs_;
  const std::string path_;
  std::unique_ptr<File> file_;  // null: the next write replaces the file
  raft::Term durable_term_ = 0;
};

// Returns a number that changes whenever Clock::SinceBoot starts anew: at a reboot, and in a time
// namespace with other offsets. `proc` is the mount point of procfs.
absl::StatusOr<uint64_t> ReadBootId(FileSystem& fs, const std::string& proc = "/proc");

}  // namespace kdb::server
