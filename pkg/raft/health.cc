#include "pkg/raft/health.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "pkg/base/mutant.h"

namespace kdb::raft {
namespace {

// In units, which are seconds by default.
constexpr Micros kSlowAfter = 5;
constexpr Micros kStuckAfter = 3;
constexpr Micros kCutOffAfter = 5;
constexpr Micros kLoadRuledOutAfter = 15;
constexpr Micros kQuickBelow = 2;
constexpr Micros kHangsAfter = 4;

constexpr Micros kHarmlessDelayDivisor = 10;  // of a unit
constexpr size_t kSlowestLink = 4 << 20;      // bytes per unit
constexpr uint64_t kFarSlower = 5;
constexpr int kMostCutOffDoublings = 6;
// A follower cannot test whether its entries would arrive, so the state expires.
constexpr Micros kCutOffLasts = 60'000'000;
constexpr Micros kYieldLasts = 600'000'000;
// Marks a yield, and is too small to prevent a transfer.
constexpr uint32_t kLeastYieldMs = 1;

Micros MicrosOf(const Delay& delay) { return Micros{delay.ms} * 1000; }

}  // namespace

void Health::Tick(Micros now, const Facts& facts) {
  // A process that was paused has observed nothing in the meantime.
  const Micros passed = std::min(now - std::exchange(now_, now), unit_ / 2);
  vitals_.delay = facts.delay;
  WatchDelay(passed, facts);
  WatchApply(passed, facts);
  WatchCommit(passed, facts);
  AgeYield(passed, facts);
  vitals_.sickness = Verdict(facts);
}

// A peer's brief delay only winds the count back, so noise cannot hide a slow member.
void Health::WatchDelay(Micros passed, const Facts& facts) {
  const Micros limit = kSlowAfter * unit_;
  if (MicrosOf(facts.delay) <= unit_ / kHarmlessDelayDivisor) {
    slow_for_ = 0;
  } else if (IsFarSlowerThan(facts.best.delay.ms) || KDB_MUTANT(slow_ignores_peers)) {
    slow_for_ = std::min(slow_for_ + passed, limit);
  } else {
    slow_for_ -= std::min(slow_for_, passed);
  }
  slow_ = slow_ || KDB_MUTANT(noise_is_slowness) ? slow_for_ > 0 : slow_for_ == limit;
}

// A long script stops the members at slightly different indexes. So a member that stands still
// reports no index, and is ahead of nobody.
void Health::WatchApply(Micros passed, const Facts& facts) {
  const bool moved = std::exchange(applied_, facts.applied) != facts.applied;
  const bool stands = facts.could_apply && !moved;
  const bool behind = stands && (IsStuck() || facts.best.applied > applied_);
  standing_for_ = stands ? standing_for_ + passed : 0;
  behind_for_ = behind ? behind_for_ + passed : 0;
  vitals_.applied = standing_for_ < unit_ ? applied_ : 0;
}

void Health::WatchCommit(Micros passed, const Facts& facts) {
  const bool moved = std::exchange(replicated_, facts.replicated) != facts.replicated;
  if (moved || !facts.leads) {
    uncommitted_for_ = 0;
  } else if (facts.could_commit) {
    if (uncommitted_for_ == 0) sending_time_ = unit_ * facts.uncommitted_bytes / kSlowestLink;
    uncommitted_for_ += passed;
  }
  if (facts.has_committed) {
    cut_offs_ = 0;
    cut_off_until_ = 0;
  }
}

// If a member stays as slow without leading, the leader's load was not the cause. The present delay
// then says all about that member.
void Health::AgeYield(Micros passed, const Facts& facts) {
  const bool as_slow = !facts.leads && facts.delay.ms > vitals_.yielded_ms / 2;
  slow_as_follower_for_ = as_slow ? slow_as_follower_for_ + passed : 0;
  if (now_ >= yielded_until_ || KDB_MUTANT(yield_is_forgotten)) {
    vitals_.yielded_ms = 0;
  } else if (slow_as_follower_for_ >= kLoadRuledOutAfter * unit_) {
    vitals_.yielded_ms = kLeastYieldMs;
  }
}

Sickness Health::Verdict(const Facts& facts) const {
  // The state lasts from one long sync to the next.
  const bool still_stalled = vitals_.sickness == Sickness::kStalled &&
                             facts.delay.cause == Delay::kSync && MicrosOf(facts.delay) > unit_;
  if (IsStuck()) return Sickness::kStuck;
  if (facts.stalled || still_stalled) return Sickness::kStalled;
  if (slow_) return Sickness::kSlow;
  return now_ < cut_off_until_ ? Sickness::kCutOff : Sickness::kNone;
}

void Health::NoteYield() {
  yielded_until_ = now_ + kYieldLasts;
  const bool may_be_load = slow_ && MicrosOf(vitals_.delay) < kHangsAfter * unit_;
  vitals_.yielded_ms = std::max(vitals_.yielded_ms, may_be_load ? vitals_.delay.ms : kLeastYieldMs);
  if (!IsCutOff()) return;
  if (cut_offs_ < kMostCutOffDoublings && !KDB_MUTANT(cut_off_limit_is_fixed)) ++cut_offs_;
  cut_off_until_ = now_ + kCutOffLasts;
}

bool Health::ShouldYieldTo(const Vitals& peer) const {
  if (IsStuck()) return peer.applied > applied_ && !KDB_MUTANT(stuck_leader_stays);
  if (!slow_ || KDB_MUTANT(slow_leader_stays)) return false;
  if (KDB_MUTANT(slow_ignores_peers)) return true;
  return peer.sickness == Sickness::kNone && peer.applied != 0 &&
         IsFarSlowerThan(std::max(peer.delay.ms, peer.yielded_ms));
}

bool Health::IsStuck() const { return behind_for_ >= kStuckAfter * unit_; }

bool Health::IsCutOff() const {
  return uncommitted_for_ >= (kCutOffAfter * unit_ << cut_offs_) + sending_time_ &&
         !KDB_MUTANT(cut_off_leader_stays);
}

bool Health::IsFarSlowerThan(uint32_t peer_ms) const {
  return vitals_.delay.ms >= kFarSlower * peer_ms;
}

bool Health::IsQuick(const Vitals& peer) const {
  const bool only_reads = peer.delay.cause == Delay::kRead && peer.sickness != Sickness::kStalled;
  return only_reads || MicrosOf(peer.delay) < kQuickBelow * unit_;
}

std::string_view NameOf(Sickness sickness) {
  constexpr std::string_view kNames[] = {"", "slow", "stuck", "stalled", "cut off"};
  return kNames[static_cast<size_t>(sickness)];
}

std::string SicknessReason(const Vitals& vitals) {
  switch (vitals.sickness) {
    case Sickness::kNone:
      return "";
    case Sickness::kStuck:
      return "committed entries are not applied";
    case Sickness::kStalled:
      return "a log sync takes longer than fsync-stall";
    case Sickness::kCutOff:
      return "its entries did not reach the followers";
    case Sickness::kSlow:
      break;
  }
  const Delay& delay = vitals.delay;
  if (delay.cause == Delay::kCpu) return fmt::format("the process waits {} ms for a CPU", delay.ms);
  return fmt::format("a {} takes {} ms", delay.cause == Delay::kSync ? "log sync" : "table read",
                     delay.ms);
}

}  // namespace kdb::raft
