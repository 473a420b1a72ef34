// A round gathers locks and records, and starts again when it cannot get them.
#include "pkg/rounds/round.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "pkg/base/mutant.h"
#include "pkg/rounds/round_errors.h"
#include "pkg/routing/op_keys.h"
#include "pkg/shard/database.h"

namespace kdb::rounds {
namespace {

using std::chrono::milliseconds;

// A loan lasts two log entries, so the first retries come soon.
constexpr milliseconds kWaits[] = {milliseconds(1), milliseconds(1), milliseconds(2),
                                   milliseconds(2), milliseconds(5), milliseconds(5),
                                   milliseconds(5), milliseconds(10)};
// A round that waits keeps the locks of lower groups from their clients.
constexpr auto kLongestWait = milliseconds(300);
constexpr auto kPauseAfterMove = milliseconds(5);
constexpr auto kPauseAfterError = milliseconds(20);
// The oldest op would get its slots again at once. In this pause, those that waited are served.
constexpr auto kPauseAfterLongLoan = milliseconds(50);
constexpr auto kLongestPatience = std::chrono::seconds(8);
constexpr size_t kSmallParcelBytes = 256 << 10;
constexpr size_t kMaxWantBytes = 128 << 10;  // in one op

// MSET, DEL and UNLINK never read the values that they replace.
wire::WantKind WantOfNamedKeys(const routing::ShardOp& op) {
  return op.splits() && op.writes() ? wire::WantKind::kName : wire::WantKind::kKey;
}

}  // namespace

wire::Claimant ClaimantAt(routing::Router& router, uint64_t gid, uint64_t id,
                          Clock::Duration until_deadline) {
  const int64_t left_ms = std::chrono::duration_cast<milliseconds>(until_deadline).count();
  return {id, std::max<int64_t>(1, router.ViewOf(gid).log_time_ms + left_ms)};
}

uint64_t FindAbandoned(const routing::Router& router, std::span<const uint64_t> groups) {
  const auto found =
      std::ranges::find_if(groups, [&router](uint64_t gid) { return router.IsAbandoned(gid); });
  return found == groups.end() ? 0 : *found;
}

Round::Round(const Parts& parts, std::list<Member> members, Plan plan, Listener listener)
    : parts_(parts),
      members_(std::move(members)),
      plan_(std::move(plan)),
      listener_(std::move(listener)) {}

bool Round::IsOverdue(Clock::Duration now) const { return now - began_ >= kLongestWait; }

void Round::ForEachMember(absl::FunctionRef<void(const Member&)> visit) const {
  for (const Member& member : members_) visit(member);
  for (const Member& member : left_out_) visit(member);
}

wire::Claimant Round::ClaimantAt(uint64_t gid) const {
  const Clock::Duration left = members_.front().op->deadline() - parts_.clock.Monotonic();
  return rounds::ClaimantAt(parts_.router, gid, claimant_, left);
}

void Round::Start(Random& random, uint64_t claimant_base) {
  began_ = parts_.clock.Monotonic();
  claimant_ = claimant_base + members_.front().op->number;
  SlotSet slots;
  for (const Member& member : members_) {
    patience_ = std::max(patience_, member.patience);
    slots |= member.slots;
    const wire::WantKind kind = WantOfNamedKeys(*member.op);
    routing::ForEachKey(*member.op, [this, kind](std::string_view key, uint8_t database) {
      AddWant({shard::SlotOf(key, database), database, kind, key});
    });
    for (const OwnedWant& want : member.missed) AddWant(want.view());
  }
  if (locks_keys()) AddKeys();
  for (shard::Slot slot = 0; slot < shard::kSlots && !locks_keys(); ++slot) {
    if (slots[slot]) AddSlot(slot);
  }
  const int64_t patience_ms = std::chrono::duration_cast<milliseconds>(patience_).count();
  id_ = {home(), parts_.router.ViewOf(home()).log_time_ms + patience_ms, random.Next(),
         random.Next()};
  parts_.messenger.Later(patience_, While(Phase::kGathering, std::mem_fn(&Round::RestartLate)));
  Gather();
}

void Round::AddSlot(shard::Slot slot) {
  const uint64_t owner = parts_.router.OwnerOf(slot);
  (owner == home() ? home_slots_ : lenders_[owner].slots).set(slot);
}

void Round::AddWant(const wire::Want& want) {
  if (!locks_keys()) AddSlot(want.slot);
  const uint64_t owner = parts_.router.OwnerOf(want.slot);
  if (owner == home()) return;
  Lender& lender = lenders_[owner];
  const bool repeated =
      wire::IsPrefix(want.kind) &&
      !lender.prefixes.emplace(want.slot, want.database, want.kind, std::string(want.key)).second;
  if (!repeated) lender.wants.emplace_back(want);
}

// Rounds that wait borrow in the order of the groups' ids, so none waits in a circle. The others
// ask all groups at once. No round waits after a miss.
void Round::Gather() {
  if (parts_.clock.Monotonic() - began_ >= patience_) return RestartLate();
  for (auto& [gid, lender] : lenders_) {
    if (!lender.lacks_locks() && lender.wants.empty()) continue;
    Ask(gid, lender);
    if (!missed_ && locking() != Locking::kKeysAtOnce) return;
  }
  if (pending_ == 0) SendRun();
}

void Round::Ask(uint64_t gid, Lender& lender) {
  const SlotSet slots = lender.slots & ~lender.lent;
  const bool lends = lender.lacks_locks();
  wire::LoanOp op{.kind = lends ? wire::LoanKind::kLend : wire::LoanKind::kFetch, .id = id_};
  if (lends) {
    op.claimant = ClaimantAt(gid);
    if (missed_) op.claimant.id = 0;
    op.home_level = parts_.router.ViewOf(home()).level;
    if (locks_keys()) op.keys = RequestFor(lender.keys);
    for (shard::Slot slot = 0; slot < shard::kSlots && !locks_keys(); ++slot) {
      if (slots[slot]) op.slots.push_back(slot);
    }
    lender.asked = true;
  }
  if (!lends && !lender.next.empty()) op.from = lender.next;
  bool has_prefix = false;
  for (size_t bytes = 0; op.wants.size() < lender.wants.size() && bytes < kMaxWantBytes;) {
    const wire::Want want = lender.wants[op.wants.size()].view();
    if (wire::IsPrefix(want.kind)) {
      // An answer has one count of keys, so names and guesses go in separate fetches.
      const bool is_guess = want.kind == wire::WantKind::kKeys;
      if (lends || (has_prefix && is_guess != lender.guessing)) break;
      has_prefix = true;
      lender.guessing = is_guess;
    }
    op.wants.push_back(want);
    bytes += op.wants.back().key.size() + sizeof(wire::Want);
  }
  ++pending_;
  auto done = [gid, lends](Round& round, const auto& answer) {
    round.OnParcel(gid, lends, answer);
  };
  parts_.messenger.Send(gid, op,
                        While<const absl::StatusOr<wire::LoanAnswer>&>(Phase::kGathering, done));
}

void Round::OnParcel(uint64_t gid, bool lends, const absl::StatusOr<wire::LoanAnswer>& answer) {
  --pending_;
  if (!answer.ok()) return OnError(answer.status());
  Lender& lender = lenders_[gid];
  lender.asked = false;
  if (answer->code != wire::LoanCode::kDone) {
    return OnRefused(answer->code, answer->moved, {answer->busy, answer->refused});
  }
  waits_ = 0;
  const bool is_lender = !lends || NoteLoan(gid, *answer);
  if (members_.empty()) return Restart();
  if (!is_lender) return pending_ == 0 ? Gather() : void();
  const size_t served = std::min<size_t>(answer->served, lender.wants.size());
  lender.wants.erase(lender.wants.begin(), lender.wants.begin() + static_cast<ptrdiff_t>(served));
  parcel_bytes_ += parcels_.emplace_back(answer->body).size();
  if ((!lends && !NoteProgress(lender, *answer)) || parcel_bytes_ > wire::kMaxRunBytes) {
    return DropGuessesOrFail(answer->progress ? kTooManyNamesReply : kTooLargeReply);
  }
  if (!HasRoomFor(answer->body.size())) return Restart(kPauseAfterLongLoan);
  if (pending_ == 0) Gather();
}

bool Round::NoteLoan(uint64_t gid, const wire::LoanAnswer& answer) {
  Lender& lender = lenders_[gid];
  const shard::KeySet refused = lender.keys.Where(
      [&answer](shard::KeyId key) { return std::ranges::binary_search(answer.refused, key); });
  lender.lent = lender.slots;
  lender.locked = std::exchange(lender.keys, {}).Without(refused);
  parts_.stuck.Remove(lender.lent);
  parts_.stuck.Remove(lender.locked);
  if (!refused.empty()) LeaveOut(refused);
  if (lender.has_loan()) return true;
  lenders_.erase(gid);
  return false;
}

// Large rounds share the proxy's room for replies, so they take turns when it is short.
bool Round::HasRoomFor(size_t bytes) {
  constexpr size_t kCopies = 3;  // here, in the run's op, and in its batch
  routing::ReplyRoom* room = parts_.router.options().reply_room;
  if (room == nullptr || parcel_bytes_ <= kSmallParcelBytes) return true;
  // Any member's client may have overdrawn the room with a reply that waits for this round.
  return std::ranges::any_of(members_, [&](const Member& member) {
    return room->Extend(room_, kCopies * bytes, {member.op->client.get(), member.op->number},
                        /*others_first=*/false);
  });
}

void Round::OnRefused(wire::LoanCode code, std::span<const wire::MovedSlot> moved,
                      const Refused& refused) {
  switch (code) {
    case wire::LoanCode::kBusy:
      if (KDB_MUTANT(lock_counts_as_skew)) return FailOrHalve(kSkewReply);
      return Wait(refused);
    case wire::LoanCode::kMoved:
      for (const auto& [slot, gid, epoch] : moved) parts_.router.NoteMoved(slot, {gid, epoch});
      parts_.router.WantCatalog();
      return Restart(kPauseAfterMove);
    case wire::LoanCode::kGone:
      return RestartLate();
    case wire::LoanCode::kLevel:
      return RestartAfterDisagreement();
    case wire::LoanCode::kTooLarge:
      return FailOrHalve(kTooLargeReply, routing::ReplyKind::kTooLarge);
    case wire::LoanCode::kSkew:
      return FailOrHalve(kSkewReply);
    case wire::LoanCode::kMalformed:
    case wire::LoanCode::kNeeds:
    case wire::LoanCode::kDone:
      break;
  }
  FailOrHalve(kDamagedReply);
}

void Round::OnError(const absl::Status& error) {
  if (absl::IsResourceExhausted(error)) {
    return FailOrHalve(std::string(error.message()), routing::ReplyKind::kDiskFull);
  }
  if (absl::IsFailedPrecondition(error)) return FailOrHalve(std::string(error.message()));
  Restart(kPauseAfterError);
}

void Round::Wait(const Refused& refused) {
  parts_.metrics.waits.Increment();
  for (const Member& member : members_) {
    member.op->setback = routing::Setback::kNone;
    member.op->timeout_reason = routing::Awaited::kRoundSlots;
  }
  if (missed_) {
    for (Member& member : members_) member.restarts += member.strays ? 1 : 0;
    return Restart();
  }
  const Clock::Duration now = parts_.clock.Monotonic();
  if (IsOverdue(now) || parts_.stuck.HasAny(refused, now)) {
    parts_.stuck.Add(refused, now);
    return Restart();
  }
  const milliseconds pause = kWaits[std::min<size_t>(waits_++, std::size(kWaits) - 1)];
  parts_.messenger.Later(pause, While(Phase::kGathering, std::mem_fn(&Round::Gather)));
}

// The returns need no answers: a lender's leader settles a loan that stays.
void Round::Restart(Clock::Duration pause) {
  const wire::LoanOp abort{.kind = wire::LoanKind::kReturn, .id = id_};
  for (const auto& [gid, lender] : lenders_) {
    if (lender.asked || lender.has_loan()) parts_.messenger.Send(gid, abort, nullptr);
  }
  if (missed_) parts_.messenger.Send(home(), abort, nullptr);
  members_.merge(left_out_, IsOlder);
  for (Member& member : members_) member.not_before = parts_.clock.Monotonic() + pause;
  parts_.metrics.restarted.Increment();
  phase_ = Phase::kEnded;
  listener_.released(std::exchange(members_, {}));
  End();
}

// With right clocks, a key has only expired between its lend and the run. So the first retry needs
// no pause.
void Round::RestartAfterDisagreement() {
  bool is_first = expires_in_order_;
  for (Member& member : members_) {
    if (expires_in_order_ && ++member.disagreements > 1) is_first = false;
  }
  Restart(is_first ? milliseconds(0) : kPauseAfterError);
}

void Round::RestartLate() {
  for (Member& member : members_) {
    member.patience = std::min<Clock::Duration>(2 * member.patience, kLongestPatience);
  }
  Restart(missed_ ? kPauseAfterLongLoan : milliseconds(0));
}

void Round::FailOrHalve(std::string_view reply, routing::ReplyKind kind) {
  members_.merge(left_out_, IsOlder);  // their records may be the cause
  for (Member& member : members_) {
    member.max_company = members_.size() / 2;
    member.missed.clear();
  }
  if (members_.size() == 1) Fail(members_.front(), reply, kind);
  Restart();
}

void Round::Fail(const Member& member, std::string_view reply, routing::ReplyKind kind) {
  routing::ShardOp* op = member.op;
  members_.remove_if([op](const Member& other) { return other.op == op; });
  parts_.router.FailRound(*op, {std::string(reply), kind});
}

void Round::End() {
  phase_ = Phase::kEnded;
  listener_.ended(this);
}

}  // namespace kdb::rounds
