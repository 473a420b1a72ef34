// Gives every entry its log time and hands it to Raft in that order.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "pkg/base/clock.h"
#include "pkg/base/mutex.h"
#include "pkg/kv/entry.h"
#include "pkg/kv/log_clock.h"
#include "pkg/kv/shard_state.h"
#include "pkg/raftnode/raft_node.h"

namespace kdb::server {

// Thread-safe.
class Proposer {
 public:
  // While `is_below_floor` says so, a leader proposes only raises of the feature version.
  explicit Proposer(
      const Clock& clock, std::function<bool()> is_below_floor = [] { return false; })
      : is_below_floor_(std::move(is_below_floor)), log_clock_(clock) {}

  // Before the first Propose; nullptr before the node goes: later proposals are UNAVAILABLE.
  void SetNode(raftnode::RaftNode* node, const kv::ShardState* state);
  // As RaftNode::ProposeInTerm, with the term of StartLeading; UNAVAILABLE also while a new leader
  // does not know a majority's clocks, or is below the floor.
  void Propose(kv::EntryKind kind, std::string_view body, raftnode::ProposeDone done) {
    Propose(kind, body, {}, std::move(done));
  }
  // The same for a body in two parts.
  void Propose(kv::EntryKind kind, std::string_view body, std::string_view rest,
               raftnode::ProposeDone done);

  // Proposes a tick, and queues all later proposals until Release. Returns the hold's number.
  // UNAVAILABLE, without a call of `done`: this member does not lead, or another hold is in force.
  absl::StatusOr<uint64_t> Hold(raftnode::ProposeDone done);
  // Proposes what has queued. False: the hold had ended before, with the leadership, by an earlier
  // call, or because too much had queued.
  bool Release(uint64_t hold);

  // Whose clocks make log time, from now on.
  void SetVoters(const std::vector<raft::NodeId>& voters);
  // This node became leader in `term` of a group whose state stands at `applied_ms`.
  void StartLeading(raft::Term term, int64_t applied_ms, const kv::Succession& succession = {});
  void StopLeading();
  void OnPeerClock(raft::NodeId peer, int64_t wall_ms, const raft::LogTimeReading& anchor);
  // UNAVAILABLE while the group is below the floor, where it serves nothing.
  absl::Status CheckFloor() const;
  // Whether NowMs is the group's time: it lags until a new leader knows a majority's clocks.
  bool Synced();
  // Log time as a leader knows it now.
  int64_t NowMs();
  // Log time for the members' anchors. 0 unless this member leads in `term`, and its log time is
  // kv::LogClock::Trusted.
  int64_t AnchorTimeMs(raft::Term term);
  // Whether log time is untrusted now, or was when an entry was stamped since the last call.
  bool InDoubt();
  // For wall times of clients, as LogClock says; nullopt: this leader is not Synced.
  std::optional<exec::LogCalendar> Calendar();
  int64_t AheadMs();
  int64_t SkewMs();

 private:
  struct Proposal {
    kv::EntryKind kind;
    std::string body;
    raftnode::ProposeDone done;
  };

  static constexpr size_t kMaxHeldProposals = 1024;
  static constexpr size_t kMaxHeldBytes = 16 << 20;

  void FollowStateLocked() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  absl::Status CheckMayProposeLocked(kv::EntryKind kind) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  void ProposeOrHoldLocked(kv::EntryKind kind, std::string_view body, std::string_view rest,
                           raftnode::ProposeDone done) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  void ProposeLocked(kv::EntryKind kind, std::string_view body, std::string_view rest,
                     raftnode::ProposeDone done) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  void EndHoldLocked() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);

  const std::function<bool()> is_below_floor_;

  Mutex mu_;
  kv::LogClock log_clock_ ABSL_GUARDED_BY(mu_);
  raftnode::RaftNode* node_ ABSL_GUARDED_BY(mu_) = nullptr;
  const kv::ShardState* state_ ABSL_GUARDED_BY(mu_) = nullptr;  // tells the group's log time
  std::vector<raft::NodeId> voters_ ABSL_GUARDED_BY(mu_);
  raft::Term leads_in_ ABSL_GUARDED_BY(mu_) = 0;  // a term; 0, which has no leader: in none
  uint64_t hold_ ABSL_GUARDED_BY(mu_) = 0;        // 0: none is in force
  uint32_t holds_ ABSL_GUARDED_BY(mu_) = 0;       // counts them
  std::vector<Proposal> held_ ABSL_GUARDED_BY(mu_);
  size_t held_bytes_ ABSL_GUARDED_BY(mu_) = 0;
  bool stamped_in_doubt_ ABSL_GUARDED_BY(mu_) = false;
};

}  // namespace kdb::server
