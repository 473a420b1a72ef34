// For tests: commands across two groups, step by step. With slot locks, group 1 lends, and 2 is the
// home.
#pragma once

#include <algorithm>
#include <chrono>
#include <deque>
#include <string>
#include <vector>

#include "absl/strings/str_split.h"
#include "pkg/backup/history_test.h"
#include "pkg/backup/restore/fill.h"
#include "pkg/kv/loans/lender.h"
#include "pkg/kv/loans/test_round_test.h"
#include "pkg/wire/loan.h"

namespace kdb::backup {

class RoundsTest : public HistoryTest {
 protected:
  struct Attempt {
    wire::LoanId id;
    std::string parcel = {};
    std::string outcome = {};
  };

  std::string SendLoanOp(uint64_t gid, const wire::CommandArgs& command) {
    wire::Op op;
    op.commands.push_back(command);
    wire::BatchBuilder batch;
    batch.AddOp(op);
    const uint64_t seq = ++cluster_.group(gid).seq;
    const std::string reply = cluster_.Log(gid, kv::EntryKind::kBatch,
                                           batch.Finish({cluster_.group(gid).session, seq, seq,
                                                         /*may_step=*/true, /*may_borrow=*/true}));
    return std::string(wire::DecodeBatchReply(reply).value().results.at(0).reply);
  }
  // Returns the answer's body.
  std::string Tell(uint64_t gid, const wire::LoanOp& op) {
    const std::string reply = SendLoanOp(gid, {wire::kLoanCommand, wire::EncodeLoanMessage(op)});
    const auto answer = wire::DecodeLoanMessage<wire::LoanAnswer>(reply).value();
    EXPECT_EQ(answer.code, wire::LoanCode::kDone);
    return std::string(answer.body);
  }

  Attempt Lend(bool with_key = true) {
    Attempt attempt{{.home = 2, .deadline_ms = Now() + 30'000, .high = ++attempts_, .low = 1}};
    LendTo(attempt, with_key);
    return attempt;
  }
  void LendTo(Attempt& attempt, bool with_key) {
    wire::LoanOp op{.kind = wire::LoanKind::kLend, .id = attempt.id, .slots = {lent_slot_}};
    if (with_key) op.wants.push_back({.slot = lent_slot_, .key = lent_});
    attempt.parcel = Tell(1, op);
  }
  // Runs a transaction that sends `line` to both keys; "$" stands for the key.
  wire::LoanCode Run(Attempt& attempt, std::string_view line = "APPEND $ +") {
    const std::vector<std::string> words = absl::StrSplit(std::string(line), ' ');
    wire::Op op;
    op.kind = wire::OpKind::kMulti;
    op.slots = {lent_slot_, shard::SlotOf(home_)};
    for (const std::string* key : {&lent_, &home_}) {
      wire::CommandArgs& args = op.commands.emplace_back();
      for (const std::string& word : words) args.emplace_back(word == "$" ? *key : word);
    }
    wire::BatchBuilder batch;
    batch.AddOp(op);
    const wire::Run run{.id = attempt.id,
                        .patience_ms = 30'000,
                        .slots = {shard::SlotOf(home_)},
                        .parcels = {attempt.parcel}};
    const std::string reply =
        SendLoanOp(2, {wire::kRunCommand, wire::EncodeLoanMessage(run), batch.Finish({})});
    const auto answer = wire::DecodeLoanMessage<wire::RunAnswer>(reply).value();
    if (!answer.outcomes.empty()) attempt.outcome = answer.outcomes[0].outcome;
    return answer.code;
  }
  Attempt Commit(std::string_view line = "APPEND $ +") {
    Attempt attempt = Lend();
    EXPECT_EQ(Run(attempt, line), wire::LoanCode::kDone);
    return attempt;
  }
  void Return(const Attempt& attempt, uint64_t gid = 1) {
    Tell(gid, {.kind = wire::LoanKind::kReturn, .id = attempt.id, .outcome = attempt.outcome});
  }
  void Forget(const Attempt& attempt) {
    Tell(2, {.kind = wire::LoanKind::kForget, .settled = {attempt.id}});
  }
  void Finish(const Attempt& attempt) {
    Return(attempt);
    Forget(attempt);
  }

  // Returns a round that locks keys, and has sent nothing yet. Its transaction has these commands,
  // each with one key.
  kv::TestRound& KeyRound(uint64_t home, const std::vector<std::string>& lines) {
    wire::Op op;
    op.kind = wire::OpKind::kMulti;
    for (const std::string& line : lines) {
      wire::CommandArgs& args = op.commands.emplace_back();
      for (const auto word : absl::StrSplit(line, ' ')) args.emplace_back(word.data(), word.size());
      const shard::Slot slot = shard::SlotOf(args.at(1));
      if (std::ranges::count(op.slots, slot) == 0) op.slots.push_back(slot);
    }
    auto owner = [](shard::Slot slot) -> uint64_t { return slot < shard::kSlots / 2 ? 1 : 2; };
    auto send = [this](uint64_t gid, const wire::Op& sent) {
      if (!wire::IsLoanOp(sent, wire::kFetchCommand)) return SendLoanOp(gid, sent.commands[0]);
      return kv::Fetch(gid, *cluster_.group(gid).engine, sent.commands[0][1]).value();
    };
    const wire::LoanId id{.home = home, .deadline_ms = Now() + 30'000, .high = ++attempts_};
    return key_rounds_.emplace_back(id, std::vector{op}, owner, send).LockKeys();
  }

  // Unlike Pass, it writes nothing.
  absl::Status MarkAfter(int64_t ms) {
    clock_.Advance(std::chrono::milliseconds(ms));
    absl::Status status = archiver_->TakeMark();
    status.Update(archiver_->Upload());
    return status;
  }
  void CountHolds() {
    cluster_.before = [this](std::string_view method) {
      holds_ += method == "Hold" ? 1 : 0;
      return absl::OkStatus();
    };
  }
  // For a new cluster of two groups.
  static FillPlan SameShape() {
    FillPlan plan;
    for (size_t slot = 0; slot < shard::kSlots; ++slot)
      plan.owners[slot] = 1 + slot * 2 / shard::kSlots;
    return plan;
  }

  const std::string lent_ = KeyIn(1);
  const std::string home_ = KeyIn(2);
  const shard::Slot lent_slot_ = shard::SlotOf(lent_);
  uint64_t attempts_ = 0;
  std::deque<kv::TestRound> key_rounds_;
  int holds_ = 0;
};

}  // namespace kdb::backup
