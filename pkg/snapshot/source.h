// The serving side of snapshots' transfers, without a connection: answers the questions of all who
// fetch, one after the other, and no faster than allowed.
#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "pkg/base/gated_executor.h"
#include "pkg/base/mutex.h"
#include "pkg/obs/metrics.h"
#include "pkg/snapshot/checkpoints.h"

namespace kdb::snapshot {

struct SourceOptions {
  CheckpointOptions checkpoints;
  uint64_t bytes_per_second = 128 << 20;  // to all who fetch together; 0: as fast as possible
  Verify verify;                          // of a copy that arrived damaged somewhere
  // DATA_LOSS: the state cannot be copied, or its copy is damaged. On the executor; must not block.
  std::function<void(const absl::Status& why)> on_fatal;
};

// Thread-safe.
class Source {
 public:
  static constexpr uint32_t kMaxPartBytes = 4 << 20;
  static constexpr std::chrono::seconds kUsualKeep{60};
  using Answer = absl::AnyInvocable<void(const absl::StatusOr<raftpb::SnapshotReply>&)>;

  // Works on `executor`, which may block. References outlive the object. Removes copies of a former
  // life of the process.
  Source(FileSystem& fs, const Clock& clock, Executor& executor, SourceOptions options,
         Checkpoints::Make make, Random random, obs::Registry& metrics);
  // Nobody is answered any more; removes the copies.
  ~Source();

  // `answer` is called on the executor, in the order of the calls. Its errors: INVALID_ARGUMENT,
  // those of Checkpoints, and UNAVAILABLE while a copy is read that arrived damaged somewhere.
  void Ask(raftpb::SnapshotRequest request, Answer answer);
  // The disk needs their room. Who fetches one begins anew.
  void DropCopies();
  // Sets how long a copy stays after its last use. This also applies to the existing copies.
  void SetKeep(Clock::Duration keep);

 private:
  struct Question {
    raftpb::SnapshotRequest request;
    Answer answer;
  };

  // On the executor.
  absl::Status OpenCopies();
  absl::StatusOr<raftpb::SnapshotMeta> MakeCopy(const std::string& dir);
  void Run();
  absl::StatusOr<raftpb::SnapshotReply> Reply(const raftpb::SnapshotRequest& request);
  absl::StatusOr<raftpb::SnapshotReply> Open(const raftpb::SnapshotOpen& open);
  absl::StatusOr<raftpb::SnapshotReply> ReadPart(const raftpb::SnapshotPart& part);
  absl::Status Examine(const raftpb::SnapshotOpen& complaint);
  absl::StatusOr<bool> ExamineNext(const std::string& id);
  void ExamineLater(const std::string& id, Clock::Duration delay);
  void TellDamage(const absl::Status& status);
  void Expire();
  void ExpireLater(Clock::Duration delay);

  FileSystem& fs_;
  const Clock& clock_;
  const SourceOptions options_;
  Checkpoints::Make make_;
  Random random_;
  obs::Counter& sent_;
  obs::Counter& made_;

  // The executor's.
  std::unique_ptr<Checkpoints> copies_;
  Clock::Duration next_{0};  // not before then is anybody answered
  Clock::Duration keep_ = kUsualKeep;
  std::optional<Clock::Duration> expire_at_;  // the time of the timer that counts
  bool examines_ = false;                     // a copy, in tasks of its own

  Mutex mu_;
  std::deque<Question> questions_ ABSL_GUARDED_BY(mu_);
  bool scheduled_ ABSL_GUARDED_BY(mu_) = false;

  GatedExecutor executor_;  // last: its tasks use all of the above
};

}  // namespace kdb::snapshot
