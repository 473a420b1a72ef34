// The comparison of the replicas' running digests. A digest covers the results of all entries so
// far, so a replica that once gave another result differs at every later check.
//
//   leader    logs a check once a second, if the group has applied anything since the last one
//   replicas  note their digest at that entry, and send the newest one with their answers
//   leader    logs a verdict on a member whose digest differs from that of a quorum of voters
//   member    applies the verdict, and reports the damage if its own digest confirms it
//
// The leader is judged like all others. Without a quorum that agrees, the leader only logs the
// difference and shows it in a metric.
#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "pkg/base/clock.h"
#include "pkg/base/mutex.h"
#include "pkg/hashcheck/digest_listener.h"
#include "pkg/obs/log.h"
#include "pkg/obs/metrics.h"
#include "pkg/raft/raft.h"
#include "pkg/raft/types.h"

namespace kdb::hashcheck {

// Thread-safe.
class DigestCheck final : public DigestListener {
 public:
  static constexpr std::chrono::milliseconds kCheckEvery{1000};
  // The owner sends Own and calls Look this often.
  static constexpr std::chrono::milliseconds kLookEvery{250};
  // The leader waits this long for a majority before it logs that there is none.
  static constexpr std::chrono::milliseconds kPatience{2000};
  // A member that lags by more checks is compared once it has caught up.
  static constexpr size_t kMaxPoints = 1024;

  struct Options {
    raft::NodeId self = raft::kNoNode;
    uint64_t run = 0;            // random, and not 0
    raft::Index started_at = 0;  // the last entry in the state at this start
    bool verdicts = true;        // false: as a leader it only reports differences
  };

  // `done` gets whether the entry was applied. The links may be called from any thread.
  using Done = std::function<void(bool)>;
  struct Links {
    std::function<void(raft::Index agreed, Done done)> propose_check;
    std::function<void(const DigestVerdict& verdict, Done done)> propose_verdict;
    std::function<void(const absl::Status&)> on_damage;
  };

  // `clock` and `metrics` outlive it, and it outlives every call of a `done`.
  DigestCheck(const Options& options, const Clock& clock, obs::Logger logger,
              obs::Registry& metrics, Links links);

  void OnDigestPoint(const raft::StateHash& point) override;
  void OnDigestsAgreed(raft::Index index) override;
  void OnDigestVerdict(const DigestVerdict& verdict) override;

  // Returns what this replica sends with its answers.
  raft::MemberDigest Own();
  void OnPeerDigest(raft::NodeId peer, const raft::MemberDigest& digest);
  // On a leader, compares the digests and logs a check or a verdict if one is due.
  void Look(const raft::RaftStatus& status);

 private:
  struct Point {
    raft::StateHash own;
    std::map<raft::NodeId, uint64_t> votes = {};  // the digests that members sent for it
  };
  // The leader's view of one run of a member.
  struct Member {
    raft::MemberDigest told = {};
    raft::Index agreed = 0;   // its results were those of a quorum up to this entry
    raft::Index accused = 0;  // the newest check for which a verdict names it
    bool asked = false;       // a check was proposed during this run
    bool reported = false;    // the log has a line about its difference
  };
  struct Findings {
    std::map<raft::NodeId, raft::StateHash> outvoted;  // with the quorum's digest
    std::vector<raft::NodeId> disputed;  // they differ from the leader, and no quorum agrees
  };

  raft::MemberDigest OwnLocked() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  Point* FindLocked(raft::Index index) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  void NoteLocked(raft::NodeId id, const raft::MemberDigest& digest)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  void StopLeadingLocked() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  // Adds the members that have not answered yet, and drops those that were removed.
  void FollowMembersLocked(const raft::ConfState& conf) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  std::optional<uint64_t> QuorumDigestLocked(const Point& point, const raft::ConfState& conf)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  Findings CompareLocked(const raft::ConfState& conf) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  // Sets the metrics, and returns the lines to log.
  std::vector<std::string> ReportLocked(const Findings& findings)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  std::optional<DigestVerdict> NextVerdictLocked(const Findings& findings)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  // Returns whether a check is due, and counts it as proposed if so.
  bool TakeCheckLocked(raft::Index applied) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  raft::Index AllAgreedLocked() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  void OnProposed(const std::optional<DigestVerdict>& logged);

  const Options options_;
  const Clock& clock_;
  const obs::Logger logger_;
  const Links links_;
  obs::Gauge& checked_index_;
  obs::Gauge& suspect_index_;

  Mutex mu_;
  std::deque<Point> points_ ABSL_GUARDED_BY(mu_);       // in the order of the log
  raft::Index logged_agreed_ ABSL_GUARDED_BY(mu_) = 0;  // as the newest check says
  bool convicted_ ABSL_GUARDED_BY(mu_) = false;         // a verdict found this replica wrong
  // Only a leader uses the rest.
  std::map<raft::NodeId, Member> members_ ABSL_GUARDED_BY(mu_);
  raft::Index confirmed_ ABSL_GUARDED_BY(mu_) = 0;  // a quorum had this replica's digest there
  Clock::Duration last_check_ ABSL_GUARDED_BY(mu_);
  std::optional<Clock::Duration> disputed_since_ ABSL_GUARDED_BY(mu_);
  bool dispute_reported_ ABSL_GUARDED_BY(mu_) = false;
  bool proposing_ ABSL_GUARDED_BY(mu_) = false;
};

}  // namespace kdb::hashcheck
