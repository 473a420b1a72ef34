// Copies the files of members' checkpoints into the store, but for those that it has already.
#pragma once

#include <cstdint>
#include <future>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "pkg/backup/progress.h"
#include "pkg/backup/repository.h"
#include "pkg/backup/requests.h"
#include "pkg/backup/servers.h"
#include "pkg/base/clock.h"

namespace kdb::backup {

// Not thread-safe.
class CheckpointUpload {
 public:
  // All outlive the upload.
  struct Parts {
    Servers& servers;
    Repository& repository;
    const Clock& clock;
    const Progress& progress;
    const std::string& backup_id;
    size_t piece_bytes;
    std::chrono::milliseconds poll;
  };
  explicit CheckpointUpload(const Parts& parts) : parts_(parts) {}

  // Opens a checkpoint at `min_index` or later on the first of `members` that can make one.
  absl::Status Open(uint64_t gid, const std::vector<catalog::Member>& members, uint64_t min_index);
  // Returns the index of the group's checkpoint.
  uint64_t index(uint64_t gid) const { return open_.at(gid).reply.manifest().meta().index(); }
  // Keeps the open checkpoints from expiring. It is cheap if it was called lately.
  void KeepAlive();
  // Returns the result of a slow call to the servers, and keeps the open checkpoints meanwhile.
  // `call` may run on another thread.
  template <typename Call>
  auto Await(Call call) {
    Requests<decltype(call())> calls(
        parts_.servers.width(), [this] { KeepAlive(); }, parts_.poll);
    calls.Add(0, std::move(call));
    return calls.Next();
  }
  // Fills in the group's member, checkpoint and files. `before` is its part of an earlier backup,
  // with only those files that the store has whole. ABORTED: another attempt may do better; `group`
  // then has the files that are complete.
  absl::Status Upload(const backuppb::GroupBackup& before, backuppb::GroupBackup* group);
  // Whether an upload has failed because its checkpoint was gone. That is not the member's fault.
  bool expired() const { return expired_; }

 private:
  struct Checkpoint {
    catalog::Member member;
    backuppb::OpenCheckpointReply reply;
    Clock::Duration renewed{};
    std::future<void> renewal = {};  // last: its thread reads the fields above
  };

  using Reads = Requests<absl::StatusOr<std::string>>;

  // Returns the result of the oldest read, which is for this part. It repeats a read that failed.
  absl::StatusOr<std::string> AwaitPart(Reads& reads, const Checkpoint& checkpoint, int file,
                                        uint64_t offset, uint64_t bytes);
  // Thread-safe.
  absl::StatusOr<std::string> ReadPart(const Checkpoint& checkpoint, int file, uint64_t offset,
                                       uint64_t bytes) const;
  // `file` has its pieces once `puts` is empty.
  absl::Status UploadFile(const Checkpoint& checkpoint, int number, backuppb::CheckpointFile* file,
                          Requests<absl::Status>& puts);
  void Advance(uint64_t bytes);

  const Parts parts_;
  std::map<uint64_t, Checkpoint> open_;  // by group
  uint64_t total_bytes_ = 0;
  uint64_t done_bytes_ = 0;
  int window_ = 1;  // reads in flight
  bool expired_ = false;
};

}  // namespace kdb::backup
