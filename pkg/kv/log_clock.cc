#include "pkg/kv/log_clock.h"

#include <algorithm>
#include <cstdlib>
#include <functional>
#include <vector>

#include "pkg/base/mutant.h"

namespace kdb::kv {
namespace {

// A clock that was not heard of for so long is not counted. Answers come many times a second.
constexpr Clock::Duration kSampleLife = std::chrono::seconds(10);
// Behind by more than this: step. Within it: slew.
constexpr int64_t kStepUs = 1'000'000;
// Log time runs at most 1 per mille faster or slower than the monotonic clock while it is slewed.
constexpr int64_t kSlewDivisor = exec::LogCalendar::kSlewDivisor;
// By how much log time may be ahead without a calendar, and off the one there is.
constexpr int64_t kAheadMs = 1000;
constexpr int64_t kOffCalendarMs = 250;
// The bases move on in steps of at least this, so that the slew of one step is not rounded to
// nothing.
constexpr int64_t kRebaseUs = 1000;

int64_t Us(Clock::Duration d) {
  return std::chrono::duration_cast<std::chrono::microseconds>(d).count();
}

}  // namespace

void LogClock::Start(int64_t applied_ms, size_t voters, const Succession& succession) {
  voters_ = voters;
  voter_ids_.clear();
  samples_.clear();
  base_us_ = applied_ms * 1000;
  base_mono_us_ = MonotonicUs();
  last_ms_ = applied_ms;
  last_entry_ = {succession.last_term, succession.last_index};
  own_anchor_ = SampleOf(succession.anchor);
  credited_ = false;
  trusted_ = false;
  calendar_ = {};
}

void LogClock::NotBefore(int64_t applied_ms) {
  if (applied_ms <= last_ms_) return;
  const int64_t mono_us = MonotonicUs();
  if (applied_ms * 1000 <= base_us_ + mono_us - base_mono_us_) return;
  base_us_ = applied_ms * 1000;
  base_mono_us_ = mono_us;
}

void LogClock::SetVoters(const std::vector<uint64_t>& voters) {
  voters_ = voters.size();
  voter_ids_ = {voters.begin(), voters.end()};
}

void LogClock::OnPeerClock(uint64_t peer, int64_t wall_ms, const raft::LogTimeReading& anchor) {
  if (wall_ms <= 0 || wall_ms > kMaxTimeMs) return;
  samples_[peer] = {wall_ms * 1000 - MonotonicUs(), SampleOf(anchor), clock_.Monotonic()};
}

LogClock::AnchorSample LogClock::SampleOf(const raft::LogTimeReading& anchor) const {
  if (anchor.ms <= 0 || anchor.ms > kMaxTimeMs || KDB_MUTANT(credit_ignores_anchors)) return {};
  // An older anchor misses later corrections of log time, so it could shorten newer TTLs.
  const bool covers_log =
      std::pair(anchor.term, anchor.index) >= last_entry_ || KDB_MUTANT(old_anchor_is_proven);
  return {.offset_us = anchor.ms * 1000 - MonotonicUs(), .proven = anchor.term != 0 && covers_log};
}

bool LogClock::Synced() const {
  int64_t low, high;
  return MajorityOffsets(&low, &high);
}

int64_t LogClock::Now() {
  const int64_t mono_us = MonotonicUs();
  if (mono_us - base_mono_us_ >= kRebaseUs || !credited_) Rebase(mono_us);
  last_ms_ = std::max(last_ms_, (base_us_ + mono_us - base_mono_us_) / 1000);
  return last_ms_;
}

void LogClock::Rebase(int64_t mono_us) {
  const int64_t elapsed_us = mono_us - std::exchange(base_mono_us_, mono_us);
  base_us_ += elapsed_us;
  int64_t low, high;
  if (!MajorityOffsets(&low, &high)) return;
  if (!std::exchange(credited_, true)) Credit(high);
  Correct(elapsed_us, low, high);
  trusted_ = trusted_ || mono_us + high - base_us_ <= kStepUs;
  CheckCalendar(high);
}

void LogClock::Credit(int64_t high_us) {
  std::vector<int64_t> proven;
  std::vector<int64_t> all;
  ForEachSample([&](const Sample& sample) {
    all.push_back(sample.anchor.offset_us.value_or(sample.offset_us));
    if (sample.anchor.proven) proven.push_back(all.back());
  });
  std::sort(all.begin(), all.end(), std::greater<>());
  trusted_ = !proven.empty();
  // A sample may have aged out since the caller counted a majority.
  const size_t votes = KDB_MUTANT(one_estimate_makes_credit) ? 1 : std::min(Majority(), all.size());
  int64_t offset_us = trusted_ ? *std::max_element(proven.begin(), proven.end()) : all[votes - 1];
  // A clock that was wrong only during the gap has measured the gap wrongly.
  offset_us = std::min(offset_us, KDB_MUTANT(credit_passes_clocks) ? INT64_MAX : high_us);
  base_us_ = std::max(base_us_, base_mono_us_ + offset_us);
}

void LogClock::Correct(int64_t elapsed_us, int64_t low_us, int64_t high_us) {
  const int64_t slew_us = elapsed_us / kSlewDivisor;
  const int64_t behind_us = base_mono_us_ + low_us - base_us_;
  const int64_t ahead_us = base_us_ - (base_mono_us_ + high_us);
  // `high` may be the median. A lag behind it would be stepped when a missing member returns.
  const int64_t lag_us = -ahead_us <= kStepUs && !KDB_MUTANT(lag_grows) ? -ahead_us : behind_us;
  if (behind_us > (KDB_MUTANT(small_lag_is_stepped) ? 0 : kStepUs)) {
    base_us_ += behind_us;
  } else if (ahead_us > 0) {
    base_us_ -= std::min(ahead_us, slew_us);
  } else if (lag_us > 0) {
    base_us_ += std::min(lag_us, slew_us);
  }
}

exec::LogCalendar LogClock::Calendar() {
  Now();
  return calendar_;
}

void LogClock::CheckCalendar(int64_t high_us) {
  const int64_t wall_ms = (base_mono_us_ + high_us) / 1000;
  const int64_t ahead_ms = base_us_ / 1000 - wall_ms;
  const int64_t planned_ms = calendar_.LogOf(wall_ms) - wall_ms;
  if (planned_ms == 0) calendar_ = {};
  const int64_t tolerance_ms = calendar_.right() ? kAheadMs : kOffCalendarMs;
  if (std::abs(ahead_ms - planned_ms) <= tolerance_ms) return;
  calendar_ = ahead_ms > 0 ? exec::LogCalendar(wall_ms, ahead_ms) : exec::LogCalendar();
}

int64_t LogClock::AheadMs() const {
  int64_t low, high;
  if (!MajorityOffsets(&low, &high)) return 0;
  return std::max<int64_t>(0, (base_us_ - base_mono_us_ - high) / 1000);
}

int64_t LogClock::SkewMs() const {
  std::vector<int64_t> offsets = Offsets();
  int64_t median = offsets[(offsets.size() - 1) / 2];
  int64_t skew = std::max(median - offsets.front(), offsets.back() - median);
  return skew / 1000;
}

int64_t LogClock::MonotonicUs() const { return Us(clock_.Monotonic()); }

size_t LogClock::Majority() const {
  return voters_ / 2 + (KDB_MUTANT(fast_clock_moves_log_time) ? 0 : 1);
}

void LogClock::ForEachSample(absl::FunctionRef<void(const Sample&)> visit) const {
  const Clock::Duration now = clock_.Monotonic();
  const int64_t wall_ms = std::clamp<int64_t>(clock_.WallMillis(), 0, kMaxTimeMs);
  visit(Sample{wall_ms * 1000 - MonotonicUs(), own_anchor_, now});
  for (const auto& [peer, sample] : samples_) {
    if (!voter_ids_.empty() && !voter_ids_.contains(peer)) continue;  // a learner
    if (now - sample.taken <= kSampleLife) visit(sample);
  }
}

std::vector<int64_t> LogClock::Offsets() const {
  std::vector<int64_t> offsets;
  offsets.reserve(samples_.size() + 1);
  ForEachSample([&](const Sample& sample) { offsets.push_back(sample.offset_us); });
  std::sort(offsets.begin(), offsets.end());
  return offsets;
}

bool LogClock::MajorityOffsets(int64_t* low_us, int64_t* high_us) const {
  std::vector<int64_t> offsets = Offsets();
  const size_t majority = Majority();
  if (offsets.size() < majority) return false;
  *low_us = offsets[offsets.size() - majority];
  *high_us = offsets[majority - 1];
  return true;
}

}  // namespace kdb::kv
