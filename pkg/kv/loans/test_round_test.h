// For tests and fuzzers: one attempt of a round, with the steps that a proxy takes.
#pragma once

#include <algorithm>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "pkg/exec/keyspace/ordered_scan.h"
#include "pkg/redis/databases.h"
#include "pkg/shard/database.h"
#include "pkg/shard/key_set.h"
#include "pkg/wire/loan.h"

namespace kdb::kv {

// Sends an op in a batch of version 4 to a group, and returns the reply. kdb.fetch is a read.
using LoanSender = std::function<std::string(uint64_t gid, const wire::Op& op)>;
using SlotOwners = std::function<uint64_t(shard::Slot)>;

inline wire::Op SlotlessOp(wire::CommandArgs args) {
  wire::Op op;
  op.commands.push_back(std::move(args));
  return op;
}

class TestRound {
 public:
  static constexpr int kMostRuns = 1000;

  TestRound(const wire::LoanId& id, const std::vector<wire::Op>& ops, SlotOwners owner,
            LoanSender send)
      : run{.id = id, .patience_ms = 1000}, owner_(std::move(owner)), send_(std::move(send)) {
    wire::BatchBuilder builder;
    for (const wire::Op& op : ops) {
      builder.AddOp(op);
      WantKeysOf(op);
      ++ops_;
    }
    batch = builder.Finish({.may_step = true, .may_borrow = true});
  }

  // Makes the round lock keys instead of slots. Call it first. All ops are of one client.
  TestRound& LockKeys(bool waits = false) {
    run.keys = {shard::KeySet(home_keys_).ids(), waits};
    run.clients.assign(ops_, 0);
    return *this;
  }

  // Lends the slots and fetches the records that the next run needs. Stops at a refusal.
  wire::LoanCode Borrow() {
    for (auto& [gid, lender] : lenders_) {
      while (!lender.wants.empty()) {
        if (const wire::LoanCode code = BorrowMore(gid, lender); code != wire::LoanCode::kDone) {
          return code;
        }
      }
    }
    return wire::LoanCode::kDone;
  }

  wire::LoanCode Run() {
    ++runs;
    const std::string argument = wire::EncodeLoanMessage(run);
    answer = Call<wire::RunAnswer>(run.id.home, {wire::kRunCommand, argument, batch});
    for (const wire::Miss& miss : answer.misses) Want(miss.want);
    return answer.code;
  }

  // Borrows and runs until the home needs no more.
  wire::LoanCode Commit() {
    wire::LoanCode code = wire::LoanCode::kNeeds;
    while (code == wire::LoanCode::kNeeds && runs < kMostRuns && answer.need_slots.empty()) {
      code = Borrow();
      if (code == wire::LoanCode::kDone) code = Run();
    }
    return code;
  }

  // Is empty unless the last run has committed.
  std::string_view OutcomeFor(uint64_t gid) const {
    for (const auto& [lender, outcome] : answer.outcomes) {
      if (lender == gid) return outcome;
    }
    return {};
  }

  wire::LoanCode Return(uint64_t gid) {
    return Send(gid, {.kind = wire::LoanKind::kReturn, .id = run.id, .outcome = OutcomeFor(gid)})
        .code;
  }

  // Ends the loans and the hold, and deletes the decision.
  void Finish() {
    for (const auto& [gid, lender] : lenders_) Return(gid);
    if (answer.code != wire::LoanCode::kDone || runs == 0) Return(run.id.home);
    Send(run.id.home, {.kind = wire::LoanKind::kForget, .settled = {run.id}});
  }

  // Its views live as long as the round.
  wire::LoanAnswer Send(uint64_t gid, const wire::LoanOp& op) {
    const bool reads = op.kind == wire::LoanKind::kFetch;
    const std::string argument = wire::EncodeLoanMessage(op);
    return Call<wire::LoanAnswer>(gid,
                                  {reads ? wire::kFetchCommand : wire::kLoanCommand, argument});
  }

  wire::Run run;  // tests may change these three
  std::string batch;
  std::optional<uint32_t> home_level;  // for the lends; with it, the home may convert times
  wire::RunAnswer answer;              // of the last run
  int runs = 0;
  std::vector<uint64_t> refused;  // the keys that lenders have not granted

 private:
  struct Borrowed {
    std::set<uint16_t> slots;
    std::vector<wire::Want> wants;  // not served yet
  };

  template <typename Answer>
  Answer Call(uint64_t gid, wire::CommandArgs args) {
    const std::string& reply = kept_.emplace_back(send_(gid, SlotlessOp(std::move(args))));
    return wire::DecodeLoanMessage<Answer>(reply).value_or(
        Answer{.code = wire::LoanCode::kMalformed});
  }

  void WantKeysOf(const wire::Op& op) {
    auto want = [this](std::string_view key, uint8_t database) {
      Want({shard::SlotOf(key, database), database, wire::WantKind::kKey, kept_.emplace_back(key)});
    };
    for (const wire::Watch& watch : op.watches) want(watch.key, watch.database);
    for (size_t i = 0; i < op.commands.size(); ++i) {
      const redis::Command* command = nullptr;
      std::vector<int> positions;
      if (!exec::ResolveOnShard(op.commands[i], &command).ok()) continue;
      redis::KeyPositions(*command, op.commands[i], &positions);
      redis::ForEachKey(*command, op.commands[i], positions, op.database(i), want);
    }
  }

  void Want(const wire::Want& want) {
    const uint64_t gid = owner_(want.slot);
    if (gid != run.id.home) return lenders_[gid].wants.push_back(want);
    home_keys_.push_back(shard::KeyIdOf(want.key));
    if (std::ranges::count(run.slots, want.slot) == 0) run.slots.push_back(want.slot);
  }

  wire::LoanCode BorrowMore(uint64_t gid, Borrowed& lender) {
    wire::LoanOp op{.id = run.id, .claimant = run.claimant, .wants = lender.wants};
    std::set<uint16_t> added;
    for (const wire::Want& want : lender.wants) {
      if (!lender.slots.contains(want.slot)) added.insert(want.slot);
    }
    op.kind = added.empty() ? wire::LoanKind::kFetch : wire::LoanKind::kLend;
    if (!added.empty()) op.home_level = home_level;
    if (!run.keys) op.slots.assign(added.begin(), added.end());
    if (run.keys && !added.empty()) {
      std::vector<shard::KeyId> ids;
      for (const wire::Want& want : lender.wants) ids.push_back(shard::KeyIdOf(want.key));
      op.keys = {shard::KeySet(ids).ids(), run.keys->waits};
    }
    const wire::LoanAnswer lent = Send(gid, op);
    refused.insert(refused.end(), lent.refused.begin(), lent.refused.end());
    if (lent.code != wire::LoanCode::kDone) return lent.code;
    if (lent.body.empty()) return wire::LoanCode::kBusy;
    lender.slots.merge(added);
    lender.wants.erase(lender.wants.begin(),
                       lender.wants.begin() + static_cast<ptrdiff_t>(lent.served));
    run.parcels.push_back(lent.body);
    return lent.code;
  }

  const SlotOwners owner_;
  const LoanSender send_;
  size_t ops_ = 0;
  std::vector<shard::KeyId> home_keys_;
  std::map<uint64_t, Borrowed> lenders_;
  std::deque<std::string> kept_;  // wants, parcels and answers point into it
};

}  // namespace kdb::kv
