#include "pkg/blocking/rivals.h"

#include <algorithm>
#include <utility>

namespace kdb::blocking {
namespace {

bool IsOlder(const Claim& one, const Claim& other) { return one.since + kSameAge < other.since; }

}  // namespace

void Rivals::OnReport(const Reporter& from, Report report, Clock::Duration now) {
  auto rival =
      std::ranges::find(rivals_, from.proxy, [](const Rival& known) { return known.from.proxy; });
  if (rival == rivals_.end()) {
    rival = rivals_.insert(rival, Rival{from});
    owes_answer_ = true;
  } else if (from.sequence <= rival->from.sequence) {
    return;  // signals may be repeated or reordered
  }
  owes_answer_ |= report.reason != Report::Reason::kChange;
  if (report.empty_tries != rival->report.empty_tries) StartOver();
  *rival = {from, std::move(report), now, rival->reserved};
}

// A wait may have begun while the key was still empty. Further elements do not extend it.
void Rivals::OnElement() {
  if (!std::exchange(has_element_, true)) yields_since_ = kNever;
}

void Rivals::OnEmpty(bool passed, Clock::Duration now) {
  ++empty_tries_;
  StartOver();
  if (!std::exchange(introduced_, true)) reason_ = std::max(reason_, Report::Reason::kFirst);
  if (!passed || now < next_passed_at_) return;
  reason_ = Report::Reason::kPassed;
  next_passed_at_ = now + kPassedEvery;
}

// A proxy that has neither taken the element nor reported may be dead. A live one loses its claims
// only until its next report.
void Rivals::OnServed(Clock::Duration now) {
  if (now < YieldEnd()) return;
  for (Rival& rival : rivals_) {
    if (rival.heard_at <= yields_since_) rival.report.claims.clear();
  }
}

void Rivals::StartOver() {
  yields_since_ = kNever;
  has_element_ = false;
  for (Rival& rival : rivals_) rival.reserved = 0;
}

Clock::Duration Rivals::YieldEnd() const {
  const Clock::Duration latest = idle_since_ == kNever ? kNever : idle_since_ + kLongestYield;
  if (yields_since_ == kNever) return latest;
  Clock::Duration head_start{};
  for (const Rival& rival : rivals_) head_start = std::max(head_start, rival.from.head_start);
  return std::min(latest, yields_since_ + kYieldFor + head_start);
}

bool Rivals::Precede(const Claim& claim, Clock::Duration now) const {
  auto is_older = [&](const Rival& rival) {
    return !rival.report.claims.empty() && IsOlder(rival.report.claims.front(), claim);
  };
  return std::ranges::any_of(rivals_, is_older) && now < YieldEnd();
}

Clock::Duration Rivals::Yield(Clock::Duration now) {
  yields_since_ = std::min(yields_since_, now);
  idle_since_ = std::min(idle_since_, now);
  return YieldEnd();
}

size_t Rivals::Reserve(const Claim& claim, size_t elements) {
  size_t reserved = 0;
  for (Rival& rival : rivals_) {
    for (const Claim& theirs : rival.report.claims) {
      if (reserved == elements || !IsOlder(theirs, claim)) break;
      if (theirs.ticket <= rival.reserved) continue;
      rival.reserved = theirs.ticket;
      ++reserved;
    }
  }
  return reserved;
}

bool Rivals::has_reservations() const {
  return std::ranges::any_of(rivals_, [](const Rival& rival) {
    return !rival.report.claims.empty() && rival.report.claims.front().ticket <= rival.reserved;
  });
}

std::optional<Report> Rivals::TakeReport(std::vector<Claim> claims, Clock::Duration now) {
  auto is_gone = [now](const Rival& rival) {
    return rival.report.claims.empty() && rival.heard_at + kIdleRivalMemory <= now;
  };
  // The forgotten proxy gets no updates, and may forget this proxy too.
  if (std::erase_if(rivals_, is_gone) > 0) introduced_ = false;
  const Report::Reason reason = std::exchange(reason_, Report::Reason::kChange);
  const bool answers = std::exchange(owes_answer_, false) && !claims.empty();
  const bool changed =
      empty_tries_ != sent_.empty_tries ||
      !std::ranges::equal(claims, sent_.claims, {}, &Claim::ticket, &Claim::ticket);
  if (reason == Report::Reason::kChange && !answers && (!changed || rivals_.empty())) return {};
  sent_ = {reason, empty_tries_, std::move(claims)};
  return sent_;
}

Clock::Duration Rivals::remembered_until() const {
  Clock::Duration until = Clock::Duration::min();
  for (const Rival& rival : rivals_) {
    const auto memory = rival.report.claims.empty() ? kIdleRivalMemory : kClaimMemory;
    until = std::max(until, rival.heard_at + memory);
  }
  return until;
}

}  // namespace kdb::blocking
