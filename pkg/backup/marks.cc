#include "pkg/backup/marks.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <tuple>

#include "pkg/base/status.h"

namespace kdb::backup {

const backuppb::GroupMark* FindMark(const backuppb::Mark& mark, uint64_t gid) {
  const auto found = std::ranges::find(mark.groups(), gid, &backuppb::GroupMark::gid);
  return found == mark.groups().end() ? nullptr : &*found;
}

exec::LogCalendar CalendarAt(const backuppb::Mark& mark, uint64_t gid) {
  // A right log time can be a second ahead of the clocks, and the mark's time a second behind them.
  constexpr int64_t kLeastLeadMs = 2000;
  constexpr int64_t kLatestTimeMs = int64_t{1} << 52;
  const backuppb::GroupMark* group = FindMark(mark, gid);
  if (group == nullptr || mark.untimed() || mark.time_ms() <= 0) return {};
  const int64_t log_ms =
      group->asked_log_time_ms() != 0 ? group->asked_log_time_ms() : group->log_time_ms();
  if (log_ms <= 0 || log_ms > kLatestTimeMs || log_ms - kLeastLeadMs <= EndOf(mark)) return {};
  return {EndOf(mark), log_ms - EndOf(mark)};
}

uint64_t IndexOf(const backuppb::Mark& mark, uint64_t gid) {
  const backuppb::GroupMark* group = FindMark(mark, gid);
  return group == nullptr ? 0 : group->index();
}

bool IsStale(const backuppb::Mark& mark) {
  return std::ranges::any_of(mark.groups(), &backuppb::GroupMark::stale);
}

bool Precedes(const backuppb::Mark& base, const backuppb::Mark& mark) {
  return base.time_ms() <= mark.time_ms() &&
         std::ranges::all_of(mark.groups(), [&](const backuppb::GroupMark& group) {
           return IndexOf(base, group.gid()) <= group.index();
         });
}

backuppb::Mark WithStaleGroupsOf(const backuppb::Mark& base, const backuppb::Mark& mark) {
  if (!IsStale(mark)) return mark;
  backuppb::Mark raised = mark;
  for (backuppb::GroupMark& group : *raised.mutable_groups()) {
    if (!group.stale() || IndexOf(base, group.gid()) <= group.index()) continue;
    group = *FindMark(base, group.gid());
    group.set_stale(true);
  }
  return SuppliersOf(raised).ok() ? raised : mark;
}

bool WentBack(const backuppb::GroupMark& earlier, const backuppb::GroupMark& later) {
  if (earlier.stale() || later.stale()) return false;
  if (later.index() < earlier.index()) return true;
  if (!HasFingerprint(earlier) || !HasFingerprint(later)) return false;
  if (later.index() > earlier.index())
    return later.term() < earlier.term() || later.log_time_ms() < earlier.log_time_ms();
  // Rev and the digest are left out: they also differ between replicas that have the same log.
  return later.term() != earlier.term() || later.log_time_ms() != earlier.log_time_ms();
}

bool IsDated(const backuppb::Mark& mark) {
  return std::ranges::all_of(mark.groups(), [](const backuppb::GroupMark& group) {
    return group.stale() || HasFingerprint(group);
  });
}

int64_t EndOf(const backuppb::Mark& mark) { return std::max(mark.time_ms(), mark.ended_ms()); }

bool HasSlots(const backuppb::GroupMark& mark) {
  auto is_there = [](const auto& claim) { return claim.kind() != backuppb::SlotClaim::GONE; };
  return mark.decisions() > 0 || std::ranges::any_of(mark.claims(), is_there);
}

bool HasSameLoanSteps(const backuppb::Mark& earlier, const backuppb::Mark& later) {
  auto are_in = [](const backuppb::Mark& mark, const backuppb::Mark& other) {
    return std::ranges::all_of(mark.groups(), [&](const backuppb::GroupMark& group) {
      const backuppb::GroupMark* same = FindMark(other, group.gid());
      return group.loan_steps() == (same == nullptr ? 0 : same->loan_steps());
    });
  };
  return are_in(earlier, later) && are_in(later, earlier);
}

bool MayDecideFor(const backuppb::GroupMark& home, const backuppb::GroupMark& lender) {
  return home.decisions() > 0 &&
         std::ranges::count(lender.loans(), home.gid(), &backuppb::OpenLoan::home) > 0;
}

bool IsReplayed(const backuppb::GroupMark& group, const backuppb::Mark& mark,
                const shard::SlotGroups& suppliers) {
  auto waits = [&](const backuppb::GroupMark& lender) { return MayDecideFor(group, lender); };
  return std::ranges::find(suppliers, group.gid()) != suppliers.end() ||
         std::ranges::any_of(mark.groups(), waits);
}

absl::StatusOr<shard::SlotGroups> SuppliersOf(const backuppb::Mark& mark) {
  using Claim = backuppb::SlotClaim;
  auto rank = [](const Claim& claim) { return std::tuple(claim.epoch(), claim.kind()); };
  shard::SlotGroups suppliers{};
  std::array<const Claim*, shard::kSlots> best{};
  for (const backuppb::GroupMark& group : mark.groups()) {
    for (const Claim& claim : group.claims()) {
      if (claim.last() >= shard::kSlots)
        return absl::DataLossError("a recovery point has an invalid slot");
      for (uint32_t slot = claim.first(); slot <= claim.last(); ++slot) {
        if (best[slot] != nullptr && rank(*best[slot]) >= rank(claim)) continue;
        best[slot] = &claim;
        suppliers[slot] = group.gid();
      }
    }
  }
  for (size_t slot = 0; slot < best.size(); ++slot) {
    const Claim* claim = best[slot];
    if (claim == nullptr || claim->kind() == Claim::HELD) continue;
    // The peer has shown that it does not serve the slot yet, so the old copy lacks no write.
    if (claim->kind() == Claim::MOVED && FindMark(mark, claim->peer()) != nullptr) continue;
    return absl::AbortedError(
        fmt::format("slot {} has left group {} for a group that did not report the slot", slot,
                    suppliers[slot]));
  }
  return suppliers;
}

absl::Status CheckSupplies(const backuppb::Mark& mark, const catalog::Catalog& catalog) {
  KDB_ASSIGN_OR_RETURN(const shard::SlotGroups suppliers, SuppliersOf(mark));
  if (catalog.slots().empty()) return absl::AbortedError("the cluster has no slots yet");
  for (const catalog::SlotRange& range : catalog.slots()) {
    for (uint32_t slot = range.first(); slot <= range.last() && slot < shard::kSlots; ++slot) {
      if (suppliers[slot] != 0) continue;
      return absl::AbortedError(fmt::format("group {} did not report slot {}", range.gid(), slot));
    }
  }
  return absl::OkStatus();
}

}  // namespace kdb::backup
