#include "pkg/backup/rescue/half_transactions.h"

#include <algorithm>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "pkg/backup/stored_log.h"
#include "pkg/base/status.h"
#include "pkg/exec/keyspace/encoding.h"
#include "pkg/kv/entry.h"
#include "pkg/redis/command.h"
#include "pkg/wire/import.h"

namespace kdb::backup {
namespace {

// Returns nullopt if no command may write.
std::optional<std::set<rescue::Key>> KeysOfWritingBatch(std::string_view bytes) {
  const absl::StatusOr<wire::Batch> batch = wire::DecodeBatch(bytes);
  if (!batch.ok()) return std::nullopt;
  std::set<rescue::Key> keys;
  bool writes = false;
  std::vector<int> positions;
  for (const wire::Op& op : batch->ops) {
    for (size_t i = 0; i < op.commands.size(); ++i) {
      const wire::CommandArgs& args = op.commands[i];
      const redis::Command* command = nullptr;
      if (!redis::Resolve({args.data(), args.size()}, &command).ok()) continue;
      writes |= redis::Writes(*command);
      redis::KeyPositions(*command, {args.data(), args.size()}, &positions);
      for (const int at : positions) keys.insert({op.database(i), std::string(args[at])});
    }
  }
  return writes ? std::optional(std::move(keys)) : std::nullopt;
}

// A group's rev grows with every write, and a return lifts the lender's to the home's. So revs tell
// which side of a copy's end a step was on, whatever the clocks said. Groups refuse ops that they
// cannot decode, and this passes over them too.
class HalfSearch {
 public:
  HalfSearch(const RescueParts& parts, const backuppb::GroupMark& live, const SlotOrigins& origins,
             rescue::Findings& findings)
      : parts_(parts), live_(live), origins_(origins), findings_(findings) {
    for (const auto& [gid, state] : origins) {
      if (state == nullptr) continue;
      uint64_t& rev = oldest_revs_.try_emplace(gid, state->end.rev).first->second;
      rev = std::min(rev, state->end.rev);
    }
  }

  absl::Status Run(Servers::Call<backuppb::ReadLogRequest> call) {
    KDB_ASSIGN_OR_RETURN(uint64_t next, FirstIndex(call));
    call.request.set_last(live_.index());
    while (next <= live_.index()) {
      call.request.set_first(next);
      KDB_ASSIGN_OR_RETURN(const backuppb::ReadLogReply reply, parts_.servers.ReadLog(call));
      if (reply.entries().empty()) return absl::UnavailableError("its log ends early");
      for (const raftpb::Entry& entry : reply.entries()) Visit(entry);
      next += static_cast<uint64_t>(reply.entries_size());
    }
    for (auto& [attempt, half] : runs_) {
      KDB_ASSIGN_OR_RETURN(const bool committed, HasDecision(attempt.first, attempt.second));
      if (committed) Add(std::move(half));
    }
    return absl::OkStatus();
  }

 private:
  // Bisects for the first entry that the log still has.
  absl::StatusOr<uint64_t> FirstIndex(Servers::Call<backuppb::ReadLogRequest> call) {
    uint64_t cut = 0;
    uint64_t kept = live_.index() + 1;
    while (cut + 1 < kept) {
      const uint64_t middle = cut + (kept - cut) / 2;
      call.request.set_first(middle);
      call.request.set_last(middle);
      const absl::Status read = parts_.servers.ReadLog(call).status();
      if (!absl::IsOutOfRange(read)) KDB_RETURN_IF_ERROR(read);
      (read.ok() ? kept : cut) = middle;
    }
    return kept;
  }

  void Visit(const raftpb::Entry& entry) {
    if (entry.type() != 0) return;
    const absl::StatusOr<kv::DecodedEntry> decoded = kv::DecodeEntry(entry.data());
    const std::optional<wire::Batch> batch = decoded.ok() ? BatchOf(*decoded) : std::nullopt;
    if (!batch) return;
    for (const wire::Op& op : batch->ops) {
      if (wire::IsLoanOp(op, wire::kRunCommand)) {
        const auto run = wire::DecodeLoanMessage<wire::Run>(op.commands[0][1]);
        if (run.ok()) VisitRun(*run, op.commands[0][2]);
      } else if (wire::IsLoanOp(op, wire::kLoanCommand)) {
        const auto loan = wire::DecodeLoanMessage<wire::LoanOp>(op.commands[0][1]);
        if (loan.ok() && loan->kind == wire::LoanKind::kReturn) VisitReturn(loan->outcome);
        if (loan.ok() && loan->kind == wire::LoanKind::kForget) VisitForget(loan->settled);
      }
    }
  }

  bool LacksReturn(const wire::Parcel& parcel) const {
    return std::ranges::any_of(parcel.slots, [&](const wire::SlotTotals& totals) {
      if (totals.slot >= shard::kSlots) return false;
      const auto& [gid, state] = origins_[totals.slot];
      if (state == nullptr || gid != parcel.lender) return false;
      const auto open = state->completed.find(parcel.id);
      return open != state->completed.end() ? !open->second : parcel.rev >= state->end.rev;
    });
  }

  // The live group is the home. The log has no answers, so the run may have been refused.
  void VisitRun(const wire::Run& run, std::string_view batch) {
    for (const std::string_view bytes : run.parcels) {
      const auto parcel = wire::DecodeLoanMessage<wire::Parcel>(bytes);
      if (!parcel.ok() || !LacksReturn(*parcel)) continue;
      std::optional<std::set<rescue::Key>> keys = KeysOfWritingBatch(batch);
      if (!keys) return;
      if (runs_.size() == rescue::Findings::kMaxHalfTransactions) {
        findings_.more_half_transactions = true;
        return;
      }
      runs_[{run.id, parcel->lender}] = {live_.gid(), parcel->lender, *std::move(keys)};
    }
  }

  // Only a run that has committed is forgotten.
  void VisitForget(const std::vector<wire::LoanId>& settled) {
    for (const wire::LoanId& id : settled) {
      for (auto it = runs_.lower_bound({id, 0}); it != runs_.end() && it->first.first == id;) {
        Add(std::move(it->second));
        it = runs_.erase(it);
      }
    }
  }

  // The live group is a lender, and only knows what has changed in its own slots.
  void VisitReturn(std::string_view bytes) {
    const auto outcome = wire::DecodeLoanMessage<wire::Outcome>(bytes);
    if (!outcome.ok()) return;
    const auto home = oldest_revs_.find(outcome->id.home);
    if (home == oldest_revs_.end() || outcome->rev <= home->second) return;
    const auto changes = wire::DecodeChanges(outcome->changes);
    if (!changes.ok() || changes->empty()) return;
    rescue::HalfTransaction half{live_.gid(), home->first, {}, /*all_keys=*/false};
    for (const wire::Change& change : *changes) {
      if (change.key.size() < exec::kKeyPrefixBytes) continue;
      if (exec::KindOfRecord(change.key) != exec::RecordKind::kHead) continue;
      half.keys.insert({exec::DatabaseOfRecord(change.key),
                        std::string(change.key.substr(exec::kKeyPrefixBytes))});
    }
    Add(std::move(half));
  }

  absl::StatusOr<bool> HasDecision(const wire::LoanId& id, uint64_t lender) {
    const wire::LoanOp ask{.kind = wire::LoanKind::kAsk, .id = id, .lender = lender};
    KDB_ASSIGN_OR_RETURN(const std::string reply, parts_.cluster.SendLoanOp(live_.gid(), ask));
    KDB_ASSIGN_OR_RETURN(const auto answer, wire::DecodeLoanMessage<wire::LoanAnswer>(reply));
    return answer.code == wire::LoanCode::kDone;
  }

  void Add(rescue::HalfTransaction half) {
    if (findings_.half_transactions.size() < rescue::Findings::kMaxHalfTransactions) {
      findings_.half_transactions.insert(std::move(half));
    } else if (!findings_.half_transactions.contains(half)) {
      findings_.more_half_transactions = true;
    }
  }

  const RescueParts& parts_;
  const backuppb::GroupMark& live_;
  const SlotOrigins& origins_;
  rescue::Findings& findings_;
  std::map<uint64_t, uint64_t> oldest_revs_;  // of the states that each group's slots come from
  // By attempt and lender: runs that are not known to have committed yet.
  std::map<std::pair<wire::LoanId, uint64_t>, rescue::HalfTransaction> runs_;
};

}  // namespace

absl::Status FindHalfTransactions(const RescueParts& parts, const std::string& cluster_id,
                                  const std::string& address, const backuppb::GroupMark& live,
                                  const SlotOrigins& origins, rescue::Findings& findings) {
  if (live.loan_steps() == 0) return absl::OkStatus();
  return HalfSearch(parts, live, origins, findings)
      .Run(CallTo<backuppb::ReadLogRequest>(address, cluster_id, live.gid()));
}

}  // namespace kdb::backup
