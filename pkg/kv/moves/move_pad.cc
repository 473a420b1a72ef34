#include "pkg/kv/moves/move_pad.h"

#include <algorithm>

#include "pkg/base/mutant.h"
#include "pkg/exec/keyspace/expiry_pad.h"
#include "pkg/exec/log_calendar.h"

namespace kdb::kv {
namespace {

// A calendar changes a pad by up to a thousandth, and each conversion rounds.
int64_t RoundingOfPad(int64_t pad_ms) { return 1 + std::max(pad_ms, -pad_ms) / 500; }

}  // namespace

// Held keys lie as little as a millisecond after the hold's start, so they must not move earlier.
void MovePad::AddToBegin(wire::Import& begin) {
  wire::SourceClock& clock = begin.clock.value();
  begun_ms_ = begin.log_time_ms;
  held_since_ms_ = clock.held_since_ms;
  if (held_since_ms_ != 0) pad_ms_ = std::max<int64_t>(pad_ms_, 0);
  clock.pad_ms = KDB_MUTANT(move_pads_nothing) ? 0 : pad_ms_;
}

bool MovePad::AddToSeal(const exec::ExpiryHold& hold, wire::Import& seal) {
  const int64_t sealed_ms = seal.log_time_ms;
  took_ms_ = sealed_ms - begun_ms_;
  unproven_seals_ = 0;
  due_ms_ = sealed_ms + pad_ms_ + RoundingOfPad(pad_ms_);
  // In a long attempt, a key without a pad can expire at the source. The factor of 2 allows for
  // calendars.
  const bool is_long = took_ms_ > -pad_ms_ * exec::ExpiryPad::kDistantPads / 2;
  lag_to_await_ms_ = is_long ? std::max<int64_t>(0, sealed_ms - due_ms_) : 0;
  due_ms_ += lag_to_await_ms_;
  // A hold keeps no key before its start, which a wrong clock can put into the future.
  const bool holds = hold.Holds(sealed_ms) && hold.start_ms <= std::max(sealed_ms, due_ms_);
  if ((holds ? hold.start_ms : 0) != held_since_ms_) return false;
  if (holds) due_ms_ = held_since_ms_;
  seal.log_time_ms = seal.expired_until_ms = due_ms_;
  return true;
}

std::optional<std::chrono::milliseconds> MovePad::PauseAfterSeal(int64_t sent_ms,
                                                                 int64_t target_ms) {
  if (target_ms - sent_ms >= pad_ms_ && !KDB_MUTANT(move_ignores_grown_lead)) {
    ++unproven_seals_;
    return std::chrono::milliseconds(0);
  }
  if (target_ms > due_ms_ || KDB_MUTANT(move_lifts_target)) return std::nullopt;
  return std::chrono::milliseconds(due_ms_ - target_ms + 1);
}

// Both groups may slew their log times, in opposite directions.
std::chrono::milliseconds MovePad::NextMargin() const {
  if (!outgrown()) return margin_;
  return std::max(2 * margin_,
                  std::chrono::milliseconds(2 * took_ms_ / exec::LogCalendar::kSlewDivisor));
}

}  // namespace kdb::kv
