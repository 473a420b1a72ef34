#include "pkg/server/anchors/anchor.h"

#include <algorithm>

#include "pkg/base/coding.h"
#include "pkg/base/mutant.h"
#include "pkg/kv/log_clock.h"

namespace kdb::server {
namespace {

// The rates of two machines' clocks differ by at most 10 %, as for leases.
constexpr int64_t kRateErrorDivisor = 10;
// A reading sets an anchor back by at most 50 ms, plus the 0.2 % by which real clocks may drift.
constexpr int64_t kMostSetBackUs = 50'000;
constexpr int64_t kDriftDivisor = 500;

bool IsPossibleTime(int64_t ms) { return ms >= 0 && ms <= kv::LogClock::kMaxTimeMs; }

int64_t PossibleTime(int64_t ms) { return std::clamp<int64_t>(ms, 0, kv::LogClock::kMaxTimeMs); }

}  // namespace

void Anchor::Renew(const raft::LogTimeReading& reading, const MachineTime& now) {
  if (reading.term == 0 || reading.ms == 0 || !IsPossibleTime(reading.ms)) return;
  Anchor next;
  next.term_ = reading.term;
  next.index_ = reading.index;
  next.log_time_us_ = reading.ms * 1000;
  next.taken_ = {now.boot_id, now.since_boot_us, PossibleTime(now.wall_ms)};
  const std::optional<int64_t> passed_us = PassedUs(now);
  // A delayed message must not set the anchor far back.
  if (reading.term == term_ && passed_us && !KDB_MUTANT(late_message_sets_anchor_back)) {
    next.index_ = std::max(next.index_, index_);
    const int64_t set_back_us =
        std::min(*passed_us / kRateErrorDivisor, kMostSetBackUs + *passed_us / kDriftDivisor);
    next.log_time_us_ = std::max(next.log_time_us_, log_time_us_ + *passed_us - set_back_us);
  }
  *this = next;
}

raft::LogTimeReading Anchor::At(const MachineTime& now) const {
  if (term_ == 0) return {};
  if (const std::optional<int64_t> passed_us = PassedUs(now)) {
    return {.term = term_, .index = index_, .ms = (log_time_us_ + *passed_us) / 1000};
  }
  if (KDB_MUTANT(reboot_trusts_wall_clock)) return {};
  return {.ms = log_time_us_ / 1000 + std::max<int64_t>(0, now.wall_ms - taken_.wall_ms)};
}

std::optional<int64_t> Anchor::PassedUs(const MachineTime& now) const {
  if (now.boot_id != taken_.boot_id && !KDB_MUTANT(anchor_spans_reboot)) return std::nullopt;
  // A virtual machine that is restored from a snapshot keeps its boot id.
  if (now.since_boot_us < taken_.since_boot_us) return std::nullopt;
  return now.since_boot_us - taken_.since_boot_us;
}

std::string Anchor::Encode() const {
  std::string out;
  for (const uint64_t number : {term_, index_, taken_.boot_id}) AppendLittle(out, number);
  for (const int64_t time : {log_time_us_, taken_.since_boot_us, taken_.wall_ms}) {
    AppendLittle(out, time);
  }
  return out;
}

std::optional<Anchor> Anchor::Decode(std::string_view bytes) {
  ByteReader in(bytes);
  Anchor anchor;
  for (uint64_t* number : {&anchor.term_, &anchor.index_, &anchor.taken_.boot_id}) {
    *number = in.Little<uint64_t>();
  }
  for (int64_t* time :
       {&anchor.log_time_us_, &anchor.taken_.since_boot_us, &anchor.taken_.wall_ms}) {
    *time = in.Little<int64_t>();
  }
  const bool possible = IsPossibleTime(anchor.log_time_us_ / 1000) &&
                        IsPossibleTime(anchor.taken_.since_boot_us / 1000) &&
                        IsPossibleTime(anchor.taken_.wall_ms);
  return in.done() && possible ? std::optional(anchor) : std::nullopt;
}

}  // namespace kdb::server
