#include "pkg/kv/golden/round_player_test.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "pkg/base/status.h"
#include "pkg/kv/loans/ledger_records.h"
#include "pkg/kv/loans/lender.h"

namespace kdb::kv::golden {
namespace {

constexpr int64_t kRoundMs = 1000;  // from the beginning of a round to its deadline

void TakeStep(std::string_view step, TestRound& round) {
  const wire::LoanId& id = round.run.id;
  if (step == "borrow") {
    round.Borrow();
  } else if (step == "run") {
    round.Run();
  } else if (step == "commit") {
    round.Commit();
  } else if (step == "ask") {
    round.Send(id.home, {.kind = wire::LoanKind::kAsk, .id = id, .lender = LoanPeers::kLender});
  } else if (step == "return") {
    round.Return(kTestGid);
  } else if (step == "finish") {
    round.Finish();
  } else {
    ADD_FAILURE() << "no such step: " << step;
  }
}

std::string SlotsText(const exec::SlotSet& slots) {
  if (slots.count() > 6) return fmt::format("{} slots", slots.count());
  std::string text = "slot";
  for (shard::Slot slot = 0; slot < shard::kSlots; ++slot) {
    if (slots[slot]) text += fmt::format(" {}", slot);
  }
  return text;
}

}  // namespace

std::string RoundPlayer::PlayRound(const Line& line, const std::vector<wire::Op>& ops) {
  std::optional<TestRound>& round = rounds_[std::string(line.Text("name", ""))];
  if (line.Has("home")) Begin(line, ops, round);
  for (const std::string_view step : Split(",", line.Text("do"))) TakeStep(step, round.value());
  return std::exchange(text_, {});
}

void RoundPlayer::Begin(const Line& line, const std::vector<wire::Op>& ops,
                        std::optional<TestRound>& round) {
  if (line.Has("peers_ahead")) {
    Peers().PutAhead(log_.now_ms, line.Number("peers_ahead", int64_t{0}));
  }
  Peers().skew_ms = line.Number("peers_skew", Peers().skew_ms);
  const uint64_t home = line.Number("home", kTestGid);
  const wire::LoanId id{home, Peers().LogTimeOf(home, log_.now_ms + kRoundMs), 1, log_.Last()};
  round.emplace(id, ops, LoanPeers::Owner,
                [this](uint64_t gid, const wire::Op& op) { return Send(gid, op); });
  wire::Run& run = round->run;
  run.claimant = ClaimantOf(line, {id.low, id.deadline_ms});
  run.no_room = line.Has("full");
  run.expires_in_order = line.Has("in_order");
  if (line.Has("home_level")) round->home_level = line.Number("home_level", uint32_t{0});
  if (line.Has("proxy_level")) run.proxy_level = line.Number("proxy_level", uint32_t{0});
  if (line.Has("steps")) run.steps.assign(ops.size(), line.Number("steps", int64_t{0}));
  if (line.Has("lock")) round->LockKeys(/*waits=*/line.Text("lock") == "all");
  if (line.Has("clients")) run.clients.clear();
  for (const std::string_view client : Split(",", line.Text("clients", ""))) {
    run.clients.push_back(std::stoul(std::string(client)));
  }
}

wire::Claimant RoundPlayer::ClaimantOf(const Line& line, const wire::Claimant& otherwise) const {
  return {line.Number("claimant", otherwise.id),
          line.Has("deadline") ? log_.now_ms + line.Number("deadline", int64_t{0})
                               : otherwise.deadline_ms};
}

std::string RoundPlayer::PlayLoanOp(const Line& line) {
  wire::LoanOp op{.claimant = ClaimantOf(line, {})};
  if (line.kind() == "lend_pattern") {
    const shard::Slot slot = shard::SlotOf(line.rest());
    op.kind = wire::LoanKind::kLend;
    op.id = {LoanPeers::kHome, log_.now_ms + kRoundMs, 1, log_.Last()};
    op.slots = {slot};
    op.wants = {{.slot = slot, .kind = wire::WantKind::kMatches, .key = line.rest()}};
  } else {
    op.kind = line.kind() == "claim" ? wire::LoanKind::kClaim : wire::LoanKind::kRelease;
    op.keys = wire::KeyRequest{.ids = {shard::KeyIdOf(line.rest())}};
  }
  const std::string argument = wire::EncodeLoanMessage(op);
  Send(kTestGid, SlotlessOp({wire::kLoanCommand, argument}));
  return std::exchange(text_, {});
}

std::string RoundPlayer::PlayAtPeer(const Line& line, const std::vector<wire::Op>& ops) {
  const uint64_t gid = line.Number("gid", LoanPeers::kLender);
  std::string text;
  for (const wire::Op& op : ops) text += printer_.Entry(Peers().Reply(gid, op, log_.now_ms));
  return text;
}

std::string RoundPlayer::PlayLocks() {
  const LoanBook book = *replica_.state().ReadSlots().value().loans;
  std::string text;
  for (const auto& [id, loan] : book.loans) {
    text += fmt::format("locked for group {}: {}\n", id.home,
                        loan.keys.empty() ? SlotsText(loan.slots) : printer_.Keys(loan.keys.ids()));
  }
  for (const auto& [id, decision] : book.decisions) {
    text += fmt::format("decision for group {}\n", fmt::join(decision.lenders, " "));
  }
  text += ClaimsText();
  return text.empty() ? "none\n" : text;
}

// It leaves out the claims that have expired.
std::string RoundPlayer::ClaimsText() {
  std::map<uint64_t, exec::SlotSet> slots;  // both by claimant
  std::map<uint64_t, std::vector<shard::KeyId>> keys;
  auto add = [&](ByteReader& key, std::string_view bytes) -> absl::Status {
    KDB_ASSIGN_OR_RETURN(const LedgerValue value, DecodeLedgerValue(bytes));
    const bool on_key = value.version == LedgerVersion::kKeys;
    const auto slot = key.Big<shard::Slot>();
    const shard::KeyId id = on_key ? shard::FirstKeyIdOf(slot) | key.Big<uint32_t>() : 0;
    if (static_cast<int64_t>(value.numbers.at(2)) <= log_.now_ms) return absl::OkStatus();
    if (on_key) {
      keys[value.numbers[0]].push_back(id);
    } else {
      slots[value.numbers[0]].set(slot);
    }
    return absl::OkStatus();
  };
  EXPECT_EQ(ForEachLedgerRecord(replica_.engine(), LedgerRecord::kClaim, add), absl::OkStatus());
  std::string text;
  for (const auto& [id, set] : slots) text += fmt::format("{} claims {}\n", id, SlotsText(set));
  for (const auto& [id, ids] : keys) text += fmt::format("{} claims {}\n", id, printer_.Keys(ids));
  return text;
}

void RoundPlayer::DropPeers() {
  rounds_.clear();
  peers_.reset();
}

LoanPeers& RoundPlayer::Peers() {
  if (!peers_) peers_.emplace(ShardOptions(), replica_.state().stats().apply_level);
  return *peers_;
}

std::string RoundPlayer::Send(uint64_t gid, const wire::Op& op) {
  std::string reply;
  if (gid != kTestGid) {
    reply = Peers().Reply(gid, op, log_.now_ms);
  } else if (wire::IsLoanOp(op, wire::kFetchCommand)) {
    reply = Fetch(kTestGid, replica_.engine(), op.commands[0][1]).value();
  } else {
    reply = log_op_(op);
  }
  text_ += fmt::format("group {}, {}", gid, printer_.Loan(op, reply));
  return reply;
}

}  // namespace kdb::kv::golden
