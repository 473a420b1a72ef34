#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "pkg/base/check.h"
#include "pkg/base/coding.h"
#include "pkg/base/free_memory.h"
#include "pkg/base/mutant.h"
#include "pkg/base/status.h"
#include "pkg/exec/budget.h"
#include "pkg/exec/garbage.h"
#include "pkg/kv/entry.h"
#include "pkg/kv/look_ahead.h"
#include "pkg/kv/move_step.h"
#include "pkg/kv/op_runner.h"
#include "pkg/kv/shard_state.h"
#include "pkg/redis/internal_commands.h"

namespace kdb::kv {
namespace {

// The replies of a batch are stored, so the state bounds them: what reads does not go beyond the
// limit, nothing is executed once it is reached (GETDEL of many large values).
constexpr std::string_view kReplyTooLarge =
    "-ERR not executed: the replies of the commands before it are too large together; send fewer "
    "at once\r\n";
constexpr std::string_view kWritesTooMuch =
    "-ERR not executed: the commands before it write too much together; send fewer at once\r\n";

// What is staged is in memory twice when it is written. Beyond this Commit comes first.
constexpr size_t kMaxStagedBytes = 4 << 20;
constexpr int64_t kStepsOfMuchMemory = 500'000;  // 32 MB copied, or 8 MB read

constexpr size_t kGarbagePagesPerStep = 4096;

// Earlier releases cannot decode such a batch.
bool NeedsBudgets(const wire::Batch& batch) {
  return std::any_of(batch.ops.begin(), batch.ops.end(),
                     [](const wire::Op& op) { return op.may_defer || op.has_script_texts; });
}

}  // namespace

absl::Status ShardState::Apply(std::span<const raftnode::CommittedEntry> entries,
                               std::vector<Payload>* results) {
  if (entries.empty()) return absl::OkStatus();
  KDB_RETURN_IF_ERROR(LoadAgain());
  const Clock::Duration began = stopwatch_.Monotonic();
  const size_t results_before = results->size();
  absl::Status status = Stage(entries, results);
  metrics_.OnExecuted(stopwatch_.Monotonic() - began);
  if (!status.ok()) {
    results->resize(results_before);
    return Undo(status);
  }
  // The entries are committed, and a subscriber who reads next waits for their effects.
  HandOverMessages();
  return status;
}

// A hash check needs a snapshot of exactly its entry. The mover waits until its step is visible.
bool ShardState::CommitFollows(const raft::Entry& entry) const {
  if (entry.type != raft::EntryType::kNormal) return false;
  const std::string_view bytes = entry.data.view();
  return HasKind(bytes, EntryKind::kHashCheck) ||
         (HasKind(bytes, EntryKind::kMoveStep) && !KDB_MUTANT(last_round_before_freeze_visible));
}

absl::Status ShardState::Commit() {
  if (apply_counts_.entries == 0) return absl::OkStatus();
  const Clock::Duration began = stopwatch_.Monotonic();
  if (absl::Status status = Write(); !status.ok()) return Undo(status);
  dirty_.Note(overlay_);
  const bool large = batch_->bytes() > kMaxStagedBytes;
  overlay_.Clear();
  batch_->Clear();  // after the overlay: the engine's write of a large batch starts now
  if (large) ReturnFreePages();
  Publish();
  if (lookups_ != nullptr) lookups_->Write();
  metrics_.OnWritten(apply_counts_, stats(), stopwatch_.Monotonic() - began);
  apply_counts_ = {};
  raft::Index point = std::exchange(staged_hash_point_, 0);
  if (point != 0 && hash_listener_ != nullptr) {
    hash_listener_->OnHashPoint(point, engine_.NewSnapshot());
  }
  return absl::OkStatus();
}

void ShardState::HandOverMessages() {
  if (message_listener_ == nullptr) return;
  messages_through_ = std::max(messages_through_, state_->system.applied_index);
  outbox_.PublishChanges();
  const uint64_t dropped = outbox_.TakeDropped();
  if (outbox_.size() + dropped > 0) message_listener_->OnMessages(outbox_.Take(), dropped);
  message_listener_->OnTerm(state_->system.applied_term);
}

// As if what is staged had never been seen.
absl::Status ShardState::Undo(const absl::Status& why) {
  metrics_.OnFailedWrite();
  overlay_.Clear();
  outbox_.Rewind(0);
  batch_->Clear();
  apply_counts_ = {};
  staged_hash_point_ = 0;
  must_load_ = true;
  KDB_RETURN_IF_ERROR(LoadAgain());
  return why;
}

// What kept a write from the engine may keep it from being read, too: then Apply comes here again.
absl::Status ShardState::LoadAgain() {
  if (!must_load_) return absl::OkStatus();
  KDB_RETURN_IF_ERROR(Load());
  must_load_ = false;
  return absl::OkStatus();
}

// Everything up to the write: into the overlay and state_.
absl::Status ShardState::Stage(std::span<const raftnode::CommittedEntry> entries,
                               std::vector<Payload>* results) {
  if (state_->system.applied_index == 0) batch_->Put(GroupKey(), EncodeGroupRecord(group_));
  staged_steps_ = 0;
  for (const raftnode::CommittedEntry& committed : entries) {
    if (overlay_.bytes() > kMaxStagedBytes) break;
    if (staged_steps_ >= options_.batch_budget_steps) break;  // the results so far go out first
    KDB_ASSIGN_OR_RETURN(Payload result, ApplyEntry(committed));
    // Expiry forgets its bound for a slot that is not served, and a restart would bring it back.
    for (shard::Slot slot : state_->slots.TakeNewlyOwned()) {
      KDB_RETURN_IF_ERROR(state_->LookForExpiries(overlay_, slot));
    }
    results->push_back(std::move(result));
    ++apply_counts_.entries;
  }
  return absl::OkStatus();
}

absl::Status ShardState::Write() {
  SlotsView slots = PublishedSlots();
  const bool changed = state_->slots.changed();
  if (changed) slots.counts = nullptr;
  if (state_->slots.ownership_changed()) slots.ownership = nullptr;
  overlay_.AddTo(*batch_);
  state_->slots.WriteChanged(*batch_);
  state_->sessions.WriteChanged(*batch_);
  batch_->Put(storage::SystemRecordKey(), storage::EncodeSystemRecord(state_->system));
  // In this order for readers: see NewView.
  committed_log_time_ms_ = std::max(state_->system.log_time_ms, committed_log_time_ms_.load());
  if (changed) PublishSlots(slots);
  KDB_RETURN_IF_ERROR(engine_.Write(*batch_));
  if (!changed) return absl::OkStatus();
  if (slots.ownership == nullptr) {
    slots.ownership = std::make_shared<Ownership>(state_->slots.ownership());
  }
  slots.counts = std::make_shared<AllCounts>(state_->slots.counts());
  PublishSlots(std::move(slots));
  return absl::OkStatus();
}

absl::StatusOr<Payload> ShardState::ApplyEntry(const raftnode::CommittedEntry& committed) {
  const raft::Entry& entry = committed.entry;
  storage::SystemRecord& system = state_->system;
  KDB_CHECK(entry.index == system.applied_index + 1, "entry {} after {}", entry.index,
            system.applied_index);
  system.applied_index = entry.index;
  system.applied_term = entry.term;
  if (lookups_ != nullptr) lookups_->BeginEntry(entry.index, entry.term, state_->slots.keys());
  const bool publishes = message_listener_ != nullptr && entry.index > messages_through_ &&
                         message_listener_->Wants(entry.term);
  outbox_.SetOpen(publishes);
  // The entry is committed. If a proxy asks for changes only later, its reads see this entry.
  outbox_.SetTracking(publishes && message_listener_->WantsChangedKeys());
  if (committed.membership != nullptr || system.membership.empty()) ApplyMembership(committed);
  if (entry.type != raft::EntryType::kNormal || entry.data.empty()) return Payload();
  auto decoded = DecodeEntry(entry.data.view());
  if (absl::IsUnimplemented(decoded.status())) return Halt(std::string(decoded.status().message()));
  if (!decoded.ok()) return Payload(Refuse(wire::BatchCode::kMalformed));
  const int64_t before = KDB_MUTANT(log_time_goes_back) ? 0 : system.log_time_ms;
  system.log_time_ms = std::max(before, decoded->leader_time_ms);
  return ApplyKind(*decoded);
}

absl::StatusOr<Payload> ShardState::ApplyKind(const DecodedEntry& entry) {
  switch (entry.kind) {
    case EntryKind::kBatch:
      return ApplyBatch(entry.body, {});
    case EntryKind::kStampedBatch:
      return ApplyStampedBatch(entry.body);
    case EntryKind::kOpenSession:
      return ApplyOpenSession();
    case EntryKind::kCloseSession:
    case EntryKind::kExpireSessions:
      return ApplyEndSessions(entry.body);
    case EntryKind::kTick:
      return Payload();
    case EntryKind::kExpireKeys:
      return ApplyExpireKeys(entry.body);
    case EntryKind::kOwnSlots:
      return ApplyOwnSlots(entry.body);
    case EntryKind::kRaiseLevel:
      return ApplyRaiseLevel(entry.body);
    case EntryKind::kHashCheck:
      staged_hash_point_ = state_->system.applied_index;
      return Payload();
    case EntryKind::kHashVerdict:
      return ApplyHashVerdict(entry.body);
    case EntryKind::kMoveStep:
      return ApplyMove(entry.body);
  }
  return Payload(Refuse(wire::BatchCode::kMalformed));
}

absl::StatusOr<Payload> ShardState::ApplyStampedBatch(std::string_view body) {
  const absl::StatusOr<BatchStamp> stamp = TakeBatchStamp(&body);
  if (!stamp.ok() || state_->system.apply_level < redis::kBudgetLevel) {
    return Payload(Refuse(wire::BatchCode::kMalformed));
  }
  return ApplyBatch(body, *stamp);
}

absl::StatusOr<Payload> ShardState::ApplyBatch(std::string_view bytes, const BatchStamp& stamp) {
  auto header = wire::DecodeBatchHeader(bytes);
  const bool too_new =
      wire::HasDatabases(bytes) && state_->system.apply_level < redis::kCollectionLevel;
  if (!header.ok() || too_new) return Payload(Refuse(wire::BatchCode::kMalformed));
  // Without a session a write could apply twice: only reads do without one, and they are not
  // logged.
  if (header->session == 0 || header->seq == 0) {
    return Payload(Refuse(wire::BatchCode::kMalformed, *header));
  }
  using Admission = Sessions::Admission;
  switch (state_->sessions.Admit(header->session, header->seq)) {
    case Admission::kExpired:
      return Payload(Refuse(wire::BatchCode::kExpired, *header));
    case Admission::kGap:
      return Payload(
          Refuse(wire::BatchCode::kGap, *header, state_->sessions.Last(header->session)));
    case Admission::kTrimmed:
      return Payload(Refuse(wire::BatchCode::kTrimmed, *header));
    case Admission::kRepeat: {
      ++apply_counts_.repeats;
      KDB_ASSIGN_OR_RETURN(std::string reply,
                           KDB_MUTANT(repeat_executes_again)
                               ? ExecuteNext(*header, bytes, stamp)
                               : Sessions::StoredReply(header->session, header->seq, overlay_));
      return Payload(std::move(reply));
    }
    case Admission::kNext:
      break;
  }
  KDB_ASSIGN_OR_RETURN(std::string reply, ExecuteNext(*header, bytes, stamp));
  state_->sessions.Record(*header, reply, state_->system.log_time_ms, overlay_);
  return Payload(std::move(reply));
}

// A batch with a good head and a bad body takes its number: a session must be able to go on behind
// it.
absl::StatusOr<std::string> ShardState::ExecuteNext(const wire::BatchHeader& header,
                                                    std::string_view bytes,
                                                    const BatchStamp& stamp) {
  auto batch = wire::DecodeBatch(bytes);
  exec::Environment env = WriteEnvironment();
  if (!batch.ok() || (!exec::HasBudgets(env) && NeedsBudgets(*batch))) {
    return Refuse(wire::BatchCode::kMalformed, header);
  }
  env.limits.max_op_bytes = stamp.max_op_bytes;
  env.calendar = exec::LogCalendar::RightFrom(stamp.right_from_ms);
  auto subscribers = [&stamp] { return std::string(stamp.subscribers); };
  if (!stamp.subscribers.empty()) env.subscribers.emplace(subscribers);
  wire::BatchReplyBuilder results;
  results.Start(header.session, header.seq, state_->system.log_time_ms);
  KDB_RETURN_IF_ERROR(RunOps(*batch, env, results));
  ++apply_counts_.batches[static_cast<size_t>(wire::BatchCode::kExecuted)];
  return results.Finish();
}

absl::Status ShardState::RunOps(const wire::Batch& batch, exec::Environment& env,
                                wire::BatchReplyBuilder& results) {
  const bool moves = env.level >= redis::kMoveLevel;
  OpRunner runner(state_->slots.ownership(), env, apply_counts_.results,
                  {.slots = &state_->slots,
                   .max_written_bytes = options_.max_batch_written_bytes,
                   .log_time_ms = &state_->system.log_time_ms,
                   .refused = moves ? &state_->sessions.Refused(batch.header.session) : nullptr});
  const size_t limit = options_.max_batch_reply_bytes;
  int64_t steps = 0;
  bool began = false;  // the first op that could be deferred always runs
  overlay_.Mark();
  LookAhead look_ahead(overlay_, batch.ops);
  for (size_t i = 0; i < batch.ops.size(); ++i) {
    look_ahead.Reach(i);
    const wire::Op& op = batch.ops[i];
    const bool spent =
        began && (steps >= options_.batch_budget_steps ||
                  results.bytes() + exec::BatchBytes(env) >= options_.batch_budget_bytes);
    if (spent && op.may_defer) {
      runner.Defer(results);
    } else if (results.bytes() >= limit) {
      results.AddResult({.code = wire::ResultCode::kFailed, .reply = kReplyTooLarge});
    } else if (overlay_.bytes_since_mark() >= options_.max_batch_written_bytes) {
      results.AddResult({.code = wire::ResultCode::kFailed, .reply = kWritesTooMuch});
    } else {
      KDB_RETURN_IF_ERROR(runner.Run(op, limit - results.bytes(), results));
      steps += env.usage.steps;
      began |= op.may_defer;
    }
  }
  staged_steps_ += steps;
  // A script's memory, or what was rolled back, is free now. The write needs room of its own.
  if (steps >= kStepsOfMuchMemory) ReturnFreePages();
  return absl::OkStatus();
}

// The number is the entry's index: unique in the group, and the same on every replica.
Payload ShardState::ApplyOpenSession() {
  OpenedSession opened{.session = state_->system.applied_index,
                       .log_time_ms = state_->system.log_time_ms};
  if (!state_->sessions.Open(opened.session, opened.log_time_ms)) opened.session = 0;
  return Payload(EncodeOpenedSession(opened));
}

Payload ShardState::ApplyEndSessions(std::string_view body) {
  auto sessions = DecodeSessions(body);
  if (!sessions.ok()) return Payload(Refuse(wire::BatchCode::kMalformed));
  for (uint64_t session : *sessions) state_->sessions.Close(session, overlay_);
  return Payload();
}

absl::StatusOr<Payload> ShardState::ApplyExpireKeys(std::string_view body) {
  auto step = DecodeExpireKeys(body);
  if (!step.ok()) return Payload(Refuse(wire::BatchCode::kMalformed));
  exec::Environment env = WriteEnvironment();
  shard::Slot next = step->from;
  KDB_ASSIGN_OR_RETURN(size_t deleted, exec::DeleteExpired(env, step->limit, &next));
  KDB_ASSIGN_OR_RETURN(const bool garbage, exec::CollectGarbage(env, kGarbagePagesPerStep));
  if (deleted < step->limit && !garbage) return Payload();
  return Payload(EncodeExpireKeys({.from = next, .limit = step->limit}));
}

Payload ShardState::ApplyOwnSlots(std::string_view body) {
  auto own = DecodeOwnSlots(body);
  if (!own.ok()) return Payload(Refuse(wire::BatchCode::kMalformed));
  std::vector<shard::Slot> refused = state_->slots.Own(*own, state_->system.apply_level);
  if (refused.empty()) return Payload();
  return Payload(fmt::format("a later epoch or assignment was seen for slots {}",
                             shard::FormatSlots(refused)));
}

Payload ShardState::ApplyMove(std::string_view body) {
  auto step = DecodeMoveStep(body);
  if (!step.ok() || state_->system.apply_level < redis::kMoveLevel) {
    return Payload(Refuse(wire::BatchCode::kMalformed));
  }
  const raft::Index index = state_->system.applied_index;
  return Payload(EncodeStepResult(
      {.index = index, .accepted = ApplyMoveStep(*step, index, state_->slots, overlay_)}));
}

absl::StatusOr<Payload> ShardState::ApplyRaiseLevel(std::string_view body) {
  auto level = DecodeRaiseLevel(body);
  if (!level.ok()) return Payload(Refuse(wire::BatchCode::kMalformed));
  if (*level > options_.known_apply_level) {
    return Halt(fmt::format("apply level {} is not supported, only up to {}", *level,
                            options_.known_apply_level));
  }
  uint32_t& in_force = state_->system.apply_level;
  in_force = std::max(in_force, *level);
  return Payload(EncodeRaiseLevel(in_force));
}

Payload ShardState::ApplyHashVerdict(std::string_view body) {
  auto verdict = DecodeStateHash(body);
  if (!verdict.ok()) return Payload(Refuse(wire::BatchCode::kMalformed));
  if (hash_listener_ != nullptr) hash_listener_->OnHashVerdict(*verdict);
  return Payload();
}

// Skipping the entry would make this replica's state another than that of those that know it.
absl::Status ShardState::Halt(std::string_view why) const {
  return absl::FailedPreconditionError(
      fmt::format("log entry {} was written by a newer release: {}. This replica stops before it, "
                  "because skipping it would make the replicas differ: run the newer release here",
                  state_->system.applied_index, why));
}

void ShardState::ApplyMembership(const raftnode::CommittedEntry& committed) {
  if (committed.membership != nullptr) state_->membership = *committed.membership;
  state_->system.membership = raftnode::EncodeMembership(state_->membership);
}

std::string ShardState::Refuse(wire::BatchCode code, const wire::BatchHeader& header,
                               uint64_t last) {
  ++apply_counts_.batches[static_cast<size_t>(code)];
  return wire::BatchReplyBuilder::Refusal({.session = header.session,
                                           .seq = header.seq,
                                           .code = code,
                                           .last = last,
                                           .log_time_ms = state_->system.log_time_ms});
}

exec::Environment ShardState::WriteEnvironment() {
  return {.reader = overlay_,
          .writer = &overlay_,
          .hash_seed = group_.hash_seed,
          .owned = state_->slots.ownership().owned,
          .counts = state_->slots,
          .limits = options_.limits,
          .now_ms = state_->system.log_time_ms,
          .rev = &state_->system.rev,
          .level = state_->system.apply_level,
          .expiries = &state_->expiries,
          .outbox = &outbox_,
          .scripts = &scripts_};
}

}  // namespace kdb::kv
