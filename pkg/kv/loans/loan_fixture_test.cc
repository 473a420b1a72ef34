#include "pkg/kv/loans/loan_fixture_test.h"

#include <fmt/format.h>

#include "pkg/exec/keyspace/slot_audit.h"
#include "pkg/kv/moves/move_step.h"

namespace kdb::kv {

LoanGroup::LoanGroup(uint64_t gid, const ShardOptions& options, const SlotOwners& owner,
                     uint32_t level)
    : replica(options, gid) {
  std::vector<shard::Slot> slots;
  for (shard::Slot slot = 0; slot < shard::kSlots; ++slot) {
    if (owner(slot) == gid) slots.push_back(slot);
  }
  log.RaiseLevel(level);
  log.Own(std::move(slots));
  OpenSession();
}

std::string_view LoanGroup::Apply() {
  const std::vector<Payload> results = replica.CatchUp(log.log());
  return kept_.emplace_back(results.at(results.size() - 1).view());
}

void LoanGroup::OpenSession() {
  header.session = log.Add(EntryKind::kOpenSession);
  header.seq = 0;
  Apply();
}

wire::BatchReply LoanGroup::Send(const std::vector<wire::Op>& ops) {
  header.ack_below = ++header.seq;
  log.Add(EntryKind::kStampedBatch,
          EncodeBatchStamp({.right_from_ms = calendar.right_from_ms(), .max_op_bytes = op_memory}) +
              EncodedBatch(header, ops));
  return wire::DecodeBatchReply(Apply()).value();
}

wire::Result LoanGroup::Read(const wire::Op& op) {
  const std::string batch = EncodedBatch(
      {.may_step = true, .may_borrow = header.may_borrow, .may_throttle = header.may_throttle},
      {op});
  auto now = [this] { return log.now_ms; };
  kept_.push_back(replica.state().Read(batch, 2, now, {.calendar = calendar}).value().reply);
  return wire::DecodeBatchReply(kept_.back()).value().results.at(0);
}

std::string LoanGroup::Run(wire::Op op) {
  op.resume = true;
  return Text(Send({op}).results.at(0));
}

std::string LoanGroup::Text(const wire::Result& result) {
  if (result.lent) return fmt::format("lent {}", *result.lent);
  if (result.code == wire::ResultCode::kFrozen) return "frozen";
  if (result.code == wire::ResultCode::kLocked) return "locked";
  if (result.code == wire::ResultCode::kNeeds) return "needs";
  if (result.code == wire::ResultCode::kLate) return "late";
  if (result.reply.empty()) return fmt::format("code {}", static_cast<int>(result.code));
  return std::string(result.reply);
}

std::string_view LoanGroup::Reply(const wire::Op& op) {
  return wire::IsLoanOp(op, wire::kFetchCommand) ? Read(op).reply : Send({op}).results.at(0).reply;
}

wire::LoanAnswer LoanGroup::Loan(const wire::LoanOp& op) {
  const std::string argument = wire::EncodeLoanMessage(op);
  const bool reads = op.kind == wire::LoanKind::kFetch;
  const wire::Op sent = SlotlessOp({reads ? wire::kFetchCommand : wire::kLoanCommand, argument});
  return wire::DecodeLoanMessage<wire::LoanAnswer>(Reply(sent)).value();
}

void LoanGroup::Expire(int64_t ms) {
  log.now_ms += ms;
  log.Add(EntryKind::kExpireKeys, EncodeExpireKeys({.limit = kMaxExpireKeys}));
  Apply();
}

void LoanGroup::Freeze(shard::Slot slot) {
  const uint64_t attempt =
      log.Add(EntryKind::kMoveStep, EncodeMoveStep({MoveStep::Kind::kExport, 10, 0, 9, {slot}}));
  log.Add(EntryKind::kMoveStep, EncodeMoveStep({MoveStep::Kind::kFreeze, 10, attempt, 0, {slot}}));
  EXPECT_TRUE(DecodeStepResult(Apply()).value().accepted);
}

std::map<std::string, std::string> LoanGroup::Records(shard::Slot slot) {
  std::map<std::string, std::string> records;
  const KeyRange range = RecordsOfSlot(slot);
  const auto it = replica.engine().NewIterator(range.lower, range.upper);
  for (it->SeekToFirst(); it->Valid(); it->Next()) records.emplace(it->key(), it->value());
  return records;
}

absl::Status LoanGroup::Audit(shard::Slot slot) {
  exec::SlotAudit audit;
  for (const auto& [key, value] : Records(slot)) audit.Add(key, value);
  const SlotCounts counts = (*replica.state().ReadSlots().value().counts)[slot];
  return audit.Check(slot, counts.keys, counts.expires);
}

uint64_t LoanTest::Owner(shard::Slot slot) {
  if (slot == shard::SlotOf("{a}") || slot == shard::SlotOf("{c}")) return 1;
  if (slot == shard::SlotOfDatabase(1)) return 1;
  return slot == shard::SlotOf("{b}") ? 2 : kHome;
}

TestRound LoanTest::Round(const std::vector<wire::Op>& ops) {
  auto send = [this](uint64_t gid, const wire::Op& op) {
    return std::string(Group(gid).Reply(op));
  };
  return {NewId(), ops, Owner, send};
}

std::vector<std::string> LoanTest::Results(const TestRound& round) {
  const auto reply = wire::DecodeBatchReply(round.answer.results);
  if (!reply.ok()) return {fmt::format("run code {}", static_cast<int>(round.answer.code))};
  std::vector<std::string> texts;
  for (const wire::Result& result : reply->results) texts.push_back(LoanGroup::Text(result));
  return texts;
}

std::string LoanTest::Across(const wire::Op& op) {
  TestRound round = Round({op});
  EXPECT_EQ(round.Commit(), wire::LoanCode::kDone);
  round.Finish();
  ExpectSettled();
  return Results(round).at(0);
}

wire::LoanAnswer LoanTest::Lend(const wire::LoanId& id, std::string_view key,
                                const wire::Claimant& claimant) {
  const shard::Slot slot = shard::SlotOf(key);
  return a_.Loan({.kind = wire::LoanKind::kLend,
                  .id = id,
                  .claimant = claimant,
                  .slots = {slot},
                  .wants = {{.slot = slot, .key = key}}});
}

void LoanTest::Abort(const wire::LoanId& id) {
  EXPECT_EQ(a_.Loan({.kind = wire::LoanKind::kReturn, .id = id}).code, wire::LoanCode::kDone);
}

void LoanTest::ExpectSettled() {
  for (LoanGroup* group : {&a_, &b_, &home_}) {
    const LoanBook book = group->Book();
    EXPECT_TRUE(book.loans.empty() && book.decisions.empty() && book.AffectedSlots().none());
    for (const shard::Slot slot : {slot_a_, shard::SlotOf("{b}"), slot_c_, slot_h_}) {
      EXPECT_EQ(group->Audit(slot), absl::OkStatus());
    }
  }
}

wire::Op LoanTest::Eval(std::string_view text, const std::vector<std::string_view>& keys) {
  constexpr std::string_view kDigits = "0123456789";
  wire::CommandArgs args = {"EVAL", text, kDigits.substr(keys.size(), 1)};
  args.insert(args.end(), keys.begin(), keys.end());
  return ArgumentsOp(std::move(args), 0);
}

void LoanTest::Fill(LoanGroup& group, std::string line, int count) {
  for (int i = 1; i <= count; ++i) line += fmt::format(" {}", i);
  EXPECT_EQ(group.Run(line).front(), ':');
}

}  // namespace kdb::kv
