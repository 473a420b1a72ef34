#include "pkg/kv/op_runner.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "pkg/base/mutant.h"
#include "pkg/base/status.h"
#include "pkg/exec/budget.h"
#include "pkg/exec/keyspace/database.h"
#include "pkg/exec/keyspace/ordered_scan.h"
#include "pkg/exec/keyspace/watch.h"
#include "pkg/exec/limits/admission.h"
#include "pkg/exec/scripting/script_runner.h"
#include "pkg/exec/wide_write.h"
#include "pkg/kv/awaited_keys.h"
#include "pkg/kv/loans/loan_rules.h"
#include "pkg/kv/loans/op_keys.h"
#include "pkg/kv/moves/importer.h"
#include "pkg/kv/op_limits.h"
#include "pkg/kv/role/demoted_ops.h"
#include "pkg/kv/savepoint.h"
#include "pkg/redis/command.h"
#include "pkg/redis/demoted.h"
#include "pkg/redis/one_group.h"
#include "pkg/redis/receivers.h"
#include "pkg/redis/runs_script.h"
#include "pkg/resp/reply_writer.h"
#include "pkg/wire/block_rule.h"

namespace kdb::kv {
namespace {

constexpr std::string_view kNoRoom =
    "OOM the disks of the shard group are nearly full; nothing was executed. Reads and deletions "
    "are served";

// A read that others wait for gets this many steps for collections. Then it runs again elsewhere.
constexpr int64_t kStepsOfShortRead = 50'000;

bool RunsOnShards(const redis::Command& command) {
  return command.route != redis::Route::kProxy && command.route != redis::Route::kCatalog;
}

bool HasScript(const wire::Op& op) {
  return std::any_of(op.commands.begin(), op.commands.end(), [](const wire::CommandArgs& args) {
    const redis::Command* command = redis::FindCommand(args[0]);
    return command != nullptr && redis::WritesWithUnnamedKeys(*command);
  });
}

bool HasAnyOf(const RefusedSlots* refused, const auto& slots) {
  return refused != nullptr && std::ranges::any_of(slots, [refused](uint16_t slot) {
           return slot < shard::kSlots && (*refused)[slot];
         });
}

}  // namespace

// A reply is in memory fewer times than an op's writes. So the 48 MiB of the default pod allow the
// full 128 MiB. The largest element always fits.
size_t OpRunner::MaxReplyBytes(const exec::Environment& env) {
  constexpr size_t kLeastReplyBytes = 17 << 20;
  const size_t most = env.limits.max_reply_bytes;
  if (env.level < kGuardLevel) return most;
  const size_t affordable = std::min(env.max_op_bytes, most) / 3 * 8;
  return std::min(most, std::max(affordable, kLeastReplyBytes));
}

exec::OpScope OpRunner::ScopeOf(const wire::Op& op) {
  // A read is deferred to the log when its script calls TIME.
  const bool may_defer =
      op.may_defer && (scope_.refused != nullptr || try_level_ >= kRisingTimeLevel);
  return {.user = env_.level >= kUserLevel ? op.user : std::string_view(),
          .may_defer = may_defer,
          .has_script_texts = may_defer && op.has_script_texts,
          .used_keys = op.reports_keys ? &used_keys_.emplace() : nullptr};
}

absl::Status OpRunner::Run(const wire::Op& op, size_t room, wire::BatchReplyBuilder& results,
                           int64_t used_steps) {
  result_ = {};
  reply_.clear();
  exec::BeginOp(env_);
  env_.usage.steps = used_steps;
  stop_ = {};
  op_ = ScopeOf(op);
  access_.BeginOp(op.confined && env_.borrowing == nullptr);
  const size_t published_before = env_.usage.published_bytes;
  if (op.resume && !holds_batch_) SetRefused(op, false);
  if (env_.outbox != nullptr) env_.outbox->SetWriter(op.writer);
  timer_.Start();
  const absl::Status judged = Judge(op, room);
  timer_.Stop(op);
  if (env_.outbox != nullptr) env_.outbox->SetWriter(0);
  KDB_RETURN_IF_ERROR(judged);
  if (env_.usage.growth.grown.any()) KDB_RETURN_IF_ERROR(exec::ChargeGrowth(env_));
  const std::string report = op.reports_keys ? used_keys_->Report() : std::string();
  result_.script_keys = report;
  if (result_.code != wire::ResultCode::kFrozen) result_.lent.reset();
  if (scope_.ledger != nullptr) KeepClaims(op);
  if (!may_borrow_) result_.lent.reset();
  if (scope_.refused != nullptr && !wire::IsFinal(result_.code)) BlockLaterOps(op);
  if (result_.code == wire::ResultCode::kReply && op_.may_defer &&
      env_.usage.published_bytes > published_before) {
    result_.code = wire::ResultCode::kPublished;
  }
  ++counts_[static_cast<size_t>(result_.code)];
  results.AddResult(result_, &reply_);
  return absl::OkStatus();
}

// An op that only waits behind its session's earlier ops neither claims nor releases.
void OpRunner::KeepClaims(const wire::Op& op) {
  Ledger& ledger = *scope_.ledger;
  const bool waits = result_.lent || result_.code == wire::ResultCode::kLocked;
  // The next try of a read may be outside the log, and end no claim.
  if (waits ? op.bounded_reply : !ledger.claims().any()) return;
  const wire::Claimant claimant{scope_.session, op.not_after_ms > 0 ? op.not_after_ms : INT64_MAX};
  exec::SlotSet slots = ToSlotSet(op.slots).value_or(exec::SlotSet());
  if (result_.lent) {
    ledger.Claim(claimant, slots.set(*result_.lent), {}, env_.now_ms, *env_.writer);
  } else if (waits) {
    // An op that waits for blocked clients claims nothing, because their pops may need its keys.
    const shard::KeySet keys = KeysOf(op, env_.level).named;
    if (access_.HasKeyLockOn(keys)) ledger.Claim(claimant, {}, keys, env_.now_ms, *env_.writer);
  } else if (result_.code != wire::ResultCode::kFrozen && !op.throttled &&
             !IgnoresLoans(op, env_.level)) {
    if (HasScript(op)) slots.set();
    ledger.claims().Release(claimant.id, slots, KeysOf(op, env_.level).named, env_.now_ms,
                            *env_.writer);
  }
}

void OpRunner::Defer(wire::BatchReplyBuilder& results) {
  const wire::ResultCode code =
      holds_batch_ ? wire::ResultCode::kFrozen : wire::ResultCode::kDeferred;
  HoldSession();
  ++counts_[static_cast<size_t>(code)];
  results.AddResult({.code = code});
}

void OpRunner::BlockLaterOps(const wire::Op& op) {
  const wire::Block block = wire::BlockAfter(
      result_.code, {.has_script = HasScript(op),
                     .only_follows = FollowsRefusal(op) || HasAnyOf(scope_.refused, op.slots),
                     .may_throttle = may_throttle_});
  if (block == wire::Block::kSlots) SetRefused(op, true);
  if (block == wire::Block::kSession) HoldSession();
}

void OpRunner::HoldSession() {
  if (scope_.refused != nullptr) scope_.refused->set();
  holds_batch_ = true;
}

bool OpRunner::FollowsRefusal(const wire::Op& op) const {
  return HasAnyOf(scope_.refused, op.follows);
}

absl::Status OpRunner::Judge(const wire::Op& op, size_t room) {
  if (op.throttled && scope_.refused != nullptr) {
    result_.code = wire::ResultCode::kThrottled;
    return absl::OkStatus();
  }
  // Even a late op must pass the refusal on, because later ops may follow only its slots.
  if (FollowsRefusal(op)) {
    AnswerFrozen();
    return absl::OkStatus();
  }
  // Lateness next: it is final, while the other refusals ask for another attempt.
  const bool late = op.not_after_ms != 0 && op.not_after_ms < env_.now_ms;
  if (late && !KDB_MUTANT(execute_late)) {
    result_.code = wire::ResultCode::kLate;
    return absl::OkStatus();
  }
  // Before the slots, because a client must not wait for one that will not be served again.
  if (ownership_.role.demoted() && !RunsWhileDemoted(op, ownership_.role.phase, env_.level) &&
      !KDB_MUTANT(demoted_group_serves)) {
    Fail(op.resp_version, redis::kDemotedText);
    return absl::OkStatus();
  }
  if (!CheckSlots(op)) return absl::OkStatus();
  if (op.no_room) {
    Fail(op.resp_version, kNoRoom);
    return absl::OkStatus();
  }
  if (op.kind == wire::OpKind::kMulti && env_.level >= kTransactionLevel) {
    return RunTransaction(op, room);
  }
  if (op.kind != wire::OpKind::kSingle) {
    Fail(op.resp_version, "ERR transactions and scripts are not supported");
    return absl::OkStatus();
  }
  if (op.commands.size() != 1 || HasClientsWatch(op, env_.level)) {
    Fail(op.resp_version, "ERR malformed op");
    return absl::OkStatus();
  }
  return RunSingle(op, room);
}

bool OpRunner::CheckSlots(const wire::Op& op) {
  bool waits = false;
  std::optional<shard::Slot> with_lock;  // a lent slot takes precedence
  for (uint16_t slot : op.slots) {
    if (slot >= shard::kSlots) {
      Fail(op.resp_version, "ERR malformed op: no such slot");
      return false;
    }
    if (!access_.owned()[slot] && !access_.frozen()[slot]) {
      RefuseSlot(slot);
      return false;
    }
    waits |= access_.frozen()[slot] || (scope_.refused != nullptr && (*scope_.refused)[slot]);
    const bool locked = access_.ToSlot(slot, 0) == exec::Access::kLocked;
    if (locked && (!with_lock || access_.lent()[slot])) with_lock = slot;
    access_.Declare(slot);
  }
  if (with_lock && !CheckLocks(op, *with_lock)) return false;
  if (waits) AnswerFrozen();
  return !waits;
}

// This also judges an op that follows a refused one. So all writers of a stuck key rest after one
// batch, and the other keys of the slot get their turn.
bool OpRunner::CheckLocks(const wire::Op& op, shard::Slot slot) {
  if (env_.writer == nullptr && KDB_MUTANT(read_ignores_loan)) return true;
  if (env_.writer != nullptr && KDB_MUTANT(write_ignores_loan)) return true;
  if (IgnoresLoans(op, env_.level)) return true;
  if (!access_.lent()[slot]) {
    const OpKeys keys = KeysOf(op, env_.level);
    if (!keys.whole_slots && !access_.HasKeyLockOn(keys.named)) return true;
    if (!keys.whole_slots && may_throttle_) {
      result_.code = wire::ResultCode::kLocked;
      return false;
    }
  }
  result_.lent = slot;
  AnswerFrozen();
  return false;
}

// `moved` names no addresses: a stored reply must be the same on all replicas.
void OpRunner::RefuseSlot(shard::Slot slot) {
  const SlotRecord& record = ownership_.records[slot];
  result_.code = record.peer != 0 ? wire::ResultCode::kMoved : wire::ResultCode::kNotOwner;
  result_.gid = record.peer;
  result_.epoch = record.epoch;
}

void OpRunner::SetRefused(const wire::Op& op, bool refused) {
  if (scope_.refused == nullptr) return;
  for (uint16_t slot : op.slots) {
    if (slot < shard::kSlots) scope_.refused->set(slot, refused);
  }
}

void OpRunner::AnswerFrozen() {
  result_.code = wire::ResultCode::kFrozen;
  reply_.clear();
}

wire::ResultCode OpRunner::ResultOf(const exec::Stop& stop) const {
  using Cause = exec::Stop::Cause;
  using wire::ResultCode;
  switch (stop.cause) {
    case Cause::kNone:
    case Cause::kError:
    case Cause::kFull:
    case Cause::kUnmet:
      break;
    case Cause::kElsewhere:
      return may_borrow_ ? ResultCode::kNeeds : ResultCode::kReply;
    case Cause::kFrozen:
      return ResultCode::kFrozen;
    case Cause::kThrottled:
      return may_throttle_ ? ResultCode::kThrottled : ResultCode::kFrozen;
    case Cause::kCopied:
      return op_.may_defer && scope_.may_step ? ResultCode::kHeld : ResultCode::kFrozen;
    case Cause::kDeferred:
      return ResultCode::kDeferred;
    case Cause::kLate:
      return ResultCode::kLate;
  }
  return ResultCode::kReply;
}

bool OpRunner::AnswerStopped() {
  const wire::ResultCode code = ResultOf(stop_);
  if (code == wire::ResultCode::kReply) return false;
  result_.code = code;
  result_.lent = stop_.slot;
  reply_.clear();
  return true;
}

// It follows CheckKeys.
bool OpRunner::HasTooManyKeys(const redis::Command& command) const {
  return (command.flags & redis::kWrite) != 0 &&
         positions_.size() > MaxKeysOfWrite(env_.max_op_bytes);
}

bool OpRunner::TakesTooMuchMemory() const {
  return env_.writer != nullptr && exec::OpBytes(env_) + reply_.size() > env_.max_op_bytes;
}

void OpRunner::FailForMemory(uint8_t resp_version) {
  reply_.clear();
  Fail(resp_version,
       fmt::format("ERR nothing was executed: the writes and replies of one step would take more "
                   "than {} MiB (op-memory); do less at once, or give the servers more memory",
                   env_.max_op_bytes >> 20));
}

bool OpRunner::CheckKeys(const redis::Command& command, const wire::CommandArgs& args) {
  const exec::SlotSet& declared = access_.declared();
  bool named = true;
  exec::ForEachSlot(env_, command, args, &positions_,
                    [&](shard::Slot slot, exec::Access) { named &= declared[slot]; });
  if (command.reach != redis::Reach::kSwap) return named;
  return (exec::SlotsOf(redis::WholeDatabases(command, args, env_.database)) & ~declared).none();
}

const redis::Command* OpRunner::Admit(const wire::Op& op, const wire::CommandArgs& args) {
  const redis::Command* command = nullptr;
  if (absl::Status resolved = exec::ResolveOnShard(args, &command, env_.level); !resolved.ok()) {
    Fail(op.resp_version, std::string(resolved.message()));
    return nullptr;
  }
  const bool may_write =
      env_.writer != nullptr || (op.kind == wire::OpKind::kSingle && redis::RunsScript(*command));
  if (!RunsOnShards(*command) || (redis::Writes(*command) && !may_write)) {
    Fail(op.resp_version, fmt::format("ERR '{}' cannot run here", command->name));
    return nullptr;
  }
  if (env_.borrowing != nullptr && !MayBorrow(*command, args, env_)) {
    Fail(op.resp_version, fmt::format("CROSSSLOT '{}' cannot run in one step with keys of other "
                                      "shard groups; nothing was executed",
                                      command->name));
    return nullptr;
  }
  if (!CheckKeys(*command, args)) {
    Fail(op.resp_version, kKeyElsewhere);
    return nullptr;
  }
  if (HasTooManyKeys(*command)) {
    FailForMemory(op.resp_version);
    return nullptr;
  }
  return command;
}

absl::Status OpRunner::RunSingle(const wire::Op& op, size_t room) {
  env_.database = op.database(0);
  const redis::Command* command = Admit(op, op.commands.front());
  if (command == nullptr) return absl::OkStatus();
  const bool tried = env_.writer == nullptr && redis::RunsScript(*command);
  return tried ? TryScript(op, command, room) : RunAdmitted(op, command, room);
}

// A try is short, because other reads wait behind it. It does not pay for the bytes that it reads,
// but with so few steps it stays far below the log's limit.
absl::Status OpRunner::TryScript(const wire::Op& op, const redis::Command* command, size_t room) {
  if (try_level_.has_value()) {
    const int64_t steps = std::min(kStepsOfShortRead, env_.scripts->max_steps());
    const uint32_t level = std::exchange(env_.level, *try_level_);
    op_.try_steps = steps;
    const absl::Status ran = RunAdmitted(op, command, room);
    env_.level = level;
    KDB_RETURN_IF_ERROR(ran);
    const bool met_limit = stop_.undoes() || stop_.reply_too_large || env_.usage.steps >= steps;
    if (!met_limit && result_.code == wire::ResultCode::kReply) return absl::OkStatus();
  }
  result_.code = wire::ResultCode::kByIndex;
  reply_.clear();
  return absl::OkStatus();
}

absl::Status OpRunner::RunAdmitted(const wire::Op& op, const redis::Command* command, size_t room) {
  const wire::CommandArgs& args = op.commands.front();
  resp::ReplyWriter reply(static_cast<resp::Version>(op.resp_version), reply_);
  if (IsImport(*command)) {
    return Importer(env_, *scope_.slots, *scope_.log_time_ms).Run(*command, args[1], reply);
  }
  // A write happens: its reply is kept whatever its size.
  const bool bounded = op.bounded_reply && !redis::Writes(*command);
  AwaitedKeys awaited;
  if (!op.watches.empty()) KDB_RETURN_IF_ERROR(awaited.Look(op, env_));
  std::optional<Savepoint> before;
  const bool wide = exec::IsWideWrite(env_, *command, args);
  if (command->may_write || command->is(redis::kNeedsSavepoint) || awaited.any() || wide) {
    before.emplace(env_, scope_.slots);
  }
  // Its part of a command for all groups: another part may cover this group's other slots.
  if (command->route == redis::Route::kAllGroups && !op.slots.empty() && env_.level >= kMoveLevel) {
    access_.NarrowToDeclared();
  }
  rides_ = bounded;
  if (redis::RunsScript(*command)) JudgeGrowthAtEnd();
  const size_t reply_limit = std::min(room, bounded ? kBoundedReplyBytes : SIZE_MAX);
  const bool steps = scope_.may_step && op_.may_defer && redis::RunsInSteps(*command);
  const absl::Status executed = steps ? ExecuteStep(op, *command, reply_limit, reply)
                                      : Execute(*command, args, reply_limit, reply);
  rides_ = false;
  KDB_RETURN_IF_ERROR(executed);
  KDB_RETURN_IF_ERROR(JudgeGrowth());
  const bool too_much = !stop_.undoes() && redis::RunsScript(*command) && TakesTooMuchMemory();
  if ((stop_.undoes() || too_much) && before.has_value()) before->RollBack();
  if (too_much) FailForMemory(op.resp_version);
  AnswerStopped();
  if (awaited.any()) KDB_RETURN_IF_ERROR(awaited.Defend(env_, *before, result_, reply_));
  const bool too_slow = env_.usage.work > kStepsOfShortRead;
  if (bounded && (stop_.reply_too_large || too_slow || reply_.size() > kBoundedReplyBytes)) {
    result_.code = wire::ResultCode::kByIndex;
  }
  return absl::OkStatus();
}

void OpRunner::JudgeGrowthAtEnd() {
  env_.usage.growth.judged_at_end = env_.limited.any() && env_.level >= kDrainLevel;
  if (env_.rev != nullptr) env_.usage.growth.rev_before = *env_.rev;
}

absl::Status OpRunner::JudgeGrowth() {
  if (stop_.undoes() || env_.usage.growth.overfilled.none()) return absl::OkStatus();
  KDB_ASSIGN_OR_RETURN(const exec::Stop verdict, exec::JudgeGrowth(env_, reply_));
  stop_.cause = verdict.cause;
  return absl::OkStatus();
}

absl::Status OpRunner::ExecuteStep(const wire::Op& op, const redis::Command& command,
                                   size_t reply_limit, resp::ReplyWriter& reply) {
  step_ = {.cursor = op.cursor};
  op_.step = &step_;
  absl::Status executed = Execute(command, op.commands.front(), reply_limit, reply);
  if (!step_.next.empty()) {
    result_.code = wire::ResultCode::kUnfinished;
    reply_ = std::move(step_.next);
  }
  return executed;
}

absl::Status OpRunner::Execute(const redis::Command& command, const wire::CommandArgs& args,
                               size_t reply_limit, resp::ReplyWriter& reply) {
  env_.max_reply_bytes = std::min(max_reply_bytes_, reply_limit);
  env_.max_work = MaxWork();
  const uint64_t read_before = env_.writer == nullptr ? 0 : env_.writer->meter().bytes_read();
  KDB_ASSIGN_OR_RETURN(stop_, exec::Execute(command, args, env_, reply));
  if (redis::IsEval(command)) {
    if (env_.receivers != nullptr) {
      env_.scripts->publishers().Note(args[1], env_.receivers->TakeNeed());
    }
    return absl::OkStatus();  // it has counted its steps itself
  }
  const uint64_t read =
      env_.writer == nullptr ? 0 : env_.writer->meter().bytes_read() - read_before;
  exec::Spend(env_, env_.usage.work + static_cast<int64_t>(read) / exec::kBytesReadPerStep);
  return absl::OkStatus();
}

// A read outside the log is bounded by its deadline and its reply instead.
int64_t OpRunner::MaxWork() const {
  if (rides_ || env_.quick) return kStepsOfShortRead;
  return env_.writer == nullptr ? INT64_MAX : env_.scripts->max_steps() - env_.usage.steps;
}

void OpRunner::Fail(uint8_t resp_version, std::string_view error) {
  result_.code = wire::ResultCode::kFailed;
  resp::ReplyWriter(static_cast<resp::Version>(resp_version), reply_).Error(error);
}

}  // namespace kdb::kv
