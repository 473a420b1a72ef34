#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "pkg/base/check.h"
#include "pkg/base/free_memory.h"
#include "pkg/base/mutant.h"
#include "pkg/base/status.h"
#include "pkg/exec/keyspace/event_rule.h"
#include "pkg/kv/entry.h"
#include "pkg/kv/entry_executor.h"
#include "pkg/kv/shard_state.h"

namespace kdb::kv {
namespace {

// What is staged is in memory twice when it is written. Beyond this Commit comes first.
constexpr size_t kMaxStagedBytes = 4 << 20;
constexpr size_t kMaxPrefetchedKeyBytes = 512 << 10;

// An expiry step names no keys, so the prefetcher gets this entry in its place.
raft::Entry EntryThatReads(std::span<const exec::DueKey> keys, raft::Entry step) {
  wire::BatchBuilder batch;
  wire::Op op;
  for (const auto& [key, database] : keys) {
    if (batch.bytes() + key.size() > kMaxPrefetchedKeyBytes) break;
    op.commands = {{"type", key}};
    op.databases = {database};
    batch.AddOp(op);
  }
  step.data = Payload(EncodeEntry(EntryKind::kBatch, 0, batch.Finish({})));
  return step;
}

}  // namespace

absl::Status ShardState::Apply(std::span<const raftnode::CommittedEntry> entries,
                               std::vector<Payload>* results) {
  if (entries.empty()) return absl::OkStatus();
  KDB_RETURN_IF_ERROR(LoadAgain());
  const Clock::Duration began = stopwatch_.Monotonic();
  const size_t results_before = results->size();
  upcoming_ = entries;
  absl::Status status = Stage(entries, results);
  upcoming_ = {};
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
         (HasKind(bytes, EntryKind::kMoveStep) && !KDB_MUTANT(last_pass_before_freeze_visible));
}

absl::Status ShardState::Commit() {
  if (apply_counts_.entries == 0) return absl::OkStatus();
  const Clock::Duration began = stopwatch_.Monotonic();
  if (absl::Status status = Write(); !status.ok()) return Undo(status);
  dirty_.Note(overlay_);
  const bool large = overlay_.bytes() > 2 * kMaxStagedBytes || batch_->bytes() > kMaxStagedBytes;
  overlay_.Clear();
  // After the overlay: the engine's write of a large batch starts now. A huge one is flushed here,
  // and reads wait for that too, because a large reply needs the same memory.
  batch_->Clear();
  if (large) ReturnFreePages();
  Publish();
  if (lookups_ != nullptr) lookups_->Write();
  metrics_.OnWritten(apply_counts_, stats(), stopwatch_.Monotonic() - began);
  apply_counts_ = {};
  raft::Index point = std::exchange(staged_hash_point_, 0);
  if (point != 0 && hash_listener_ != nullptr) {
    if (staged_report_only_) {
      hash_listener_->OnReportPoint(point, engine_.NewSnapshot());
    } else {
      hash_listener_->OnHashPoint(point, engine_.NewSnapshot());
    }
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
    if (staged_steps_ >= rules_.batch_budget_steps) break;  // the results so far go out first
    KDB_ASSIGN_OR_RETURN(Payload result, ApplyEntry(committed));
    // Expiry forgets its bound for a slot that is not served, and a restart would bring it back.
    for (shard::Slot slot : state_->slots.TakeNewlyOwned()) {
      KDB_RETURN_IF_ERROR(state_->LookForExpiries(overlay_, slot));
      KDB_RETURN_IF_ERROR(state_->LookAtDatabase(overlay_, slot));
    }
    results->push_back(std::move(result));
    ++apply_counts_.entries;
    if (!upcoming_.empty()) upcoming_ = upcoming_.subspan(1);
  }
  return state_->streamed.any() && !opens_damaged_slots_ ? ShowLostEvents() : absl::OkStatus();
}

// The count is read from the rule, because the outcome of a cross-shard transaction changes it too.
absl::Status ShardState::ShowLostEvents() {
  for (uint8_t database = 1; database < redis::kDatabases; ++database) {
    if (!state_->streamed[database]) continue;
    KDB_ASSIGN_OR_RETURN(const auto record, exec::ReadEventRule(overlay_, database));
    if (record) metrics_.SetLostEvents(database, record->lost);
  }
  return absl::OkStatus();
}

absl::Status ShardState::Write() {
  SlotsView slots = PublishedSlots();
  if (slots.hold != nullptr && *slots.hold != state_->hold) slots.hold = nullptr;
  const bool changed = state_->slots.changed() || state_->ledger.changed() || slots.hold == nullptr;
  if (state_->slots.changed()) slots.counts = nullptr;
  if (state_->ledger.changed()) slots.loans = nullptr;
  if (state_->slots.ownership_changed()) slots.ownership = nullptr;
  changed_keys_.Note(overlay_, state_->system.applied_index, engine_);
  overlay_.LendTo(*batch_);
  state_->slots.WriteChanged(*batch_);
  state_->sessions.WriteChanged(*batch_);
  state_->ledger.WriteChanged(*batch_);
  batch_->Put(storage::SystemRecordKey(), storage::EncodeSystemRecord(state_->system));
  // In this order for readers: see NewView.
  if (changed) PublishSlots(slots);
  committed_log_time_ms_ = std::max(state_->system.log_time_ms, committed_log_time_ms_.load());
  dirty_.BeginWrite(engine_);
  KDB_RETURN_IF_ERROR(engine_.Write(*batch_));
  if (!changed) return absl::OkStatus();
  if (slots.ownership == nullptr) {
    slots.ownership = std::make_shared<Ownership>(state_->slots.ownership());
  }
  if (slots.counts == nullptr) slots.counts = std::make_shared<AllCounts>(state_->slots.counts());
  if (slots.loans == nullptr) slots.loans = std::make_shared<LoanBook>(state_->ledger.book());
  if (slots.hold == nullptr) slots.hold = std::make_shared<exec::ExpiryHold>(state_->hold);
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
  std::optional<absl::StatusOr<DecodedEntry>> decoded;
  if (entry.type == raft::EntryType::kNormal && !entry.data.empty()) {
    decoded = DecodeEntry(entry.data.view());
    KDB_RETURN_IF_ERROR(CheckKnown(*decoded));
  }
  const auto on_due = [&](std::span<const exec::DueKey> keys) {
    if (!keys.empty() && DiskIsSlow()) prefetch_(EntryThatReads(keys, entry));
  };
  EntryExecutor executor({rules_, group_, *state_, overlay_, scripts_, outbox_, apply_counts_,
                          carried_, on_due, local_.load});
  KDB_ASSIGN_OR_RETURN(Payload result, executor.Execute(decoded ? &*decoded : nullptr));
  staged_steps_ += executor.steps();
  // Checks and verdicts have a result only if they are malformed.
  if (decoded && decoded->ok() && result.empty()) TellListeners(**decoded);
  return result;
}

absl::Status ShardState::CheckKnown(const absl::StatusOr<DecodedEntry>& entry) const {
  if (absl::IsUnimplemented(entry.status())) return Halt(std::string(entry.status().message()));
  if (!entry.ok() || entry->kind != EntryKind::kRaiseLevel) return absl::OkStatus();
  const absl::StatusOr<uint32_t> level = DecodeRaiseLevel(entry->body);
  if (!level.ok() || *level <= local_.known_apply_level) return absl::OkStatus();
  return Halt(fmt::format("apply level {} is not supported, only up to {}", *level,
                          local_.known_apply_level));
}

void ShardState::TellListeners(const DecodedEntry& entry) {
  const storage::SystemRecord& system = state_->system;
  if (entry.kind == EntryKind::kHashCheck) {
    staged_hash_point_ = system.applied_index;
    staged_report_only_ = entry.body == kReportOnly;
  }
  if (entry.kind == EntryKind::kHashVerdict && hash_listener_ != nullptr) {
    hash_listener_->OnHashVerdict(DecodeStateHash(entry.body).value());
  }
  if (entry.kind == EntryKind::kDigestCheck && digest_listener_ != nullptr) {
    digest_listener_->OnDigestPoint({.index = system.applied_index, .digest = system.digest});
    digest_listener_->OnDigestsAgreed(DecodeDigestCheck(entry.body));
  }
  if (entry.kind == EntryKind::kDigestVerdict && digest_listener_ != nullptr) {
    digest_listener_->OnDigestVerdict(DecodeDigestVerdict(entry.body).value());
  }
}

// Skipping the entry would make this replica's state another than that of those that know it.
absl::Status ShardState::Halt(std::string_view why) const {
  return absl::FailedPreconditionError(
      fmt::format("log entry {} was written by a newer release: {}. This replica stops before it, "
                  "because skipping it would make the replicas differ: run the newer release here",
                  state_->system.applied_index, why));
}

void ShardState::ApplyMembership(const raftnode::CommittedEntry& committed) {
  if (committed.membership != nullptr) membership_ = *committed.membership;
  state_->system.membership = raftnode::EncodeMembership(membership_);
}

}  // namespace kdb::kv
