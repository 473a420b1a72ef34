#include "pkg/backup/rescue/pass.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "absl/strings/escaping.h"
#include "pkg/backup/marks.h"
#include "pkg/backup/rescue/checks.h"
#include "pkg/backup/rescue/consent.h"
#include "pkg/backup/rescue/half_transactions.h"
#include "pkg/backup/restore/fill.h"
#include "pkg/base/damage.h"
#include "pkg/base/mutant.h"
#include "pkg/base/status.h"
#include "pkg/exec/keyspace/expiry_hold.h"
#include "pkg/rescue/report.h"
#include "pkg/shard/rescues.h"
#include "pkg/storage/system_record.h"

namespace kdb::backup {
namespace {

// No group reaches this many writes in its lost entries, so no version that WATCH saw repeats.
constexpr uint64_t kRevLift = uint64_t{1} << 40;
// A lost group may have been lifted by an earlier rescue, which an old copy of it does not show.
constexpr uint64_t kRevPerAbandonedGroup = uint64_t{1} << 48;
// Meta forgets a silent proxy after 30 s. A proxy that reports takes a new catalog within seconds.
constexpr std::chrono::seconds kProxyPatience{60};
constexpr std::chrono::milliseconds kProxyPause{200};

// Returns what keeps the fill from starting; empty: nothing.
std::string LaggingProxies(const rescuepb::SurveyReply& meta, uint64_t version) {
  if (!meta.heard_all_proxies()) return "meta's new leader to hear from all proxies";
  std::vector<std::string> hosts;
  for (const rescuepb::ProxyState& proxy : meta.proxies()) {
    if (proxy.catalog_version() >= version) continue;
    hosts.push_back(proxy.host().empty() ? "an unnamed host" : absl::CHexEscape(proxy.host()));
  }
  if (hosts.empty()) return "";
  return fmt::format("proxies to learn of the recovery, or to stop: {}", fmt::join(hosts, ", "));
}

bool HasSameCopies(const catalog::Rescue& rescue, const catalog::Rescue& other) {
  auto copy_of = [](const catalog::LostGroup& lost) { return lost.copy().SerializeAsString(); };
  return std::ranges::equal(rescue.groups(), other.groups(), {}, copy_of, copy_of);
}

}  // namespace

absl::Status RescuePass::Run() {
  const auto lost_groups = catalog_.rescue().groups();
  for (const catalog::LostGroup& lost : lost_groups) KDB_RETURN_IF_ERROR(FenceAndChoose(lost));
  has_chosen_ = true;
  KDB_RETURN_IF_ERROR(StopImports());
  KDB_RETURN_IF_ERROR(AwaitProxies());
  // From here on, no live group can come to own a slot of a lost one by an old move.
  KDB_ASSIGN_OR_RETURN(const backuppb::Mark live, parts_.survey.LiveMark(catalog_));
  for (const backuppb::GroupMark& group : live.groups()) {
    highest_rev_ = std::max(highest_rev_, group.rev());
  }
  KDB_ASSIGN_OR_RETURN(Supply supply, FindSuppliers(live));
  for (const catalog::RescueStep::Owned& kept : supply.kept) {
    const std::vector<uint32_t> slots(kept.slots().begin(), kept.slots().end());
    KDB_RETURN_IF_ERROR(RecordOwned(kept.gid(), kept.epoch(), slots));
  }
  KDB_RETURN_IF_ERROR(CheckEmptySlots(supply.parts, parts_.options));
  KDB_RETURN_IF_ERROR(CheckStandIns(catalog_.rescue(), supply, parts_.options));
  for (catalog::RescuedSlots& part : supply.parts) KDB_RETURN_IF_ERROR(Prepare(live, supply, part));
  parts_.sources.NoteStandIns(supply);
  if (!supply.parts.empty()) {
    catalog::RescueStep step;
    step.mutable_plan()->mutable_parts()->Assign(supply.parts.begin(), supply.parts.end());
    KDB_ASSIGN_OR_RETURN(move_, Record(step));
  }
  // An aborted loan cannot be taken back, so this waits until the choice of the copies stands.
  KDB_RETURN_IF_ERROR(SettleLive(live));
  KDB_RETURN_IF_ERROR(NoteHalfTransactions(live, supply));
  KDB_RETURN_IF_ERROR(Fill(live, supply));
  return Finish();
}

absl::Status RescuePass::SettleLive(const backuppb::Mark& live) {
  for (const backuppb::GroupMark& group : live.groups()) {
    KDB_RETURN_IF_ERROR(parts_.loans.SettleLive(catalog_, group));
  }
  catalog::RescueStep step;
  *step.mutable_settled() = parts_.loans.counts();
  return Record(step).status();
}

absl::StatusOr<uint64_t> RescuePass::Record(catalog::RescueStep step) {
  step.set_abandoned_at(abandoned_at_);
  KDB_ASSIGN_OR_RETURN(rescuepb::StepReply reply, parts_.rescue.cluster.Step(step));
  const catalog::Rescue& now = reply.catalog().rescue();
  const bool same = now.abandoned_at() == abandoned_at_ &&
                    (step.has_choose() || HasSameCopies(catalog_.rescue(), now));
  if (reply.version() == 0 || (!same && !step.has_finish())) {
    return absl::AbortedError("another run has changed the recovery");
  }
  catalog_ = std::move(*reply.mutable_catalog());
  return reply.version();
}

absl::Status RescuePass::RecordOwned(uint64_t gid, uint64_t epoch,
                                     std::span<const uint32_t> slots) {
  catalog::RescueStep step;
  step.mutable_owned()->set_gid(gid);
  step.mutable_owned()->set_epoch(epoch);
  step.mutable_owned()->mutable_slots()->Assign(slots.begin(), slots.end());
  return Record(step).status();
}

// Returns the members that can no longer change. Members that do not answer fence themselves when
// they see a catalog.
absl::StatusOr<std::vector<rescue::Answer>> RescuePass::Fence(uint64_t gid) {
  KDB_ASSIGN_OR_RETURN(std::vector<rescue::Answer> members, parts_.survey.Members(catalog_, gid));
  std::erase_if(members, [](const rescue::Answer& member) { return member.stopped; });
  Servers::Calls<rescuepb::FenceRequest> calls;
  for (const rescue::Answer& member : members) {
    calls.push_back({member.address, {}});
    calls.back().request.set_cluster_id(catalog_.cluster_id());
    calls.back().request.set_gid(gid);
  }
  auto replies = parts_.rescue.cluster.Fence(calls);
  for (size_t i = 0; i < members.size(); ++i) {
    // A quarantined member that got the call stops voting, even if its disk cannot record that.
    const bool arrived =
        !absl::IsUnavailable(replies[i].status()) && !absl::IsDeadlineExceeded(replies[i].status());
    if (members[i].state.quarantined() && arrived) continue;
    if (!replies[i].ok()) {
      return WithContext(fmt::format("cannot fence a member of group {}", gid),
                         replies[i].status());
    }
  }
  KDB_ASSIGN_OR_RETURN(members, parts_.survey.Members(catalog_, gid));
  // One that has only just begun to answer may still change its log.
  std::erase_if(members, [&calls](const rescue::Answer& member) {
    const bool called = std::ranges::any_of(
        calls, [&member](const auto& call) { return call.address == member.address; });
    return !member.state.fenced() && !member.stopped && !(member.state.quarantined() && called);
  });
  return members;
}

absl::Status RescuePass::FenceAndChoose(const catalog::LostGroup& lost) {
  KDB_ASSIGN_OR_RETURN(const auto members, Fence(lost.gid()));
  if (!MayChoose(catalog_.rescue(), lost, parts_.options)) return absl::OkStatus();
  KDB_ASSIGN_OR_RETURN(catalog::Copy copy, parts_.sources.CheckBest(catalog_, lost.gid(), members));
  const bool replaces = ReplacesChoice(catalog_.rescue(), lost, copy, parts_.options);
  if (const catalog::LostGroup* shown = shard::FindLost(parts_.shown, lost.gid())) {
    const catalog::Copy& promised = shown->copy();
    auto is_promised = [&](const auto& m) { return m.state.uuid() == promised.member().uuid(); };
    const bool accepted = CheckCopyIsAccepted(lost.gid(), copy, parts_.options).ok();
    if (!IsNewer(promised, copy)) {
      // A member that has restarted for the fence may not have applied its log again yet.
      copy.set_time_ms(std::max(copy.time_ms(), promised.time_ms()));
    } else if (replaces && !(accepted && std::ranges::any_of(members, is_promised) &&
                             parts_.sources.HasLostEntries(lost.gid(), promised))) {
      return absl::UnavailableError(fmt::format("the best copy of group {} no longer answers: {}",
                                                lost.gid(), rescue::Describe(promised)));
    }
  }
  if (!replaces) return absl::OkStatus();
  catalog::RescueStep step;
  step.mutable_choose()->set_gid(lost.gid());
  step.mutable_choose()->set_again(lost.has_copy());
  *step.mutable_choose()->mutable_copy() = std::move(copy);
  KDB_RETURN_IF_ERROR(Record(step).status());
  logger()->info("the copy of group {}: {}", lost.gid(),
                 rescue::Describe(shard::FindLost(catalog_.rescue(), lost.gid())->copy()));
  return absl::OkStatus();
}

// An old leader that no fence has reached could still complete a move, and make a second owner.
absl::Status RescuePass::StopImports() {
  auto is_open = [this](const catalog::Move& move) {
    return shard::IsAbandoned(catalog_, move.from()) && !shard::IsAbandoned(catalog_, move.to());
  };
  if (std::ranges::none_of(catalog_.moves(), is_open) || KDB_MUTANT(plan_before_drop)) {
    return absl::OkStatus();
  }
  KDB_ASSIGN_OR_RETURN(const backuppb::Mark live, parts_.survey.LiveMark(catalog_));
  for (const catalog::Move& move : catalog_.moves()) {
    const backuppb::GroupMark* target = FindMark(live, move.to());
    if (!is_open(move) || target == nullptr) continue;
    KDB_ASSIGN_OR_RETURN(const std::vector<shard::Slot> slots, SlotsToStop(move, *target));
    if (const absl::Status stopped = StopImport(move.to(), slots); !stopped.ok()) {
      return WithContext(
          fmt::format("cannot end slot migration {} in group {}", move.index(), move.to()),
          stopped);
    }
  }
  return absl::OkStatus();
}

// Stopping a slot deletes the records that the target has from an earlier hand-over. It keeps them
// if the copy has no newer ones.
absl::StatusOr<std::vector<shard::Slot>> RescuePass::SlotsToStop(
    const catalog::Move& move, const backuppb::GroupMark& target) {
  const SlotClaims claims = ClaimsOf(target);
  SlotClaims copied(shard::kSlots);
  auto was_moved = [&](uint32_t slot) {
    return claims.at(slot).kind == backuppb::SlotClaim::MOVED;
  };
  if (std::ranges::any_of(move.slots(), was_moved)) {
    KDB_ASSIGN_OR_RETURN(const Sources::State* copy, parts_.sources.Copy(catalog_, move.from()));
    if (copy != nullptr) {
      KDB_ASSIGN_OR_RETURN(copied, ReadClaims(copy->group->engine()));
    }
  }
  std::vector<shard::Slot> slots;
  for (const uint32_t slot : move.slots()) {
    const bool superseded =
        copied[slot].kind != backuppb::SlotClaim::GONE && copied[slot].epoch >= claims[slot].epoch;
    if (claims[slot].kind == backuppb::SlotClaim::GONE || (was_moved(slot) && superseded)) {
      slots.push_back(static_cast<shard::Slot>(slot));
    }
  }
  return slots;
}

// A `begin` of a later move replaces the import, and the group refuses the old move from then on.
// It refuses the `begin` for a slot that it has come to own, or that an earlier run has stopped.
absl::Status RescuePass::StopImport(uint64_t gid, const std::vector<shard::Slot>& slots) {
  if (slots.empty()) return absl::OkStatus();
  RescueCluster& cluster = parts_.rescue.cluster;
  absl::Status status = cluster.Send(gid, {.move = abandoned_at_, .attempt = 1, .slots = slots});
  status.Update(cluster.Drain());
  if (!absl::IsFailedPrecondition(status)) return status;
  if (slots.size() == 1) return absl::OkStatus();
  for (const shard::Slot slot : slots) KDB_RETURN_IF_ERROR(StopImport(gid, {slot}));
  return absl::OkStatus();
}

absl::StatusOr<Supply> RescuePass::FindSuppliers(const backuppb::Mark& live) {
  std::vector<Candidate> candidates;
  parts_.survey.AddCandidates(live, candidates);
  // A run that was killed near its end needs no copy any more.
  Supply supply = ChooseSuppliers(catalog_, candidates);
  if (supply.parts.empty()) return supply;
  for (const catalog::LostGroup& lost : catalog_.rescue().groups()) {
    KDB_ASSIGN_OR_RETURN(const Sources::State* copy, parts_.sources.Copy(catalog_, lost.gid()));
    if (copy == nullptr) continue;
    KDB_ASSIGN_OR_RETURN(SlotClaims claims, ReadClaims(copy->group->engine()));
    KDB_RETURN_IF_ERROR(parts_.sources.AddCopy(catalog_, lost, std::move(claims), candidates));
  }
  return ChooseSuppliers(catalog_, candidates);
}

absl::Status RescuePass::Prepare(const backuppb::Mark& live, const Supply& supply,
                                 catalog::RescuedSlots& part) {
  if (part.to() == 0 || shard::IsAbandoned(catalog_, part.to())) {
    return absl::FailedPreconditionError("the recovery has no new group yet: name one with --to");
  }
  KDB_ASSIGN_OR_RETURN(Sources::State * state, parts_.sources.Of(part, supply, catalog_, live));
  KDB_RETURN_IF_ERROR(parts_.loans.SettleCopy(catalog_, part.from(), *state));
  const int64_t undecided_ms = parts_.survey.WallTimeOf(part.from(), state->undecided_since_ms);
  part.set_time_ms(std::min(part.time_ms(), rescue::SafeTime(undecided_ms)));
  KDB_ASSIGN_OR_RETURN(const storage::SystemRecord system,
                       storage::ReadSystemRecord(state->group->engine()));
  highest_rev_ = std::max(highest_rev_, system.rev);
  KDB_ASSIGN_OR_RETURN(const exec::ExpiryHold hold, exec::ReadHold(state->group->engine()));
  if (hold.Holds(parts_.rescue.clock.WallMillis())) {
    logger()->warn(
        "group {} will pause expiry until {}, as the copy does. If the import is over, send CONFIG "
        "SET expiry-hold 0",
        part.to(), rescue::FormatTime(hold.end_ms));
  }
  return absl::OkStatus();
}

// This comes before the fill, because the live groups go on cutting their logs.
absl::Status RescuePass::NoteHalfTransactions(const backuppb::Mark& live, const Supply& supply) {
  if (parts_.rescue.findings == nullptr || supply.parts.empty()) return absl::OkStatus();
  SlotOrigins origins;
  for (const catalog::RescuedSlots& part : supply.parts) {
    if (!shard::IsAbandoned(catalog_, part.from())) continue;
    KDB_ASSIGN_OR_RETURN(const Sources::State* state,
                         parts_.sources.Of(part, supply, catalog_, live));
    for (const uint32_t slot : part.slots()) origins[slot] = {part.from(), state};
  }
  for (const backuppb::GroupMark& group : live.groups()) {
    absl::Status searched = FindHalfTransactions(parts_.rescue, catalog_.cluster_id(),
                                                 parts_.survey.leader(group.gid()), group, origins,
                                                 *parts_.rescue.findings);
    if (IsFinal(searched)) return searched;
    if (searched.ok()) continue;
    parts_.rescue.findings->more_half_transactions = true;
    logger()->warn("cannot search the log of group {} for partial transactions: {}", group.gid(),
                   std::string(searched.message()));
  }
  return absl::OkStatus();
}

// A proxy with an old catalog could still be served by two old members that have returned.
absl::Status RescuePass::AwaitProxies() {
  const Clock& clock = parts_.rescue.clock;
  const Clock::Duration deadline = clock.Monotonic() + kProxyPatience;
  for (std::string told;;) {
    KDB_ASSIGN_OR_RETURN(const rescuepb::SurveyReply meta, parts_.rescue.cluster.Survey());
    const std::string lagging = LaggingProxies(meta, abandoned_at_);
    if (lagging.empty()) return absl::OkStatus();
    if (clock.Monotonic() > deadline)
      return absl::UnavailableError("the recovery waits for " + lagging);
    if (std::exchange(told, lagging) != lagging) logger()->info("waiting for {}", lagging);
    KDB_RETURN_IF_ERROR(parts_.rescue.servers.Pause(kProxyPause));
  }
}

// Each pass has a move of its own. `own` names no attempt, so with a shared move one run could
// make a group own the slots that another run has only begun to send.
absl::Status RescuePass::Fill(const backuppb::Mark& live, const Supply& supply) {
  FillPlan plan;
  plan.move = move_;
  for (const catalog::SlotRange& range : catalog_.slots()) plan.serving.insert(range.gid());
  const uint64_t floor = kRevPerAbandonedGroup * static_cast<uint64_t>(catalog_.abandoned_size());
  plan.least_rev = KDB_MUTANT(rescue_keeps_rev) ? 0 : std::max(highest_rev_, floor) + kRevLift;
  plan.on_owned = [this](uint64_t gid, std::span<const shard::Slot> slots) -> absl::Status {
    KDB_RETURN_IF_ERROR(RecordOwned(gid, move_, std::vector<uint32_t>(slots.begin(), slots.end())));
    if (catalog_.rescue().move() == move_) return absl::OkStatus();
    return absl::AbortedError("another run has taken over");
  };
  plan.before_retry = [this](uint64_t gid) { return CheckTargetLeads(gid); };
  for (const catalog::RescuedSlots& part : supply.parts) {
    KDB_ASSIGN_OR_RETURN(const Sources::State* state,
                         parts_.sources.Of(part, supply, catalog_, live));
    const std::vector<shard::Slot> slots(part.slots().begin(), part.slots().end());
    for (const shard::Slot slot : slots) plan.owners[slot] = part.to();
    plan.calendars[part.from()] = parts_.survey.CalendarOf(part.from(), live);
    logger()->info("filling slots {} into group {}", shard::FormatSlots(slots), part.to());
    absl::Status filled = FillFrom(state->group->engine(), part.from(), slots,
                                   parts_.rescue.replay.progress, parts_.rescue.cluster, plan);
    if (lost_target_) return filled;
    // The target refuses if another run has begun these slots, and while it raises its level.
    const bool refused = absl::IsFailedPrecondition(filled) || absl::IsUnimplemented(filled);
    if (!filled.ok()) return refused ? absl::UnavailableError(filled.message()) : filled;
  }
  return absl::OkStatus();
}

// An op has waited for its whole deadline by now, so no election is left to wait for.
absl::Status RescuePass::CheckTargetLeads(uint64_t gid) {
  catalog::Catalog target;
  target.set_cluster_id(catalog_.cluster_id());
  if (const catalog::Group* group = GroupOf(catalog_, gid)) *target.add_groups() = *group;
  absl::Status led = parts_.survey.LiveMark(target).status();
  if (!absl::IsUnavailable(led)) return led;
  lost_target_ = true;
  return absl::FailedPreconditionError(
      "the group has no leader. Bring its servers back, or name the group among the lost groups "
      "and give a new --to");
}

absl::Status RescuePass::Finish() {
  if (const size_t open = shard::DisputedSlots(catalog_).count(); open > 0) {
    return absl::UnavailableError(
        fmt::format("the recovery waits for live groups to end the migration of {} slots", open));
  }
  catalog::RescueStep step;
  step.mutable_finish()->set_ended_ms(parts_.rescue.clock.WallMillis());
  return Record(step).status();
}

}  // namespace kdb::backup
