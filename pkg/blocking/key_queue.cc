#include "pkg/blocking/key_queue.h"

#include <algorithm>
#include <utility>

namespace kdb::blocking {
namespace {

using Doing = Contender::Doing;

bool Stays(const KeyQueue::Entry& entry) {
  return entry.client->ending == Contender::Ending::kNotYet;
}

// Whether it has no pop under way, so that one may follow a push.
bool IsFree(const KeyQueue::Entry& entry) {
  return Stays(entry) && (entry.asleep || entry.client->doing == Doing::kProbing);
}

// Whether it is blocked, and its try under way may find nothing. Younger clients wait for that.
bool IsInDoubt(const KeyQueue::Entry& entry, Clock::Duration now) {
  const Contender& client = *entry.client;
  return Stays(entry) && !entry.asleep && client.found_empty && client.doing != Doing::kPromised &&
         now < client.holds_until;
}

}  // namespace

KeyQueue::Seat KeyQueue::Join(Contender& client) {
  ++sleepers_;
  return entries_.insert(entries_.end(), {&client, signals_});
}

void KeyQueue::Leave(Seat seat) {
  if (seat->asleep) --sleepers_;
  entries_.erase(seat);
  if (entries_.empty()) unclaimed_ = 0;
}

bool KeyQueue::Detains(Seat seat, Clock::Duration now) {
  // A proxy that never finds the key empty gets no signals for it.
  if (forecast_.busy() && rivals_.Precede(seat->client->claim, now)) ready_ = true;
  if (!ready_ || !WouldPass(seat, now)) return false;
  has_untried_ = true;
  return true;
}

bool KeyQueue::YieldsToRivals(Seat seat, Clock::Duration now) const {
  return ready_ && !seat->client->gave_way && rivals_.Precede(seat->client->claim, now);
}

bool KeyQueue::WouldPass(Seat seat, Clock::Duration now) const {
  const Contender& client = *seat->client;
  if (client.gave_way) return false;
  if (rivals_.Precede(client.claim, now)) return true;
  size_t visited = 0;
  for (const Entry& older : entries_) {
    if (older.client == &client) return false;
    if (older.asleep) return true;
    const bool same_batch = client.batch != 0 && older.client->batch == client.batch;
    if (!same_batch && IsInDoubt(older, now)) return true;
    if (++visited == kLargestBatch) break;
  }
  return sleepers_ > (seat->asleep ? 1 : 0);  // any other sleeper may be older
}

// --- Elements.

void KeyQueue::OnSignal(Clock::Duration now) {
  rivals_.OnElement();
  if (forecast_.NoteSignal()) {
    owed_ = true;
    Wake();
  } else {
    recheck_at_ = std::min(recheck_at_, now + kRecheckAfter);
  }
}

void KeyQueue::Wake() {
  ++signals_;
  ready_ = true;
}

// The push's signal serves the clients that this leaves out.
KeyQueue::Clients KeyQueue::OnPush(size_t elements, bool conditional, Clock::Duration now,
                                   ClientTest can_follow) {
  Clients followers;
  if (!conditional) rivals_.OnElement();
  const bool signals = kind_ == Kind::kEntries || !rivals_.has_reservations();
  size_t visited = 0;
  for (const Entry& entry : entries_) {
    if (++visited > kLargestBatch) return followers;
    Contender& client = *entry.client;
    if (!IsFree(entry)) {
      if (!IsInDoubt(entry, now)) continue;
      if (!conditional) Defer(elements);
      return followers;
    }
    if (rivals_.Precede(client.claim, now)) {
      if (conditional) return followers;
      Wake();  // the client tries when the rivals have been served, or have failed
      elements -= rivals_.Reserve(client.claim, elements);
      if (elements == 0) break;
      if (client.count > 1) return followers;  // its pop would take the reserved elements too
    }
    if (!can_follow(client)) return followers;
    followers.push_back(&client);
    elements -= std::min<uint64_t>(elements, client.count);
    if (elements == 0) break;
  }
  if (elements == 0 && signals) forecast_.NoteFollowedPush();
  return followers;
}

// This counts as the push's signal. The end of the try in doubt starts the batch.
void KeyQueue::Defer(size_t elements) {
  if (unclaimed_ == 0 || kind_ == Kind::kEntries) forecast_.NoteFollowedPush();
  unclaimed_ = std::min(unclaimed_ + elements, kLargestBatch);
  Wake();
}

void KeyQueue::OnReport(const Reporter& from, Report report, Clock::Duration now) {
  rivals_.OnReport(from, std::move(report), now);
}

// --- Tries.

void KeyQueue::OnTryBegan(Seat seat) {
  rivals_.OnTryBegan();
  seat->signals = signals_;
  if (std::exchange(seat->asleep, false)) --sleepers_;
}

bool KeyQueue::ExpectsNothing(Seat seat, Clock::Duration now) const {
  if (forecast_.busy() || forecast_.costly()) return false;
  return !(forecast_.announced() || unclaimed_ > 0) || WouldPass(seat, now);
}

void KeyQueue::OnProbeAnswered(bool found_empty, bool costly) {
  forecast_.NoteProbeCost(costly);
  if (found_empty) batch_ = 1;
}

bool KeyQueue::OnProbeFoundElements(Seat seat, Clock::Duration now) {
  forecast_.NoteProbeFoundElements();
  return WouldPass(seat, now);
}

// Frequent pushes replace every probe. A backlog would stay unnoticed if these did not count.
void KeyQueue::OnLateProbeFoundElements() {
  if (ready_) forecast_.NoteProbeFoundElements();
}

bool KeyQueue::OnPopSent(uint64_t count) {
  forecast_.NotePopSent();
  const size_t taken = std::min<uint64_t>(unclaimed_, count);
  unclaimed_ -= taken;
  return taken > 0;
}

void KeyQueue::OnServed(Clock::Duration now) {
  owed_ = false;
  rivals_.OnServed(now);
}

// A key that was signalled during the try may have got its elements after the try looked.
void KeyQueue::OnKeyEmpty(Seat seat) {
  if (seat->signals == signals_) ready_ = false;
}

bool KeyQueue::OnEmpty(Seat seat, Clock::Duration now) {
  Sleep(seat);
  if (kind_ == Kind::kReaders) return seat->signals != signals_;
  OnKeyEmpty(seat);
  forecast_.NoteEmpty();
  rivals_.OnEmpty(/*passed=*/std::exchange(owed_, false), now);
  return false;
}

void KeyQueue::OnGaveWay(Seat seat, bool for_this_key) {
  Sleep(seat);
  if (!for_this_key) return;
  has_untried_ = true;
  Wake();
}

void KeyQueue::Sleep(Seat seat) {
  seat->asleep = true;
  ++sleepers_;
}

void KeyQueue::OnTurnEnded(bool served) {
  --turns_;
  if (served) batch_ = std::min(batch_ + 1, kLargestBatch);
}

// --- Output.

KeyQueue::Plan KeyQueue::Decide(Clock::Duration now, ClientTest begins_stalled) {
  if (now >= recheck_at_) {
    recheck_at_ = kNever;
    has_untried_ = true;
    Wake();
  }
  Plan plan{.decide_at = recheck_at_};
  if (!ready_) {
    batch_ = 1;
    unclaimed_ = 0;
    for (Contender* client : Untried()) plan.tries.push_back({client, false});
    has_untried_ = false;
  } else if (kind_ == Kind::kReaders) {
    ready_ = false;
    for (const Entry& entry : entries_) {
      if (plan.tries.size() == sleepers_) break;
      if (entry.asleep) plan.tries.push_back({entry.client, false});
    }
  } else if (turns_ == 0) {
    TakeTurns(now, begins_stalled, plan);
  }
  return plan;
}

// While the key may have elements, the oldest clients try, in batches that double. After deferred
// pushes the batch only covers their elements: a further pop would be in doubt and defer more
// pushes, and under load that would never end.
void KeyQueue::TakeTurns(Clock::Duration now, ClientTest begins_stalled, Plan& plan) {
  size_t left = unclaimed_ > 0 ? unclaimed_ : batch_;
  for (const Entry& entry : entries_) {
    if (left == 0 || plan.tries.size() == sleepers_) return;
    Contender& client = *entry.client;
    if (IsInDoubt(entry, now)) {
      plan.decide_at = std::min(plan.decide_at, client.holds_until);
      return;
    }
    if (!entry.asleep) continue;
    if (rivals_.Precede(client.claim, now)) {
      plan.decide_at = std::min(plan.decide_at, rivals_.Yield(now));
      return;
    }
    const bool has_turn = !begins_stalled(client);
    plan.tries.push_back({&client, has_turn});
    if (!has_turn) continue;
    ++turns_;
    left -= unclaimed_ > 0 ? std::min<uint64_t>(left, client.count) : 1;
  }
}

bool KeyQueue::HasBlockedClient() const {
  return std::ranges::any_of(entries_,
                             [](const Entry& entry) { return entry.client->found_empty; });
}

KeyQueue::Clients KeyQueue::Untried() const {
  Clients untried;
  if (!has_untried_) return untried;
  for (const Entry& entry : entries_) {
    if (entry.asleep && !entry.client->found_empty) untried.push_back(entry.client);
  }
  return untried;
}

// A newcomer's first pop makes no claim, so a key with a backlog needs no reports.
std::optional<Report> KeyQueue::TakeReport(Clock::Duration now) {
  std::vector<Claim> claims;
  size_t visited = 0;
  for (const Entry& entry : entries_) {
    if (claims.size() == kMaxClaims || ++visited > kLargestBatch) break;
    const bool waits = IsFree(entry) && (entry.asleep || now < entry.client->holds_until);
    if (waits || IsInDoubt(entry, now)) claims.push_back(entry.client->claim);
  }
  return rivals_.TakeReport(std::move(claims), now);
}

}  // namespace kdb::blocking
