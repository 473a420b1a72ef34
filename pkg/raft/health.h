// Judges whether this member is sick, by comparison with its peers. README.md has the rules.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "pkg/raft/types.h"

namespace kdb::raft {

// The figures of a member that has no peer to compare itself with.
inline constexpr Vitals kNoPeer = {.delay = {.ms = UINT32_MAX}};

// Not thread-safe.
class Health {
 public:
  struct Facts {
    Delay delay = {};
    bool stalled = false;
    bool leads = false;
    Index applied = 0;
    bool could_apply = false;  // committed entries wait, and the disk has room
    Vitals best = kNoPeer;     // the highest index and the lowest delay of the peers
    // The rest is set only on a leader.
    Index replicated = 0;  // a majority has the log up to here
    size_t uncommitted_bytes = 0;
    bool could_commit = false;   // entries wait, and a majority of followers IsQuick
    bool has_committed = false;  // a proposal of this term
  };

  // All thresholds are multiples of `unit`.
  explicit Health(Micros unit) : unit_(unit) {}

  void Tick(Micros now, const Facts& facts);
  // Call it when the member hands over or steps down because it is sick.
  void NoteYield();

  const Vitals& vitals() const { return vitals_; }
  // Whether this member is slow or stuck, and the peer would lead better.
  bool ShouldYieldTo(const Vitals& peer) const;
  // Whether this leader has waited too long for a commit.
  bool IsCutOff() const;
  bool IsFarSlowerThan(uint32_t peer_ms) const;
  // Whether the peer would store entries well before a leader counts as cut off.
  bool IsQuick(const Vitals& peer) const;

 private:
  void WatchDelay(Micros passed, const Facts& facts);
  void WatchApply(Micros passed, const Facts& facts);
  void WatchCommit(Micros passed, const Facts& facts);
  void AgeYield(Micros passed, const Facts& facts);
  bool IsStuck() const;
  Sickness Verdict(const Facts& facts) const;

  const Micros unit_;
  Micros now_ = 0;
  Vitals vitals_;

  Micros slow_for_ = 0;
  bool slow_ = false;

  Index applied_ = 0;
  Micros standing_for_ = 0;
  Micros behind_for_ = 0;

  Index replicated_ = 0;
  Micros uncommitted_for_ = 0;
  Micros sending_time_ = 0;  // of the bytes that were uncommitted when the wait began
  int cut_offs_ = 0;         // since the last commit as a leader
  Micros cut_off_until_ = 0;

  Micros yielded_until_ = 0;
  Micros slow_as_follower_for_ = 0;
};

// Both are for people, and empty for a healthy member.
std::string_view NameOf(Sickness sickness);
std::string SicknessReason(const Vitals& vitals);

}  // namespace kdb::raft
