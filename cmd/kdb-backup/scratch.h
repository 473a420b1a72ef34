// The directory in which groups are replayed, and the engine that opens them there.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "cmd/kdb-backup/invocation.h"
#include "cmd/kdb-backup/removed_on_signal.h"
#include "pkg/backup/restore/replay.h"
#include "pkg/base/executor.h"

namespace kdb {

class Scratch {
 public:
  // Makes a private directory below --scratch, and removes those that killed runs have left there.
  static absl::StatusOr<std::unique_ptr<Scratch>> Open(const Invocation& run);
  // For a standby, which keeps its own directory, and has all groups open at once. So the options
  // name no directory, and each engine gets less memory. `copies` returns the number of groups.
  static std::unique_ptr<Scratch> ForStandby(const Invocation& run, std::function<int()> copies);
  ~Scratch();

  const backup::ReplayOptions& options() const { return options_; }
  // Opens a state whose tables may be damaged.
  absl::StatusOr<std::unique_ptr<storage::Engine>> OpenDamaged(const std::string& dir);

 private:
  struct Sizes;

  Scratch() = default;
  absl::Status RemoveLeftovers(const std::string& parent);
  // It calls `sizes` for each engine that is opened.
  void SetOptions(const Invocation& run, std::function<Sizes()> sizes);

  const std::unique_ptr<FileSystem> fs_ = NewPosixFileSystem();
  const std::unique_ptr<Executor> writer_ = NewThreadExecutor("write-buffer");
  std::string dir_;
  std::optional<RemovedOnSignal> on_signal_;
  std::unique_ptr<FileLock> lock_;
  backup::ReplayOptions options_{.fs = *fs_, .dir = {}, .open_engine = {}};
};

}  // namespace kdb
