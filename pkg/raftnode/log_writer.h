// The log role: writes what the core wants durable, all that arrived during one sync with the next
// one.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <optional>
#include <vector>

#include "pkg/base/clock.h"
#include "pkg/base/gated_executor.h"
#include "pkg/base/mutex.h"
#include "pkg/raft/types.h"
#include "pkg/raft/window.h"
#include "pkg/raftnode/node_metrics.h"
#include "pkg/raftnode/peer_sender.h"
#include "pkg/raftnode/role_events.h"
#include "pkg/wal/wal.h"

namespace kdb::raftnode {

// The durable part of a raft::Ready.
struct WriteRequest {
  uint64_t seq = 0;  // from 1 on
  std::optional<raft::HardState> hard_state;
  bool must_sync = false;
  std::vector<raft::Entry> entries;
  std::vector<raft::Message> messages;  // to be sent when all of it is durable
};

// Methods are called from the raft role unless they say otherwise. A hard state that differs in its
// commit index only is not worth a write of its own: it goes with the next write, or with the mark.
class LogWriter {
 public:
  static constexpr std::chrono::milliseconds kRetryAfter{100};  // on a full disk
  static constexpr size_t kSlowestDisk = 16 << 20;              // bytes a second; slower is stalled
  // An idle log gets its mark (wal::Mark) after this time.
  static constexpr std::chrono::milliseconds kMarkAfter{10};
  // While writes come closer together than this, the mark waits this long. The next write usually
  // does its job, and a mark between any two writes would double the syncs.
  static constexpr std::chrono::milliseconds kMarkAfterInStream{100};

  // All outlive the object.
  LogWriter(wal::Wal& log, GatedExecutor& role, PeerSender& sender, RoleEvents& events,
            const Clock& clock, const NodeMetrics& metrics);

  // Makes the request durable, then sends its messages, then counts it in durable_seq(). True:
  // nothing had to be waited for, it is all done, and durable_seq() does not count it.
  bool Submit(WriteRequest request);
  // Asks for one OnPersisted when durable_seq() is beyond the last Persisted, which may be at once.
  // Does nothing if no request is under way.
  void Await();
  // All requests up to it are durable. Thread-safe.
  uint64_t durable_seq() const { return durable_seq_; }
  // To be called when durable_seq() has grown.
  void Persisted(uint64_t seq);
  // Cuts the log on disk, soon; `index` is durable. Thread-safe.
  void CutPrefix(raft::Index index);

  // Since when the oldest of what is submitted has seen no progress; nullopt when nothing waits.
  std::optional<Clock::Duration> WaitingSince() const;
  // What the slowest disk may take for the bytes that were submitted then, beside a sync.
  Clock::Duration WriteTime() const;
  // The longest write that ended since the last call, less the slowest disk's time for its bytes.
  std::optional<Clock::Duration> TakeLongestSync();
  // The process stood still for so long until now: that was not the disk.
  void ForgiveDelay(Clock::Duration delay);

  // With the role closed: writes what was deferred and marks the log. For clean shutdown.
  void MarkCleanly();

 private:
  // Log role.
  void Run();
  WriteRequest TakeWork();
  void DoWork();
  bool Cut();  // true: there may be more to cut
  absl::Status AppendAndSync(const WriteRequest& write);
  void NoteSync(const WriteRequest& write, Clock::Duration took);
  void RetryLater(const absl::Status& why);
  void Fail(const absl::Status& status, std::string_view what);
  void ArmMark(std::chrono::nanoseconds delay);
  void MarkIfIdle();
  absl::Status Mark();

  void BeginWait();
  void ScheduleLocked() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);

  wal::Wal& log_;
  GatedExecutor& role_;
  PeerSender& sender_;
  RoleEvents& events_;
  const Clock& clock_;
  const NodeMetrics& metrics_;

  // Raft role.
  uint64_t submitted_seq_ = 0;
  uint64_t persisted_seq_ = 0;
  Clock::Duration waiting_since_{0};
  size_t waiting_bytes_ = 0;  // submitted by then
  raft::Window submitted_;    // by sequence number

  // Each role sets one of these and then reads the other, so at least one role sees both.
  std::atomic<uint64_t> durable_seq_{0};
  std::atomic<bool> awaited_ = false;

  static constexpr Clock::Duration kNoSync{-1};
  std::atomic<Clock::Duration> woken_at_{};  // when the idle log role last got a write
  std::atomic<Clock::Duration> longest_sync_ = kNoSync;

  Mutex mu_;
  WriteRequest next_ ABSL_GUARDED_BY(mu_);  // all that waits for its turn; seq 0: nothing does
  std::optional<raft::HardState> deferred_ ABSL_GUARDED_BY(mu_);
  raft::Index cut_ ABSL_GUARDED_BY(mu_) = 0;  // asked for, not done; 0: none
  bool scheduled_ ABSL_GUARDED_BY(mu_) = false;

  // Log role.
  WriteRequest work_;  // under way; kept while the disk is full
  bool full_ = false;
  bool failed_ = false;
  bool mark_armed_ = false;
  bool marked_ = true;  // nothing was written since
  Clock::Duration last_write_{-kMarkAfterInStream};
  Clock::Duration mark_due_{0};
};

}  // namespace kdb::raftnode
