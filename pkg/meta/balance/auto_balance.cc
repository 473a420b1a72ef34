#include "pkg/meta/balance/auto_balance.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <set>
#include <vector>

#include "pkg/meta/balance/reported_weights.h"
#include "pkg/meta/catalog_rules.h"
#include "pkg/shard/cluster_role.h"
#include "pkg/shard/goal.h"
#include "pkg/shard/group_name.h"

namespace kdb::meta {
namespace {

using metapb::BalanceStatus;

BalanceStatus BalanceStatusOf(BalanceStatus::State state, const std::string& text,
                              uint64_t gid = 0) {
  BalanceStatus status;
  status.set_state(state);
  status.set_text(text);
  status.set_gid(gid);
  return status;
}

std::string UpkeepOf(const catalog::Group& group) {
  const std::string name = shard::GroupName(group.gid());
  if (group.state() == catalog::Group::LEAVING) return name + " is leaving";
  if (!group.cordons().empty()) return fmt::format("a member of {} is cordoned", name);
  const bool replaces = std::ranges::any_of(group.members(), [](const catalog::Member& member) {
    return member.role() == catalog::Member::LEARNER && member.replaces() != 0;
  });
  return replaces ? fmt::format("a member of {} is being replaced", name) : "";
}

// Empty if nothing in the catalog pauses the balancer.
std::string OtherWorkIn(const catalog::Catalog& catalog, const std::set<uint64_t>& owners) {
  if (catalog.has_demotion()) return "the cluster is demoted";
  if (shard::IsStandby(catalog)) return "the cluster is a standby";
  if (catalog.has_rescue()) return "a quorum-loss recovery is under way";
  if (owners.contains(0)) return "some slots have no owner, as during a restore";
  if (catalog.plan_due() || !catalog.moves().empty()) return "slots are moving";
  for (const catalog::Group& group : catalog.groups()) {
    if (std::string upkeep = UpkeepOf(group); !upkeep.empty()) return upkeep;
  }
  return UpkeepOf(catalog.meta());
}

// Words a verdict. The references outlive it.
struct VerdictText {
  const balance::Verdict& verdict;
  const balance::SlotWeights& measured;
  std::span<const metapb::GroupUsage> reports;
  size_t groups = 0;

  const char* Figure() const { return verdict.share.load > verdict.share.bytes ? "load" : "bytes"; }

  std::string Name(shard::Slot slot) const {
    return fmt::format("slot {} (database {})", slot,
                       MainDatabaseOf(slot, measured[slot], reports));
  }

  std::string Reason() const {
    constexpr size_t kMaxNamed = 4;
    const shard::PlannedMove& move = verdict.relief.move;
    std::vector<std::string> names;
    for (shard::Slot slot : move.slots) {
      if (verdict.heavy[slot] && names.size() < kMaxNamed) names.push_back(Name(slot));
    }
    if (const size_t rest = move.slots.size() - names.size(); rest > 0) {
      names.push_back(
          fmt::format("{} {}slot{}", rest, names.empty() ? "" : "more ", rest == 1 ? "" : "s"));
    }
    return fmt::format(
        "group {} had {:.0f} % of the {}, and the mean is {:.0f} %; moving {} to group {} leaves "
        "neither above {:.0f} %",
        move.from, 100 * verdict.share.score(), Figure(), 100 / static_cast<double>(groups),
        fmt::join(names, ", "), move.to, 100 * verdict.relief.score);
  }

  BalanceStatus TooHeavy() const {
    BalanceStatus status = BalanceStatusOf(
        BalanceStatus::SLOT_TOO_HEAVY,
        fmt::format(
            "{} of group {} has too much of the {} for any group, and a slot cannot be split. "
            "Spread its keys over more databases or hash tags; kdbctl top shows the hot keys",
            Name(verdict.slot), verdict.gid, Figure()),
        verdict.gid);
    status.set_slot(verdict.slot);
    status.set_database(MainDatabaseOf(verdict.slot, measured[verdict.slot], reports));
    return status;
  }

  BalanceStatus Status() const {
    using Kind = balance::Verdict::Kind;
    const std::string above =
        fmt::format("is more than {:.0f} % above the mean", 100 * (balance::kOverload - 1));
    const uint64_t gid = verdict.gid;
    switch (verdict.kind) {
      case Kind::kTooSmall:
        return BalanceStatusOf(
            BalanceStatus::BALANCED,
            "the cluster has too little data and load to be worth a slot migration");
      case Kind::kBalanced:
        return BalanceStatusOf(BalanceStatus::BALANCED, "no group " + above);
      case Kind::kWatching:
      case Kind::kMove:  // it is not logged yet
        return BalanceStatusOf(BalanceStatus::WATCHING,
                               fmt::format("group {} {}; slots may move if that lasts", gid, above),
                               gid);
      case Kind::kUneven:
        return BalanceStatusOf(
            BalanceStatus::UNEVEN,
            fmt::format("group {} {}, but no single slot migration would help for long: its slots "
                        "are too large, pinned or recently moved, or other groups lack room. See "
                        "kdbctl rebalance --dry-run",
                        gid, above),
            gid);
      case Kind::kSlotTooHeavy:
        break;
    }
    return TooHeavy();
  }
};

}  // namespace

void AutoBalance::StartOver() {
  MutexLock lock(mu_);
  rests_.reset();
  balancer_.reset();
}

std::optional<metalog::Command> AutoBalance::Step(const catalog::Catalog& catalog,
                                                  std::span<const metapb::GroupUsage> reports,
                                                  SteadyTime now) {
  MutexLock lock(mu_);
  if (rests_ == nullptr) rests_ = std::make_unique<SlotRests>(options_.rest);
  const SlotRests::Rests rests = rests_->Follow(catalog, now);
  if (rests.rested_epoch != 0) {
    metalog::Command command;
    command.mutable_set_balance()->set_rested_epoch(rests.rested_epoch);
    return command;
  }
  if (!catalog.balance().on()) {
    balancer_.reset();
    return std::nullopt;
  }
  if (balancer_ == nullptr) {
    std::set<uint64_t> relieved;
    for (const auto& move : catalog.balance().moves()) relieved.insert(move.from());
    balancer_ = std::make_unique<balance::Balancer>(options_, relieved);
  }
  return LookLocked(catalog, reports, rests.resting, now);
}

std::optional<metalog::Command> AutoBalance::LookLocked(const catalog::Catalog& catalog,
                                                        std::span<const metapb::GroupUsage> reports,
                                                        const shard::SlotMask& resting,
                                                        SteadyTime now) {
  const shard::SlotGroups owners = shard::LayoutOf(catalog.slots());
  const std::set<uint64_t> gids(owners.begin(), owners.end());
  const ReportedWeights weights = WeightsOf(owners, reports, std::min(kSettleTime, options_.after));
  std::string pause = now < paused_until_ ? pause_reason_ : OtherWorkIn(catalog, gids);
  if (pause.empty()) pause = weights.doubt;
  if (!pause.empty() || gids.size() == 1) {
    balancer_->Interrupt();
    status_ = pause.empty() ? BalanceStatusOf(BalanceStatus::BALANCED,
                                              "one group has all slots; only a rebalance or a "
                                              "scale-out gives other groups their first slots")
                            : BalanceStatusOf(BalanceStatus::PAUSED, pause);
    return std::nullopt;
  }
  const shard::SlotMask pinned =
      shard::PinsWithin(catalog, owners, std::vector(gids.begin(), gids.end()));
  const balance::Verdict verdict = balancer_->Look(now, {.owners = owners,
                                                         .measured = weights.slots,
                                                         .fixed = resting | pinned,
                                                         .room = RoomByGroup(reports)});
  const VerdictText text{verdict, weights.slots, reports, gids.size()};
  status_ = text.Status();
  if (verdict.kind != balance::Verdict::Kind::kMove) return std::nullopt;
  const shard::PlannedMove& move = verdict.relief.move;
  metalog::Command command;
  metalog::StartBalanceMove& start = *command.mutable_start_balance_move();
  start.set_version(catalog.version());
  start.set_reason(text.Reason());
  start.mutable_step()->set_from(move.from);
  start.mutable_step()->set_to(move.to);
  start.mutable_step()->mutable_slots()->Assign(move.slots.begin(), move.slots.end());
  return command;
}

void AutoBalance::Pause(SteadyTime until, const std::string& reason) {
  MutexLock lock(mu_);
  paused_until_ = std::max(paused_until_, until);
  pause_reason_ = reason.empty() ? "an administrator asked for a pause" : reason;
}

BalanceStatus AutoBalance::Status(const catalog::Catalog& catalog) const {
  if (!catalog.balance().on()) {
    return BalanceStatusOf(BalanceStatus::OFF, "slots move only on request");
  }
  for (const catalog::BalanceMove& move : catalog.balance().moves()) {
    if (std::ranges::count(catalog.moves(), move.index(), &catalog::Move::index) == 0) continue;
    return BalanceStatusOf(BalanceStatus::MOVING, move.reason(), move.from());
  }
  MutexLock lock(mu_);
  return balancer_ != nullptr
             ? status_
             : BalanceStatusOf(BalanceStatus::PAUSED,
                               "meta's leader has not read the groups' reports yet");
}

}  // namespace kdb::meta
