// The fetching side of a snapshot's transfer, without a connection: what to ask, and what to do
// with the answers.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "pkg/datadir/paths.h"
#include "pkg/snapshot/staging.h"

namespace kdb::snapshot {

struct ReceiverOptions {
  datadir::Paths paths;
  std::string cluster_id;
  uint64_t gid = 0;
  uint32_t part_bytes = 256 << 10;
  int window = 8;                     // parts asked for and not answered
  uint64_t reserve_bytes = 64 << 20;  // of the disk, left to the member's log and state
  // Runs when all files match their checksums. UNAVAILABLE: is to begin again; another error throws
  // the files away.
  Verify verify;
};

// Of one thread; blocks for disk I/O.
class Receiver {
 public:
  using Requests = std::vector<raftpb::SnapshotRequest>;

  // `fs` outlives it.
  Receiver(FileSystem& fs, ReceiverOptions options) : fs_(fs), options_(std::move(options)) {}

  // What to ask first on a new connection; nothing if whole(), perhaps from a former life of the
  // process. `min_index`: the least that is of use.
  absl::StatusOr<Requests> Open(uint64_t min_index);
  // What to ask next; nothing once whole(). An error ends the connection, and Open follows:
  // INVALID_ARGUMENT (not what was asked for), RESOURCE_EXHAUSTED (the disk is full, or would be),
  // DATA_LOSS (a file arrived damaged), or the disk's.
  absl::StatusOr<Requests> OnReply(const raftpb::SnapshotReply& reply);
  // All files are here. VerifyOrCommit follows until done(), and needs no connection.
  bool whole() const { return !opened_ && staging_ != nullptr && !staging_->next(); }
  // Verifies some of the files, or, when all are right, records them to be installed. After an
  // error Open follows: the disk's, or that of `verify`.
  absl::Status VerifyOrCommit();
  // RESOURCE_EXHAUSTED: the rest of the snapshot, as far as it is known, does not fit beside the
  // reserve. Needs no connection.
  absl::Status CheckRoom() const;
  // What was fetched and not recorded is not wanted any more.
  absl::Status Drop();
  // Files were damaged, and their sender does not know yet.
  bool damaged() const { return !damaged_id_.empty(); }
  // Recorded to be installed.
  bool done() const { return done_; }

  struct Progress {
    uint64_t staged_bytes = 0;
    uint64_t total_bytes = 0;
  };
  Progress progress() const;
  // Of the snapshot that comes over this connection; 0: it is not known yet.
  uint64_t index() const;

 private:
  absl::Status Resume();
  absl::StatusOr<Requests> Begin(const Manifest& manifest);
  absl::Status Stage(const Manifest& manifest);
  absl::StatusOr<Requests> Take(const raftpb::SnapshotData& data);
  uint32_t PartBytes(const Staging::Position& at) const;
  Requests Ask();
  absl::Status VerifyFile(int file);
  absl::Status Refuse(const absl::Status& wrong);
  absl::Status Blame(const absl::Status& damage);

  FileSystem& fs_;
  const ReceiverOptions options_;
  uint64_t min_index_ = 0;
  bool opened_ = false;     // and no manifest came yet
  std::string damaged_id_;  // thrown away, and its sender was not told yet
  // The sender was told of one that arrived damaged, and found whole what comes now.
  bool found_whole_ = false;
  std::unique_ptr<Staging> staging_;
  Staging::Position asked_;    // the first byte that was not asked for
  int waiting_ = 0;            // for so many parts
  Verification verification_;  // null: not begun, or at its end
  bool verified_ = false;
  bool done_ = false;
};

}  // namespace kdb::snapshot
