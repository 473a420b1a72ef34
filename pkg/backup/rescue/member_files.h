// Brings a member's files into a scratch directory, and reads its log.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "pkg/backup/rescue/rescue.h"
#include "proto/backup_format.pb.h"

namespace kdb::backup {

// Says where a member's copy is, and how much of it is wanted.
struct MemberCopy {
  enum class Kind {
    kRunning,      // a checkpoint, and the log by calls
    kQuarantined,  // the files of its directory, from its server
    kStopped,      // the same from this machine; `address` is the directory
  };
  Kind kind = Kind::kRunning;
  uint64_t gid = 0;
  std::string address;
  uint64_t min_index = 0;  // of the checkpoint
  // The log is applied up to here, committed or not. A running member must be fenced for that.
  // 0: no entry after a checkpoint, and all entries of a directory.
  uint64_t last_index = 0;
};

// Not thread-safe. An error of the member is UNAVAILABLE if its server may answer better later.
class MemberFiles {
 public:
  // All outlive it.
  MemberFiles(const RescueParts& parts, const std::string& cluster_id, const MemberCopy& copy)
      : parts_(parts), cluster_id_(cluster_id), copy_(copy) {}

  struct Downloaded {
    // The server cannot give its files now, for this reason. Then nothing was downloaded.
    absl::Status refusal;
    bool whole = false;  // they are a checkpoint, and all checksums match
    uint64_t index = 0;  // of the checkpoint
  };
  // Lays the files out in `dir` as a data directory has them. `dir` has empty folders for that.
  absl::StatusOr<Downloaded> Download(const std::string& dir);

  // Reads entries of a running member. OUT_OF_RANGE: it has cut `first`.
  absl::StatusOr<backuppb::Segment> ReadLog(uint64_t first, uint64_t last);

 private:
  template <typename Reply, typename Request>
  absl::StatusOr<Reply> Insist(
      absl::StatusOr<Reply> (Servers::*method)(const Servers::Call<Request>&),
      const Request& request);
  absl::StatusOr<backuppb::OpenCheckpointReply> Open();
  absl::StatusOr<std::string> ReadPart(const raftpb::SnapshotPart& part);
  // Returns whether it has the checksum that the member knows of.
  absl::StatusOr<bool> DownloadFile(int number, const std::string& path);

  const RescueParts& parts_;
  const std::string& cluster_id_;
  const MemberCopy& copy_;
  backuppb::OpenCheckpointReply files_;
  uint64_t total_bytes_ = 0;
  uint64_t done_bytes_ = 0;
};

// Describes the member whose data directory is `dir` on this machine, as a quarantined server
// would. FAILED_PRECONDITION: it is no member's directory, or a server runs on it.
absl::StatusOr<rescuepb::ServerState> InspectDirectory(FileSystem& fs, const std::string& dir);

}  // namespace kdb::backup
