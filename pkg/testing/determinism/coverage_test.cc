#include "pkg/testing/determinism/coverage_test.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "pkg/base/apply_levels.h"
#include "pkg/base/coding.h"
#include "pkg/redis/script_keys.h"
#include "pkg/testing/commands/command_drawer.h"
#include "pkg/wire/loan.h"

namespace kdb::determinism {
namespace {

constexpr char kTooWideError[] = "(op-memory) for its keys, values and events";
// A part of the error of each limit.
constexpr std::string_view kLimitErrors[] = {
    "string exceeds maximum allowed size",
    "ERR the reply would be too large",
    "its replies are too large together",
    "its commands write too much together",
    "the replies of the commands before it are too large",
    "the commands before it write too much",
    "(op-memory); use fewer elements",
    kTooWideError,
    "the writes and replies of one step would take more",
    "its writes and messages take more",
    "MiB of memory",
    "steps of one command",
    "million steps together",
    "the script was stopped: it needs more than 100000 steps",
    "the cursor is damaged",
    "is full (limit",
};
constexpr wire::ResultCode kResults[] = {
    wire::ResultCode::kMoved,     wire::ResultCode::kNotOwner,   wire::ResultCode::kFrozen,
    wire::ResultCode::kLate,      wire::ResultCode::kByIndex,    wire::ResultCode::kDeferred,
    wire::ResultCode::kPublished, wire::ResultCode::kUnfinished, wire::ResultCode::kHeld,
    wire::ResultCode::kNeeds};
constexpr std::pair<wire::LoanKind, wire::LoanCode> kLoanAnswers[] = {
    {wire::LoanKind::kLend, wire::LoanCode::kDone},
    {wire::LoanKind::kLend, wire::LoanCode::kBusy},
    {wire::LoanKind::kReturn, wire::LoanCode::kDone},
    {wire::LoanKind::kAsk, wire::LoanCode::kDone},
    {wire::LoanKind::kAsk, wire::LoanCode::kBusy},
    {wire::LoanKind::kAsk, wire::LoanCode::kGone},
    {wire::LoanKind::kForget, wire::LoanCode::kDone},
    {wire::LoanKind::kClaim, wire::LoanCode::kDone},
    {wire::LoanKind::kRelease, wire::LoanCode::kDone}};
constexpr wire::LoanCode kRunAnswers[] = {wire::LoanCode::kDone, wire::LoanCode::kNeeds,
                                          wire::LoanCode::kGone};
constexpr wire::BatchCode kRefusals[] = {wire::BatchCode::kGap, wire::BatchCode::kExpired,
                                         wire::BatchCode::kTrimmed, wire::BatchCode::kMalformed};
constexpr char kStepLimit[] = "an expiry step that reaches its limit";
constexpr char kStepBudget[] = "an expiry step that reaches its budget";
constexpr char kStepGarbage[] = "an expiry step that leaves garbage";
constexpr char kWatchHolds[] = "a transaction whose WATCH holds";
constexpr char kWatchFails[] = "a transaction whose WATCH fails";
constexpr char kCopyEnds[] = "a copy that ends after several steps";
constexpr char kCopyRestarts[] = "a copy that starts again";
constexpr char kCopyLapses[] = "a copy that lapses";
constexpr char kCopyMoves[] = "a move of a slot with an open copy";
constexpr char kRemovalEnds[] = "a removal that ends after several steps";
constexpr char kScriptKeys[] = "a report of the keys of a script";
constexpr char kMeetsLoan[] = "an op that meets a lent slot";
constexpr char kReturnsChanges[] = "a return with changes";
constexpr char kPartialGrant[] = "a lend that gets some of its keys";
constexpr char kRefusedKeys[] = "a lend that waits for a key";
constexpr char kKeyRunCommits[] = "a run with key locks that commits";
constexpr char kMergesCounts[] = "a return of keys that changes counts";
constexpr char kHeldKey[] = "a key that is due and outlives an expiry step";
constexpr char kEviction[] = "a measurement that evicts keys";
constexpr char kStreamedEvent[] = "an event that is appended to a stream";
constexpr char kLibraryState[] = "a function that changes the state of its library";

// The first number in the cursor of a copy.
uint64_t GenerationOf(std::string_view cursor) { return ByteReader(cursor).Varint(); }

std::string NameOf(wire::ResultCode code) {
  return fmt::format("result code {}", static_cast<int>(code));
}
std::string NameOf(wire::BatchCode code) {
  return fmt::format("batch code {}", static_cast<int>(code));
}
std::string NameOf(wire::LoanKind kind, wire::LoanCode code) {
  return fmt::format("loan op {} with code {}", static_cast<int>(kind), static_cast<int>(code));
}
std::string NameOf(wire::LoanCode code) {
  return fmt::format("run with code {}", static_cast<int>(code));
}
std::string NameOf(kv::EntryKind kind) {
  return fmt::format("entry kind {}", static_cast<int>(kind));
}

}  // namespace

Coverage::Coverage(uint32_t level)
    : rows_(testing::ShardRows()), others_{kStepLimit,      kStepBudget, kStepGarbage,
                                           kWatchHolds,     kWatchFails, kCopyEnds,
                                           kCopyRestarts,   kCopyLapses, kCopyMoves,
                                           kRemovalEnds,    kScriptKeys, kMeetsLoan,
                                           kReturnsChanges, kHeldKey,    kLibraryState,
                                           kEviction} {
  std::erase_if(rows_, [level](const redis::Command* row) {
    return row->level > level || testing::AlwaysFails(*row);
  });
  for (const std::string_view error : kLimitErrors) others_.emplace(error);
  if (level < kWideWriteLevel) others_.erase(kTooWideError);
  for (const wire::ResultCode code : kResults) others_.insert(NameOf(code));
  if (level >= kThrottleLevel) others_.insert(NameOf(wire::ResultCode::kThrottled));
  if (level >= kEventStreamLevel) others_.insert(kStreamedEvent);
  if (level >= kKeyLockLevel) {
    others_.insert({NameOf(wire::ResultCode::kLocked), kPartialGrant, kRefusedKeys, kKeyRunCommits,
                    kMergesCounts});
  }
  for (const wire::BatchCode code : kRefusals) others_.insert(NameOf(code));
  for (const auto& [kind, code] : kLoanAnswers) others_.insert(NameOf(kind, code));
  for (const wire::LoanCode code : kRunAnswers) others_.insert(NameOf(code));
  for (int kind = 1; kind <= static_cast<int>(kv::kLastEntryKind); ++kind) {
    others_.insert(NameOf(static_cast<kv::EntryKind>(kind)));
  }
  if (level < kStandbyLevel) others_.erase(NameOf(kv::EntryKind::kSetRole));
}

void Coverage::NoteKind(kv::EntryKind kind) { others_.erase(NameOf(kind)); }

void Coverage::NoteBatch(const std::vector<wire::Op>& ops, const wire::BatchReply& reply) {
  others_.erase(NameOf(reply.code));
  if (reply.results.size() != ops.size()) return;
  for (size_t i = 0; i < ops.size(); ++i) NoteResult(ops[i], reply.results[i]);
}

void Coverage::NoteResult(const wire::Op& op, const wire::Result& result) {
  others_.erase(NameOf(result.code));
  if (result.lent) others_.erase(kMeetsLoan);
  NoteLoanOp(op, result.reply);
  if (!op.cursor.empty()) NoteStep(op, result);
  if (!redis::DecodeScriptKeys(result.script_keys).written.empty()) others_.erase(kScriptKeys);
  if (result.reply.starts_with('-')) {
    for (const std::string_view error : kLimitErrors) {
      if (result.reply.find(error) != std::string_view::npos) others_.erase(std::string(error));
    }
    return;
  }
  if (result.code != wire::ResultCode::kReply && result.code != wire::ResultCode::kPublished) {
    return;
  }
  if (!op.watches.empty()) {
    const bool null = result.reply == "*-1\r\n" || result.reply == "_\r\n";
    others_.erase(null ? kWatchFails : kWatchHolds);
  }
  const redis::Command* row = nullptr;
  if (op.kind == wire::OpKind::kSingle && redis::Resolve(op.commands[0], &row).ok()) {
    std::erase(rows_, row);
  }
}

void Coverage::NoteLoanOp(const wire::Op& op, std::string_view reply) {
  if (wire::IsLoanOp(op, wire::kRunCommand)) {
    const wire::LoanCode code = wire::DecodeLoanMessage<wire::RunAnswer>(reply).value().code;
    others_.erase(NameOf(code));
    const bool by_keys =
        wire::DecodeLoanMessage<wire::Run>(op.commands[0][1]).value().keys.has_value();
    if (by_keys && code == wire::LoanCode::kDone) others_.erase(kKeyRunCommits);
  } else if (wire::IsLoanOp(op, wire::kLoanCommand)) {
    const auto loan = wire::DecodeLoanMessage<wire::LoanOp>(op.commands[0][1]).value();
    const auto answer = wire::DecodeLoanMessage<wire::LoanAnswer>(reply).value();
    others_.erase(NameOf(loan.kind, answer.code));
    NoteKeyLoan(loan, answer);
    const auto outcome = wire::DecodeLoanMessage<wire::Outcome>(loan.outcome);
    if (answer.code == wire::LoanCode::kDone && outcome.ok() && !outcome->changes.empty()) {
      others_.erase(kReturnsChanges);
    }
  }
}

void Coverage::NoteKeyLoan(const wire::LoanOp& op, const wire::LoanAnswer& answer) {
  if (op.kind == wire::LoanKind::kLend && op.keys) {
    if (answer.code == wire::LoanCode::kBusy) others_.erase(kRefusedKeys);
    if (answer.body.empty()) return;
    key_loans_.insert(op.id);
    if (!answer.refused.empty()) others_.erase(kPartialGrant);
  } else if (op.kind == wire::LoanKind::kReturn && key_loans_.erase(op.id) > 0) {
    const auto outcome = wire::DecodeLoanMessage<wire::Outcome>(op.outcome);
    if (answer.code == wire::LoanCode::kDone && outcome.ok() && !outcome->slots.empty()) {
      others_.erase(kMergesCounts);
    }
  }
}

void Coverage::NoteStep(const wire::Op& op, const wire::Result& result) {
  const bool copies = redis::FindCommand(op.commands[0][0])->is(redis::kCopiesInSteps);
  if (result.code == wire::ResultCode::kUnfinished) {
    if (copies && GenerationOf(result.reply) != GenerationOf(op.cursor)) {
      others_.erase(kCopyRestarts);
    }
  } else if (result.code == wire::ResultCode::kReply && !result.reply.starts_with('-') &&
             result.reply != ":0\r\n") {
    others_.erase(copies ? kCopyEnds : kRemovalEnds);
  }
}

void Coverage::NoteLapsedCopy() { others_.erase(kCopyLapses); }

void Coverage::NoteMovedCopy() { others_.erase(kCopyMoves); }

void Coverage::NoteHeldKey() { others_.erase(kHeldKey); }

void Coverage::NoteEviction() { others_.erase(kEviction); }

void Coverage::NoteStreamedEvent() { others_.erase(kStreamedEvent); }

void Coverage::NoteLibraryState() { others_.erase(kLibraryState); }

void Coverage::NoteUnfinishedStep(const kv::ExpireKeys& step, bool garbage) {
  if (garbage) return static_cast<void>(others_.erase(kStepGarbage));
  if (step.limit < kv::kMaxExpireKeys) return static_cast<void>(others_.erase(kStepLimit));
  if (step.budget_bytes != 0) others_.erase(kStepBudget);
}

std::vector<std::string> Coverage::Missing() const {
  std::vector<std::string> missing(others_.begin(), others_.end());
  for (const redis::Command* row : rows_) missing.emplace_back(row->name);
  return missing;
}

}  // namespace kdb::determinism
