// A round sends its run, learns from misses, and brings a commit to the lenders.
#include <algorithm>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "pkg/base/apply_levels.h"
#include "pkg/base/mutant.h"
#include "pkg/rounds/round.h"
#include "pkg/rounds/round_errors.h"
#include "pkg/routing/scripts/op_scripts.h"
#include "pkg/routing/write_window.h"

namespace kdb::rounds {
namespace {

constexpr auto kReturnAgainAfter = std::chrono::milliseconds(20);
// For an op that has met a frozen slot that it does not name, or a key that is being copied.
constexpr auto kPauseAfterFrozen = std::chrono::milliseconds(10);
// With all slots, an op's time stands still. Keys that it makes from the time then stay the same.
constexpr uint32_t kRunsBeforeAllSlots = Round::kMaxRuns - 10;
// An op that takes more than this is not repeated for the misses of others.
constexpr int64_t kMostStepsInCompany = 1'000'000;

// Only an op that has missed pays for the run. False: the op needs a round of its own.
bool Charge(Member& member, int64_t steps, bool has_missed) {
  if (has_missed) member.steps = steps;
  if (steps - member.steps <= kMostStepsInCompany) return true;
  member.max_company = 1;
  return false;
}

// Returns the error of an op that has missed and may not run again, or nothing.
std::string_view LimitReached(const Member& member) {
  if (member.steps == wire::kOutOfSteps) return kTooManyStepsReply;
  return member.runs >= Round::kMaxRuns ? kTooManyRunsReply : std::string_view();
}

void AddAllSlots(Member& member, routing::Router& router) {
  for (shard::Slot slot = 0; slot < shard::kSlots; ++slot) {
    if (router.OwnerOf(slot) != 0) member.slots.set(slot);
  }
}

// Each op follows the one before it of the same client, so none passes a refused one.
void ChainByClient(const std::list<Member>& members) {
  absl::flat_hash_map<const routing::ClientState*, shard::Slot> last;
  for (const Member& member : members) {
    routing::ShardOp& op = *member.op;
    const auto [slot, is_first] = last.try_emplace(op.client.get(), op.slots.front());
    if (!is_first) op.follows.push_back(std::exchange(slot->second, op.slots.front()));
  }
}

}  // namespace

void Round::SendRun() {
  members_.remove_if([this](const Member& member) {
    const bool unwanted = member.op->unwanted();
    if (unwanted) parts_.router.LeaveRound(*member.op);
    return unwanted;
  });
  // An abandoned lender's records may be newer than those that its rescue keeps.
  if (members_.empty() || AbandonedGroup() != 0) return Restart();
  const Clock::Duration now = parts_.clock.Monotonic();
  const routing::GroupView view = parts_.router.ViewOf(home());
  for (const Member& member : members_) member.op->follows.clear();
  if (!locks_keys()) ChainByClient(members_);
  routing::OpEncoder encoder;
  for (const Member& member : members_) {
    member.op->NoteSent(now);
    encoder.Add(*member.op, view.log_time_ms, now, /*resume=*/false);
  }
  const std::string batch = encoder.Finish({});
  if (batch.size() + parcel_bytes_ > wire::kMaxRunBytes) return DropGuessesOrFail(kTooLargeReply);
  wire::Run run{
      .id = id_,
      .claimant = ClaimantAt(home()),
      .patience_ms = std::chrono::duration_cast<std::chrono::milliseconds>(patience_).count(),
      .parcels = {parcels_.begin(), parcels_.end()}};
  if (missed_) run.claimant.id = 0;
  run.proxy_level = kPatternLevel;
  run.expires_in_order = expires_in_order_ =
      std::ranges::all_of(members_, &Member::WaitsForExpiry) || KDB_MUTANT(round_waits_for_ever);
  if (locks_keys()) {
    run.keys = RequestFor(KeysOfHome());
    run.clients = NumberClients();
  }
  for (const Member& member : members_) run.steps.push_back(member.steps);
  for (shard::Slot slot = 0; slot < shard::kSlots; ++slot) {
    if (home_slots_[slot]) run.slots.push_back(slot);
  }
  phase_ = Phase::kRunning;
  for (const Member& member : members_) member.op->in_doubt = true;
  auto done = [](Round& round, const auto& answer) { round.OnRun(answer); };
  parts_.messenger.SendRun(run, batch,
                           While<const absl::StatusOr<wire::RunAnswer>&>(Phase::kRunning, done));
}

// Without a definite answer the run may have committed. Neither an abort nor a retry is safe then.
void Round::OnRun(const absl::StatusOr<wire::RunAnswer>& answer) {
  if (absl::IsUnknown(answer.status()) && !KDB_MUTANT(retry_in_doubt)) return GiveUp();
  if (answer.ok() && answer->code == wire::LoanCode::kDone) return OnCommitted(*answer);
  phase_ = Phase::kGathering;
  for (const Member& member : members_) member.op->in_doubt = false;
  if (!answer.ok()) return OnError(answer.status());
  if (answer->code == wire::LoanCode::kNeeds) return OnNeeds(*answer);
  OnRefused(answer->code, answer->moved, {answer->busy, answer->refused});
}

void Round::OnNeeds(const wire::RunAnswer& answer) {
  parts_.metrics.misses.Increment();
  if (!locks_keys()) parts_.stuck.Remove(home_slots_);
  missed_ = true;
  std::vector<Member*> sent;
  for (Member& member : members_) sent.push_back(&member);
  std::vector<bool> has_missed(sent.size());
  std::vector<Member*> failed;
  bool extends = answer.need_slots.empty();
  for (const uint64_t place : answer.need_slots) {
    if (place >= sent.size()) return FailOrHalve(kDamagedReply);
    sent[place]->NeedSlots();
  }
  for (const auto& [place, want] : answer.misses) {
    if (place >= sent.size() || want.slot >= shard::kSlots) return FailOrHalve(kDamagedReply);
    extends &= Learn(*sent[place], want);
    if (!has_missed[place] && want.kind == wire::WantKind::kKey && !locks_keys()) {
      Guess(*sent[place], want);
    }
    has_missed[place] = true;
  }
  for (size_t place = 0; place < sent.size(); ++place) {
    Member& member = *sent[place];
    if (place < answer.steps.size()) {
      extends &= Charge(member, answer.steps[place], has_missed[place]);
    }
    if (!has_missed[place]) continue;
    ++member.runs;
    member.op->setback = routing::Setback::kMissedData;
    if (!LimitReached(member).empty()) failed.push_back(&member);
    if (!member.strays || member.runs != kRunsBeforeAllSlots) continue;
    AddAllSlots(member, parts_.router);
    extends = false;
  }
  for (const Member* member : failed) Fail(*member, LimitReached(*member));
  if (!extends || !failed.empty()) return Restart();
  Gather();
}

bool Round::Learn(Member& member, const wire::Want& want) {
  member.missed.emplace_back(want);
  if (!member.slots[want.slot]) {
    member.slots.set(want.slot);
    member.NeedSlots();
    if (!std::exchange(member.strays, true)) parts_.router.NoteStrayed(*member.op);
  }
  // The slot may have moved since the round began.
  const uint64_t owner = parts_.router.OwnerOf(want.slot);
  if (locks_keys()) {
    const auto lender = lenders_.find(owner);
    if (lender == lenders_.end() || !lender->second.locked.slots()[want.slot]) return false;
  } else if (owner == 0 || owner >= home() || !parts_.router.ViewOf(owner).lends()) {
    return false;
  }
  AddWant(want);
  return true;
}

// The next round's lends follow these returns in their sessions, so it may start at once.
void Round::OnCommitted(const wire::RunAnswer& answer) {
  results_ = answer.results;
  absl::StatusOr<wire::BatchReply> reply = wire::DecodeBatchReply(results_);
  if (!reply.ok() || reply->results.size() != members_.size()) return GiveUp();
  executed_ = std::move(reply->results);
  // The op's own error would not say that earlier runs have used some of its steps.
  size_t place = 0;
  for (const Member& member : members_) {
    wire::Result& result = executed_[place];
    const bool stopped = place < answer.steps.size() && answer.steps[place] == wire::kOutOfSteps;
    if (stopped && member.steps > 0 && result.reply.starts_with('-')) {
      result.reply = kTooManyStepsReply;
    }
    ++place;
  }
  phase_ = Phase::kReturning;
  parcels_.clear();
  if (locking() == Locking::kSlots) parts_.stuck.Remove(home_slots_);
  if (locking() == Locking::kKeysInOrder) parts_.stuck.Remove(KeysOfHome());
  for (const auto& [gid, outcome] : answer.outcomes) {
    lenders_[gid].outcome = outcome;
    ++pending_;
    SendReturn(gid);
  }
  listener_.released(TakeUnexecuted());
  parts_.metrics.committed.Increment();
  parts_.metrics.ops.Increment(static_cast<double>(members_.size()));
  if (pending_ == 0) Finish();
}

// Only the first of them knows a cause. The others may just have followed it.
std::list<Member> Round::TakeUnexecuted() {
  std::list<Member> left;
  auto next = members_.begin();
  for (wire::Result& result : executed_) {
    const auto member = next++;
    if (wire::IsFinal(result.code)) continue;
    member->op->in_doubt = false;
    const bool is_first = !NoteLock(*member, result) && left.empty();
    if (result.code == wire::ResultCode::kDeferred && (is_first || locks_keys())) {
      // A missing text may be the cause.
      if (!member->op->answered()) routing::AddScriptTexts(*member->op);
    } else if (is_first) {
      member->not_before = parts_.clock.Monotonic() + kPauseAfterFrozen;
    }
    left.splice(left.end(), members_, member);
  }
  std::erase_if(executed_, [](const wire::Result& result) { return !wire::IsFinal(result.code); });
  left.merge(left_out_, IsOlder);
  return left;
}

// The home has checked all locks that a waiting round names. So the op needs more than those.
bool Round::NoteLock(Member& member, const wire::Result& result) const {
  const bool lent = result.lent && *result.lent < shard::kSlots;
  if (locking() == Locking::kKeysAtOnce) {
    if (!lent && result.code != wire::ResultCode::kLocked) return false;
    NoteRefusal(member);
    return true;
  }
  if (!lent) return false;
  member.slots.set(*result.lent);
  member.NeedSlots();
  return true;
}

void Round::SendReturn(uint64_t gid) {
  auto done = [gid](Round& round, const auto& answer) { round.OnReturned(gid, answer); };
  parts_.messenger.Send(
      gid, {.kind = wire::LoanKind::kReturn, .id = id_, .outcome = lenders_[gid].outcome},
      While<const absl::StatusOr<wire::LoanAnswer>&>(Phase::kReturning, done));
}

void Round::OnReturned(uint64_t gid, const absl::StatusOr<wire::LoanAnswer>& answer) {
  // The rescue may keep a state from before the commit or the return. It needs the decision then.
  if (AbandonedGroup() != 0) return GiveUp();
  if (answer.ok() && answer->code == wire::LoanCode::kDone) {
    if (--pending_ == 0) Finish();
    return;
  }
  auto waits = [](const Member& member) { return !member.op->answered(); };
  if (answer.ok() || std::ranges::none_of(members_, waits)) return GiveUp();
  auto again = [gid](Round& round) { round.SendReturn(gid); };
  parts_.messenger.Later(kReturnAgainAfter, While(Phase::kReturning, again));
}

void Round::Finish() {
  if (!lenders_.empty()) {
    parts_.messenger.Send(home(), {.kind = wire::LoanKind::kForget, .settled = {id_}}, nullptr);
  }
  parts_.metrics.seconds.Observe(Seconds(parts_.clock.Monotonic() - began_));
  auto result = executed_.begin();
  for (const Member& member : std::exchange(members_, {})) {
    parts_.router.EndRound(*member.op, home(), *result++);
  }
  End();
}

void Round::GiveUp() {
  if (phase_ == Phase::kRunning) {
    parts_.metrics.unknown.Increment();
    listener_.released(std::exchange(left_out_, {}));
  }
  const uint64_t lost = AbandonedGroup();
  const std::string text =
      lost != 0 ? routing::AbandonedText(lost, /*in_round=*/true) : routing::UnsettledText(home());
  for (const Member& member : std::exchange(members_, {})) {
    parts_.router.FailRound(*member.op, routing::Reply::Error(routing::ReplyKind::kUnknown, text));
  }
  End();
}

}  // namespace kdb::rounds
