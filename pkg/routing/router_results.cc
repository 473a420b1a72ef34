// Takes ops back from sessions and rounds, and answers them or sends them again.
#include <algorithm>
#include <utility>

#include "pkg/redis/table/limit_rows.h"
#include "pkg/routing/ops/timeouts.h"
#include "pkg/routing/parts/cut.h"
#include "pkg/routing/router.h"
#include "pkg/routing/scripts/op_scripts.h"
#include "pkg/wire/limits.h"

namespace kdb::routing {
namespace {

// Whether the client's next op is a write, which could have shared a log entry with the script.
// Another call of the script does not count: such calls are tried together once it has credit.
bool HoldsUpWrite(const ShardOp& tried) {
  const TicketList* waiting = tried.order->In(Place::kTurn, tried.gid);
  if (waiting == nullptr) return false;
  const ShardOp& next = OpOf(*waiting->first());
  return next.writes() && next.script_id() != tried.script_id();
}

// The wire has no result for a full disk: a group says it with Redis's error code.
Reply ReplyOf(const ShardOp& op, const wire::Result& result) {
  if (!op.versions.empty()) return ValidatedReads::Unwrap(result.reply);
  const bool full = result.code == wire::ResultCode::kFailed && result.reply.starts_with("-OOM ");
  return {std::string(result.reply), full ? ReplyKind::kDiskFull : ReplyKind::kReply};
}

// Nor has it a result for a lack of memory. Replicas compare this text, so it never changes.
bool ExceedsOpMemory(const wire::Result& failed) {
  return failed.reply.find("(op-memory)") != std::string_view::npos;
}

ReplyDone BehindFence(Router::Fence& fence, uint64_t gid, ShardOp& op) {
  return [&fence, gid, client = op.client, done = std::move(op.done)](Reply reply) mutable {
    fence(gid, [client, done = std::move(done), reply = std::move(reply)]() mutable {
      if (!client || !client->gone) done(std::move(reply));
    });
  };
}

}  // namespace

void Router::NoteAnswered(uint64_t gid) {
  if (std::ranges::find(answered_, gid) == answered_.end()) answered_.push_back(gid);
}

void Router::OnResult(OpPtr op, const wire::Result& result) {
  NoteAnswered(op->gid);
  const uint64_t gid = op->gid;
  if (op->is_probe() && result.code == wire::ResultCode::kMoved) {
    groups_.LearnOwner(op->slots.front(), {result.gid, result.epoch});
  }
  if (op->is_probe() || op->answered()) return Drop(std::move(op));
  if (op->tries()) return OnTried(std::move(op), result);
  switch (result.code) {
    case wire::ResultCode::kFailed:
      if (op->rides()) return ReadAgain(std::move(op));
      if (IsWide(*op) && ExceedsOpMemory(result)) {
        op->step = true;
        live_.RenewDeadline(*op);  // nothing has run yet
        return places_.Keep(std::move(op), Place::kBehind);
      }
      [[fallthrough]];
    case wire::ResultCode::kPublished:
    case wire::ResultCode::kReply:
      if (!op->writes() && op->overtakes()) return ReadAgain(std::move(op));
      [[fallthrough]];
    case wire::ResultCode::kLate:
      return OnReply(std::move(op), gid, result);
    case wire::ResultCode::kByIndex:
      return OnOutcomeUnknown(std::move(op));
    case wire::ResultCode::kMoved:
    case wire::ResultCode::kNotOwner:
    case wire::ResultCode::kFrozen:
    case wire::ResultCode::kThrottled:
    case wire::ResultCode::kLocked:
      return OnRefused(std::move(op), result);
    case wire::ResultCode::kDeferred:
      if (op->place == Place::kReading) {
        op->needs_log = true;
        return ReadAgain(std::move(op));
      }
      AddScriptTexts(*op);  // a missing one may be the cause
      return OnDeferred(std::move(op));
    case wire::ResultCode::kUnfinished:
      return OnUnfinished(std::move(op), result.reply);
    case wire::ResultCode::kHeld:
      op->setback = Setback::kKeyIsCopied;
      return OnDeferred(std::move(op));
    case wire::ResultCode::kNeeds:
      return OnNeeds(std::move(op));
  }
}

// The group's word is definite, whatever became of earlier sends.
void Router::OnReply(OpPtr op, uint64_t gid, const wire::Result& result) {
  if (result.code == wire::ResultCode::kLate) {
    const std::string text = LateText(Whereabouts(*op, gid), gid, options_.deadline);
    return live_.Finish(std::move(op), Reply::Error(ReplyKind::kTimeout, text));
  }
  if (result.code == wire::ResultCode::kPublished && fence_ && op->done &&
      routes_.several_groups()) {
    op->done = BehindFence(fence_, gid, *op);
  }
  if (options_.script_texts != nullptr) NoteScriptError(*options_.script_texts, *op, result.reply);
  if (op->script_id() != 0 && op->place != Place::kRound) hints_.NoteStayed(ScriptUseOf(*op));
  if (!result.script_keys.empty() && op->client && !op->client->gone && op->client->script_keys) {
    op->client->script_keys(redis::DecodeScriptKeys(result.script_keys));
  }
  Reply reply = ReplyOf(*op, result);
  live_.Finish(std::move(op), std::move(reply));
}

// The log deals with everything but a reply, also with slots that are refused.
void Router::OnTried(OpPtr op, const wire::Result& result) {
  const bool counts = result.code == wire::ResultCode::kReply && !op->overtakes();
  (counts ? metrics_.tries_answered : metrics_.tries_logged).Increment();
  if (counts && !HoldsUpWrite(*op)) {
    hints_.NoteSuccess(op->script_id());
  } else {
    hints_.NoteFailure(op->script_id());
  }
  const uint64_t gid = op->gid;
  counts ? OnReply(std::move(op), gid, result) : ReadAgain(std::move(op));
}

void Router::OnFailed(OpPtr op, Reply reply) {
  NoteAnswered(op->gid);
  op->tries() ? ReadAgain(std::move(op)) : live_.Finish(std::move(op), std::move(reply));
}

void Router::OnOutcomeUnknown(OpPtr op) {
  if (!op->changes_keys()) return ReadAgain(std::move(op));
  const uint64_t gid = op->gid;
  const std::string text =
      IsAbandoned(gid) ? AbandonedText(gid, /*in_round=*/false) : ForgottenText(gid);
  live_.Finish(std::move(op), Reply::Error(ReplyKind::kUnknown, text));
}

// A read goes outside the log, before its client's later ops. A script that was tried, or that
// needs the log, goes into it.
void Router::ReadAgain(OpPtr op) {
  if (op->unwanted()) return Drop(std::move(op));
  const uint64_t gid = op->gid;
  op->retried_read = true;
  if (op->order == nullptr) return groups_.SessionOf(gid).Enqueue(std::move(op));
  places_.Keep(std::move(op), Place::kTurn, gid);
}

void Router::OnRefused(OpPtr op, const wire::Result& result) {
  const bool moved = result.code == wire::ResultCode::kMoved;
  (moved ? metrics_.moved : metrics_.refused).Increment();
  if (op->slots.empty()) return live_.Finish(std::move(op), kRefusedReply);
  refusals_.NoteRefused(*op, result);
  // `moved` says where the slot is, but only a catalog has the addresses of that group.
  const bool lost = moved ? routes_.table()->group(result.gid) == nullptr
                          : result.code == wire::ResultCode::kNotOwner;
  if (lost) WantCatalog();
  const bool starves = !op->writes() && op->refusals() >= Refusals::kRetriesBeforeClaim;
  if (op->setback == Setback::kSlotIsLocked && starves && cross_group_ != nullptr) {
    Slots slots;
    if (result.lent) {
      slots = op->slots;
      slots.push_back(*result.lent);
    }
    cross_group_->Claim(*op, op->gid, slots);
  }
  TakeBack(std::move(op));
}

void Router::OnBlocked(OpPtr op) {
  metrics_.refused.Increment();
  if (!op->answered()) refusals_.NoteBlocked(*op);
  TakeBack(std::move(op));
}

void Router::OnDeferred(OpPtr op) {
  if (op->answered()) return Drop(std::move(op));
  refusals_.NoteDeferred(*op);
  places_.Move(*op, Place::kDeferred);
  TakeBack(std::move(op));
}

// Each step gets the whole deadline, so a key of any size can be finished.
void Router::OnUnfinished(OpPtr op, std::string_view cursor) {
  op->cursor.edit() = cursor;
  op->setback = Setback::kNone;
  if (op->bytes() > wire::kMaxRequestBytes) return live_.Finish(std::move(op), kLongCursorReply);
  live_.RenewDeadline(*op);
  NoteTurn(*op);
  OnDeferred(std::move(op));
}

// Its client's later ops have waited, or the group has refused them.
void Router::OnNeeds(OpPtr op) {
  if (IsInLog(op->place)) refusals_.NoteBlocked(*op);
  NoteStrayed(*op);
  places_.Move(*op, Place::kNew);
  op->any_slot = true;  // it was already, unless its text has proven something wrong
  wakeups_.WantUnpark();
  TakeBack(std::move(op));
}

void Router::NoteStrayed(ShardOp& op) {
  op.crossing = Crossing::kStrays;
  if (op.script_id() != 0) hints_.NoteStrayed(ScriptUseOf(op));
}

void Router::NoteTurn(const ShardOp& op) {
  if (op.client) op.client->last_turn = ++turns_;
}

bool Router::MustWait(const ShardOp& op) const {
  return !op.slots.empty() && (!routes_.AreOpen(op.slots) || op.overtakes());
}

// Closed slots and rests end with an unpark. Any other op needs one now.
void Router::TakeBack(OpPtr op) {
  if (op->unwanted()) return Drop(std::move(op));
  const bool is_free = op->refused_by() == 0 && routes_.AreOpen(op->slots);
  if (is_free || routes_.AbandonedOwner(op->slots) != 0) wakeups_.WantUnpark();
  places_.Park(std::move(op));
}

// The op waits for a catalog, unless that has given its slots to another group already.
void Router::Evict(OpPtr op) {
  const uint64_t gid = op->gid;
  if (op->is_probe() || op->unwanted()) return Drop(std::move(op));
  if (op->slots.empty()) {
    return live_.Finish(std::move(op), IsAbandoned(gid)
                                           ? Reply(RescueReply(gid), ReplyKind::kAbandoned)
                                           : Reply(RetiredReply(gid)));
  }
  Refusals::NoteEvicted(*op);
  TakeBack(std::move(op));
}

void Router::Expire(ShardOp& op) {
  Reply reply = TimeoutReply(op, routes_, groups_, options_.deadline);
  // No client waits for a put-back, and only a definite answer tells whether to send it again.
  if (reply.kind == ReplyKind::kUnknown && redis::IsPutBack(*op.command)) {
    return live_.RenewDeadline(op);
  }
  if (op.place == Place::kValidating) return validated_.Expire(op, std::move(reply));
  if (IsParked(op.place) || op.place == Place::kBehind || op.place == Place::kTurn) {
    return live_.Finish(places_.Take(op), std::move(reply));
  }
  places_.Expire(op);
  live_.Answer(op, std::move(reply));
  op.args.Clear();
  op.transaction = nullptr;
  // A session's queues are nearly in the order of deadlines, so it only looks at their fronts.
  if (op.gid != 0) groups_.SessionOf(op.gid).DropUnwanted();
}

void Router::EndRound(ShardOp& op, uint64_t home, const wire::Result& result) {
  NoteAnswered(home);
  if (op.answered()) return LeaveRound(op);
  if (op.script_id() != 0 && op.setback == Setback::kMissedData) hints_.NoteMissed(op.script_id());
  OnReply(places_.Take(op), home, result);
}

// An op that can do without a round never fails for a round's limits.
void Router::FailRound(ShardOp& op, Reply reply) {
  const bool goes_direct = op.crossing == Crossing::kBurst
                               ? reply.kind != ReplyKind::kUnknown
                               : op.splits() && reply.kind == ReplyKind::kTooLarge;
  if (reply.kind == ReplyKind::kUnknown && !op.changes_keys()) {
    reply = Reply::Error(ReplyKind::kTimeout, kLostReadText);
  }
  if (op.answered() || !goes_direct) return live_.Finish(places_.Take(op), std::move(reply));
  op.crossing = Crossing::kDirect;
  op.setback = Setback::kNone;
  op.timeout_reason = Awaited::kAnswer;
  places_.Keep(places_.Take(op), Place::kBehind);
}

}  // namespace kdb::routing
