#include "pkg/meta/reconciler.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <vector>

#include "pkg/base/status.h"
#include "pkg/meta/catalog_rules.h"
#include "pkg/meta/founders.h"
#include "pkg/meta/moves/move_plans.h"
#include "pkg/meta/recovery_rules.h"
#include "pkg/rpc/ask_leader.h"
#include "pkg/shard/feature_versions.h"
#include "pkg/shard/group_name.h"

namespace kdb::meta {
namespace {

constexpr std::chrono::milliseconds kCallTimeout{2000};

}  // namespace

Reconciler::Reconciler(const ReconcilerOptions& options, CatalogLog& log, StateHub& hub,
                       Reports& reports, rpc::AdminCalls& admin, Executor& executor,
                       const Clock& clock, obs::Logger logger, obs::Registry& metrics)
    : options_(options),
      log_(log),
      hub_(hub),
      reports_(reports),
      admin_(admin),
      clock_(clock),
      logger_(std::move(logger)),
      failures_(metrics.AddCounter("kdb_meta_reconcile_failures_total",
                                   "Reconcile passes over a group that left work undone")),
      moves_(metrics.AddGauge("kdb_meta_moves",
                              "Unfinished slot migrations; 0 unless this server leads")),
      slots_left_(metrics.AddGauge("kdb_meta_move_slots_left",
                                   "Slots left to migrate; 0 unless this server leads")),
      balance_moves_(metrics.AddCounter("kdb_meta_balance_moves_total",
                                        "Slot migrations that the balancer started")),
      slot_too_heavy_(metrics.AddGauge(
          "kdb_meta_balance_slot_too_heavy",
          "1 if the balancer finds a slot too heavy for any group; 0 unless this server leads")),
      balancer_(options.balance),
      finalizer_(options.finalize, reports.proxies, admin, clock, logger_, metrics),
      passes_(executor) {}

void Reconciler::Start(const catalog::BirthCertificate& birth, raft::NodeId self) {
  // That of a later member is its own: founders refuse it.
  if (IsFounder(birth, self)) passes_.Post([this, birth] { meta_birth_ = birth; });
  Kick();
}

void Reconciler::Kick() {
  MutexLock lock(mu_);
  PlanPassLocked(std::chrono::milliseconds(0));
}

void Reconciler::PlanPassLocked(std::chrono::milliseconds delay) {
  passes_.PostAfter(delay, [this, number = ++planned_] { RunPass(number); });
}

void Reconciler::RunPass(uint64_t number) {
  {
    MutexLock lock(mu_);
    if (number != planned_) return;
  }
  const bool done = Pass();
  MutexLock lock(mu_);
  if (number == planned_) PlanPassLocked(done ? options_.interval : options_.retry);
}

absl::Status Reconciler::Trouble(uint64_t gid) const {
  MutexLock lock(mu_);
  auto it = trouble_.find(gid);
  return it == trouble_.end() ? absl::OkStatus() : it->second;
}

bool Reconciler::Pass() {
  const CatalogLog::Leadership leadership = log_.leadership();
  const StatePtr state = hub_.Latest();
  const bool leads =
      leadership.role == raft::Role::kLeader && state != nullptr && hub_.stopped().ok();
  ShowMoves(leads ? state.get() : nullptr);
  if (state != nullptr) finalizer_.Show(state->catalog(), leads);
  if (!leads) return true;
  if (std::exchange(term_, leadership.term) != leadership.term) {
    told_.clear();
    logged_commands_.clear();
    cordons_ = {};
    balancer_.StartOver();
    finalizer_.StartOver();
    reports_.groups.ForgetEmpty();
    reports_.proxies.StartLeading(term_);
    reports_.role.StartLeading(term_);
    MutexLock lock(mu_);
    trouble_.clear();
  }
  if (LevelOf(state->catalog()) < shard::kFloor.meta) return false;  // the raise is under way
  const bool done = ReconcileAll(*state);
  return FinalizeIfDue().ok() && done;
}

bool Reconciler::ReconcileAll(const metalog::State& state) {
  bool done = EndCordons(state.catalog()).ok();
  done &= PlanSpread(state).ok();
  done &= RetireDrained(state).ok();
  done &= RememberCommands(state.catalog()).ok();
  done &= Balance(state.catalog()).ok();
  FindSilent(state);
  done &= DeliverBirth(meta_birth_, state.catalog().meta()).ok();
  for (const catalog::Group& group : state.catalog().groups()) {
    absl::Status status = ReconcileGroup(state, group);
    if (!hub_.stopped().ok()) return true;
    if (!status.ok()) {
      done = false;
      failures_.Increment();
    }
    MutexLock lock(mu_);
    absl::Status& last = trouble_[group.gid()];
    if (!status.ok() && status != last) {
      logger_->warn("group {}: {}", group.gid(), status.ToString());
    }
    last = status;
  }
  MutexLock lock(mu_);
  std::erase_if(trouble_, [&](const auto& of) { return FindGroup(state, of.first) == nullptr; });
  return done;
}

absl::Status Reconciler::EndCordons(const catalog::Catalog& catalog) {
  for (const metalog::Uncordon& end : cordons_.Lapsed(catalog, clock_.Now())) {
    metalog::Command command;
    *command.mutable_uncordon() = end;
    KDB_RETURN_IF_ERROR(Propose(command));
    logger_->info("the cordon of member {} of {} has expired", end.member(),
                  shard::GroupName(end.gid()));
  }
  return absl::OkStatus();
}

// Waits for moves and assignments: only their end shows which group owns which slot.
absl::Status Reconciler::PlanSpread(const metalog::State& state) {
  const catalog::Catalog& catalog = state.catalog();
  if (!catalog.plan_due() || !catalog.moves().empty() || !state.assignments().empty()) {
    return absl::OkStatus();
  }
  metalog::Command command;
  metalog::PlanMoves& plan = *command.mutable_plan_moves();
  plan = SpreadPlan(state, {catalog.wanted().data(), static_cast<size_t>(catalog.wanted_size())});
  plan.set_due_at(catalog.version());
  KDB_RETURN_IF_ERROR(Propose(command));
  int slots = 0;
  for (const metalog::PlanMoves::Step& step : plan.steps()) slots += step.slots_size();
  logger_->info("planned a spread over groups {}: {} slots get a new owner",
                fmt::join(catalog.wanted(), ","), slots);
  Kick();  // the plan may have assigned slots
  return absl::OkStatus();
}

absl::Status Reconciler::RetireDrained(const metalog::State& state) {
  reports_.groups.Follow(state);
  if (state.catalog().has_rescue()) return absl::OkStatus();  // it may need their records
  for (const catalog::Group& group : state.catalog().groups()) {
    if (group.state() != catalog::Group::LEAVING || !reports_.groups.IsDrained(group.gid())) {
      continue;
    }
    metalog::Command command;
    command.mutable_leave()->set_gid(group.gid());
    command.mutable_leave()->set_if_leaving(true);
    KDB_RETURN_IF_ERROR(Propose(command));
    if (FindGroup(*hub_.Latest(), group.gid()) == nullptr) {
      logger_->info("group {} has left the cluster: its servers can be stopped", group.gid());
    }
  }
  return absl::OkStatus();
}

// Logs a command only when it begins to be counted. Otherwise each ForgetCommands would be undone
// at once, and the operator would call it again.
absl::Status Reconciler::RememberCommands(const catalog::Catalog& catalog) {
  std::set<uint64_t> owners;
  for (const catalog::SlotRange& range : catalog.slots()) owners.insert(range.gid());
  if (owners.size() > 1) return absl::OkStatus();
  std::set<std::string> counted =
      reports_.proxies.OneGroupCommands(reports_.groups.CrossSlotCounts(catalog));
  metalog::Command command;
  for (const std::string& name : counted) {
    if (!logged_commands_.contains(name)) command.mutable_remember_commands()->add_names(name);
  }
  if (command.has_remember_commands()) KDB_RETURN_IF_ERROR(Propose(command));
  logged_commands_ = std::move(counted);
  return absl::OkStatus();
}

absl::Status Reconciler::Balance(const catalog::Catalog& catalog) {
  const std::optional<metalog::Command> command =
      balancer_.Step(catalog, reports_.groups.Usage(catalog), clock_.Now());
  if (!command) return absl::OkStatus();
  KDB_RETURN_IF_ERROR(Propose(*command));
  if (command->has_start_balance_move()) {
    balance_moves_.Increment();
    logger_->info("balancing: {}", command->start_balance_move().reason());
  }
  return absl::OkStatus();
}

absl::Status Reconciler::FinalizeIfDue() {
  if (!finalizer_.IsSurveyDue(hub_.Latest()->catalog())) return absl::OkStatus();
  // A stale catalog could lack a member.
  KDB_RETURN_IF_ERROR(log_.Barrier(clock_.Now() + kCallTimeout));
  const StatePtr state = hub_.Latest();
  if (AwaitsRecovery(*state) || !finalizer_.IsSurveyDue(state->catalog())) return absl::OkStatus();
  const std::optional<shard::FeatureVersions> due = finalizer_.Step(state->catalog(), term_);
  return due ? FinalizeUpgrade(*due, clock_.Now() + kCallTimeout) : absl::OkStatus();
}

absl::Status Reconciler::FinalizeUpgrade(const shard::FeatureVersions& release,
                                         SteadyTime deadline) {
  metalog::Command command;
  command.mutable_raise_level()->set_level(release.meta);
  KDB_RETURN_IF_ERROR(log_.Propose(command, deadline).status());
  logger_->info("finalized the upgrade: the data needs release {} or later", release.release);
  return absl::OkStatus();
}

void Reconciler::ShowMoves(const metalog::State* state) {
  int moves = 0, slots = 0;
  if (state != nullptr) {
    moves = state->catalog().moves_size();
    for (const catalog::Move& move : state->catalog().moves()) slots += move.slots_size();
  }
  moves_.Set(moves);
  slots_left_.Set(slots);
  const bool too_heavy = state != nullptr && balancer_.Status(state->catalog()).state() ==
                                                 metapb::BalanceStatus::SLOT_TOO_HEAVY;
  slot_too_heavy_.Set(too_heavy ? 1 : 0);
}

absl::Status Reconciler::ReconcileGroup(const metalog::State& state, const catalog::Group& group) {
  if (group.state() == catalog::Group::REGISTERED || group.state() == catalog::Group::ABANDONED) {
    return absl::OkStatus();
  }
  // A recovery loses the certificate of a group whose members have changed.
  const catalog::BirthCertificate* birth = FindBirth(state, group.gid());
  if (birth == nullptr) birth = &catalog::BirthCertificate::default_instance();
  absl::Status delivered = DeliverBirth(*birth, group);
  auto has_it = std::count_if(told_.begin(), told_.end(),
                              [&](const auto& told) { return told.first == group.gid(); });
  if (2 * has_it > birth->members_size() && group.state() == catalog::Group::BORN) {
    metalog::Command command;
    command.mutable_mark_joined()->set_gid(group.gid());
    KDB_RETURN_IF_ERROR(Propose(command));
    logger_->info("group {} has joined: {} of {} members have its membership record", group.gid(),
                  has_it, birth->members_size());
    Kick();  // for the rest, on the new state
  } else if (group.state() == catalog::Group::BORN) {
    return delivered;
  }
  if (group.leader() == 0) KDB_RETURN_IF_ERROR(FindLeader(state.catalog().cluster_id(), group));
  for (const metalog::Assignment& assignment : state.assignments()) {
    if (assignment.gid() != group.gid()) continue;
    KDB_RETURN_IF_ERROR(DeliverSlots(state.catalog().cluster_id(), group, assignment));
  }
  return delivered;
}

// Asks all at once: else a host that is down would hold up the pass for each of its members.
void Reconciler::FindSilent(const metalog::State& state) {
  std::vector<std::string> addresses;
  auto add = [&](const catalog::BirthCertificate& birth, const catalog::Group& group) {
    for (const catalog::Member& member : Untold(birth, group)) {
      addresses.push_back(member.address());
    }
  };
  add(meta_birth_, state.catalog().meta());
  for (const catalog::Group& group : state.catalog().groups()) {
    const catalog::BirthCertificate* birth = FindBirth(state, group.gid());
    if (birth != nullptr && group.state() != catalog::Group::ABANDONED) add(*birth, group);
  }
  silent_.clear();
  if (addresses.empty()) return;
  const auto replies = admin_.Identify(addresses, kCallTimeout);
  for (size_t i = 0; i < addresses.size(); ++i) {
    if (!replies[i].ok()) silent_.emplace(addresses[i], replies[i].status());
  }
}

std::vector<catalog::Member> Reconciler::Untold(const catalog::BirthCertificate& birth,
                                                const catalog::Group& group) const {
  std::vector<catalog::Member> members;
  for (catalog::Member member : birth.members()) {
    member.set_address(AddressOf(group, member.id()));
    if (member.address().empty() || told_.contains({birth.gid(), member.id()})) continue;
    members.push_back(std::move(member));
  }
  return members;
}

absl::Status Reconciler::DeliverBirth(const catalog::BirthCertificate& birth,
                                      const catalog::Group& group) {
  absl::Status first;
  std::vector<uint64_t> ids;
  std::vector<std::string> addresses;
  for (const catalog::Member& member : Untold(birth, group)) {
    if (auto silent = silent_.find(member.address()); silent != silent_.end()) {
      first.Update(silent->second);
      continue;
    }
    ids.push_back(member.id());
    addresses.push_back(member.address());
  }
  if (ids.empty()) return first;
  auto replies = admin_.AcceptBirth(addresses, birth, kCallTimeout);
  for (size_t i = 0; i < ids.size(); ++i) {
    if (replies[i].ok()) {
      told_.emplace(birth.gid(), ids[i]);
    } else {
      first.Update(replies[i].status());
    }
  }
  return first;
}

absl::Status Reconciler::FindLeader(const std::string& cluster_id, const catalog::Group& group) {
  absl::Status why = absl::UnavailableError("the group has no leader yet");
  for (const auto& reply : admin_.Status(AddressesOf(group), kCallTimeout)) {
    if (!reply.ok()) continue;
    // An address is no identity: another member, or another cluster's, may answer there.
    const auto& members = group.members();
    const bool known = std::any_of(members.begin(), members.end(), [&](const auto& member) {
      return member.id() == reply->member_id() && member.uuid() == reply->uuid();
    });
    if (reply->cluster_id() != cluster_id || reply->gid() != group.gid() || !known) continue;
    if (reply->role() != "leader") continue;
    metalog::Command command;
    command.mutable_report_leader()->set_gid(group.gid());
    command.mutable_report_leader()->set_leader(reply->member_id());
    command.mutable_report_leader()->set_term(reply->term());
    return Propose(command);
  }
  return why;
}

absl::Status Reconciler::DeliverSlots(const std::string& cluster_id, const catalog::Group& group,
                                      const metalog::Assignment& assignment) {
  shardpb::OwnSlotsRequest request;
  request.set_cluster_id(cluster_id);
  request.set_gid(group.gid());
  request.mutable_slots()->CopyFrom(assignment.slots());
  request.set_epoch(assignment.epoch());
  request.set_assignment(assignment.index());
  request.set_meta_level(hub_.Latest()->catalog().apply_level());
  KDB_RETURN_IF_ERROR(rpc::AskLeader(LeaderFirst(group, group.leader()),
                                     [&](const std::string& address, std::string* hint) {
                                       KDB_RETURN_IF_ERROR(hub_.stopped());
                                       return admin_.OwnSlots(address, request, kCallTimeout, hint);
                                     }));
  metalog::Command command;
  command.mutable_slots_owned()->set_gid(group.gid());
  command.mutable_slots_owned()->set_assignment(assignment.index());
  return Propose(command);
}

absl::Status Reconciler::Propose(const metalog::Command& command) {
  return log_.Propose(command, clock_.Now() + kCallTimeout).status();
}

}  // namespace kdb::meta
