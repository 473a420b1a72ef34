// One router's dealings with one shard group: a session of ordered, numbered write batches, at most
// two in flight, and read batches beside it, those of commands that walk over keys apart. A batch
// without a definite answer is sent again, the same bytes under the same number, to whoever leads
// the group, until there is one. No op is sent before the group has told a level that is at
// least shard::kFloor.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "pkg/base/lifetime.h"
#include "pkg/routing/blocked_slots.h"
#include "pkg/routing/cross_group.h"
#include "pkg/routing/held_reads.h"
#include "pkg/routing/leader_link.h"
#include "pkg/routing/log_time_estimate.h"
#include "pkg/routing/ops/op_queue.h"
#include "pkg/routing/read_window.h"
#include "pkg/routing/router_metrics.h"
#include "pkg/routing/session_listener.h"
#include "pkg/routing/write_window.h"
#include "pkg/shard/feature_versions.h"
#include "pkg/wire/read_lane.h"

namespace kdb::routing {

struct GroupLimits {
  size_t max_batch_ops;
  size_t max_batch_bytes;
  size_t max_in_flight;
  ReplyRoom* reply_room;  // may be null
};

// Not thread-safe: used on `executor`.
class GroupSession final : private ShardLinkHandler {
 public:
  GroupSession(uint64_t gid, const GroupLimits& limits, ShardLinkFactory& links, Executor& executor,
               const Clock& clock, uint64_t seed, RouterMetrics& metrics,
               SessionListener& listener);
  GroupSession(const GroupSession&) = delete;
  GroupSession& operator=(const GroupSession&) = delete;

  void SetMembers(std::vector<std::string> members, const std::string& leader);

  // Queues an op for the log or a read batch; Flush sends it.
  void Enqueue(OpPtr op);
  void Flush();
  // Queues `ops` again, too. All that is queued is in the order submitted then, and what must wait
  // for older ops is back with the router.
  void Requeue(std::vector<OpPtr> ops = {});
  // Frees ops that became unwanted while they waited: all when all are.
  void DropUnwanted();

  // The sums of ShardOp::room of the ops that wait for a batch. Walks and repeated reads have their
  // own batches, and do not count.
  size_t write_load() const { return writes_.load(); }
  size_t read_load() const { return reads_.front().load(); }
  size_t largest_load() const { return std::max(write_load(), read_load()); }

  // How long writes have waited while the group executed none.
  Clock::Duration write_stall() const {
    return writes_wait_since_ ? clock_.Monotonic() - *writes_wait_since_ : Clock::Duration();
  }

  // The read batch that Enqueue would add `op` to.
  uint64_t forming_read_batch(const ShardOp& op) const { return reads_[WindowOf(op)].forming(); }
  // Forms no more batches until all are answered, then calls OnReadyToResume.
  void HoldForResume();
  GroupView View() const {
    return {.has_leader = leader_.confirmed() && ReachedFloor(),
            .below_floor = leader_.confirmed() && !ReachedFloor(),
            .damaged = met_quarantine_,
            .level = apply_level_,
            .log_time_ms = log_time_.At(clock_.Monotonic())};
  }
  // At the end: nothing may be in flight.
  void Close();
  // The group has lost its slots: closes the session once nothing is in flight.
  void CloseWhenIdle();
  // The group has left the cluster: its ops go back to the router. Batches that it may have
  // executed get a little time for their answer, and then their outcome is unknown.
  void Retire();
  // The group is lost for good: as Retire, but the link closes at once and no answer is awaited.
  void Abandon();
  // It is retired and has no op any more.
  bool ended() const { return retired_ && idle(); }

 private:
  enum Direction { kReads, kWrites };
  // With one op more: what a batch costs the group goes by its keys, too.
  static constexpr size_t kMaxBatchArgs = 4096;
  // The id of AskForLevel's read batch. No ReadWindow uses it.
  static constexpr uint64_t kLevelQuestionId = 0;

  // --- What the link to the leader tells.
  void OnConnected() override { listener_.WantFlush(); }
  void OnApplyLevel(uint32_t level) override;
  void OnSessionOpened(uint64_t request_id, uint64_t session, int64_t log_time_ms) override;
  void OnSessionRefused(uint64_t request_id, wire::BatchCode why,
                        std::string_view leader_address) override;
  void OnWriteReply(std::string_view batch_reply) override;
  void OnReadReply(std::string_view batch_reply) override;
  void OnProgress() override { leader_.NoteProgress(); }
  void OnLeaderChanged(std::string_view leader_address) override { Leave(leader_address); }
  void OnBroken(const absl::Status& why) override;

  // When LeaderLink says that it is time.
  void Connect();
  // Nothing that was sent and not answered will be answered.
  void Leave(std::string_view hint);
  // Leaves the member once every answer that is due is in.
  void LeaveWhenAnswered(std::string_view hint);
  void NoteAnswer();
  bool AnyOutstanding() const;
  bool idle() const;

  // Whether `waiting` ops should go beside a batch of `in_flight` ops, or wait for its answer: a
  // batch costs far more than an op, so the second in flight must be worth it.
  static bool WorthABatch(size_t waiting, size_t in_flight) { return waiting >= in_flight; }

  // Returns an index into reads_. It is the same before and after the op is admitted.
  size_t WindowOf(const ShardOp& op) const;
  void SendReads(ReadWindow& window, size_t max_in_flight);
  void SendReadBatch(ReadBatch& batch);
  // Looks for room every few milliseconds while reads are held: other threads free it, too.
  void WatchHeld();
  void SendWrites();
  void ResendRefused();
  // False: no op can go now.
  bool FormBatch();
  // `first`: for a batch before which none is unanswered.
  std::vector<OpPtr> NextOps(bool first);
  // Puts the ops of clients that have used up an entry behind those of the others. Every fourth
  // time the oldest ops go first instead, so that no client starves.
  void TakeTurns();
  void Fill(WriteBatch& batch, std::vector<OpPtr> ops);
  void Encode(WriteBatch& batch, bool first);
  void Send(WriteBatch& batch);
  void DropUnwanted(std::vector<OpPtr>& ops);

  void OnExecuted(const WriteBatch& batch, std::span<const wire::Result> results);
  // The op has come back only because it followed one that the group has deferred.
  void NoteFollower(ShardOp& op);
  void OnGap(WriteBatch& batch, uint64_t last);
  void OnTrimmed(uint64_t seq);
  void OnMalformed(uint64_t seq);
  void OnDiskFull(WriteBatch& refused);
  void AnswerWaitingFull();
  // An op that did not go into the log and will not: a write gets `reply`, a read goes outside.
  void KeepOut(OpPtr op, Reply reply);
  void AbandonSession();
  void EvictAll();
  void BackOff(Direction direction, size_t refused_bytes);

  // --- group_session_levels.cc
  bool ReachedFloor() const { return apply_level_ >= shard::kFloor.groups; }
  // Takes the place of sending ops until then.
  void AskForLevel();
  void OnLevelQuestionAnswered(const wire::BatchReply& reply);
  // Answers those of `reads` that have a command which the group does not know yet.
  void RefuseLater(std::vector<OpPtr>& reads);

  const uint64_t gid_;
  const GroupLimits limits_;
  const size_t least_room_ = limits_.max_batch_bytes / limits_.max_batch_ops;  // of an op
  Executor& executor_;
  const Clock& clock_;
  Random random_;
  RouterMetrics& metrics_;
  SessionListener& listener_;
  Lifetime lifetime_;

  OpQueue writes_;
  WriteWindow window_;
  std::optional<Clock::Duration> writes_wait_since_;
  BlockedSlots blocked_;
  uint64_t deferrals_ = 0;                          // calls of TakeTurns
  std::array<ReadWindow, wire::kReadLanes> reads_;  // by lane
  HeldReads held_;
  bool watching_held_ = false;
  OpEncoder encoder_;
  LogTimeEstimate log_time_;
  uint32_t apply_level_ = 0;  // the highest that a member has told
  bool asking_level_ = false;
  bool greeted_ = false;         // the member on this link has told its level, so it was running
  bool met_quarantine_ = false;  // since a leader last answered

  uint64_t open_request_ = 0;
  bool opening_ = false;
  Clock::Duration open_asked_at_{};
  bool holding_ = false;               // HoldForResume
  std::array<bool, 2> backing_off_{};  // by Direction; busy: a timer will flush
  std::array<int, 2> refusals_{};      // in a row, by Direction
  bool leaving_ = false;  // the member said that it does not lead; other answers are due
  std::string leave_hint_;
  bool closing_ = false;  // CloseWhenIdle
  bool retired_ = false;
  bool abandoned_ = false;
  bool given_up_ = false;  // the time for the answers of a retired group is over

  LeaderLink leader_;  // last: its callbacks need the rest
};

}  // namespace kdb::routing
