// The phases of a run, in their order.
#include "pkg/testing/sim/simulation.h"

#include <algorithm>
#include <memory>
#include <optional>

#include "pkg/base/settled_clock.h"
#include "pkg/pubsub/limits.h"
#include "pkg/shard/feature_versions.h"
#include "pkg/testing/sim/backups.h"
#include "pkg/testing/sim/checks.h"
#include "pkg/testing/sim/client.h"
#include "pkg/testing/sim/clock_watch.h"
#include "pkg/testing/sim/cluster.h"
#include "pkg/testing/sim/copies/copies.h"
#include "pkg/testing/sim/deliveries/deliveries.h"
#include "pkg/testing/sim/drawn/lull.h"
#include "pkg/testing/sim/drawn/table_client.h"
#include "pkg/testing/sim/excuses/trouble_watch.h"
#include "pkg/testing/sim/expiry/bounds_watch.h"
#include "pkg/testing/sim/expiry/clock_run.h"
#include "pkg/testing/sim/expiry/ttl_client.h"
#include "pkg/testing/sim/faults.h"
#include "pkg/testing/sim/floor/old_cluster.h"
#include "pkg/testing/sim/gray/overloads.h"
#include "pkg/testing/sim/gray/sick_members.h"
#include "pkg/testing/sim/keyspace_checks.h"
#include "pkg/testing/sim/late_writes.h"
#include "pkg/testing/sim/loans/bank.h"
#include "pkg/testing/sim/loans/pipelines.h"
#include "pkg/testing/sim/member_changes.h"
#include "pkg/testing/sim/messages.h"
#include "pkg/testing/sim/queues.h"
#include "pkg/testing/sim/rescue/rescue_run.h"
#include "pkg/testing/sim/returns/returns_run.h"
#include "pkg/testing/sim/rollbacks/upgrade.h"
#include "pkg/testing/sim/scaler.h"
#include "pkg/testing/sim/settled/group_checks.h"
#include "pkg/testing/sim/settled/move_checks.h"
#include "pkg/testing/sim/settled/probes.h"
#include "pkg/testing/sim/settled/report.h"
#include "pkg/testing/sim/world.h"

namespace kdb::sim {
namespace {

using std::chrono::seconds;

// For a change of members that is under way then: a source of snapshots that fell silent, another
// one, two elections.
constexpr seconds kChangeLimit{30};
// For a snapshot in the smallest parts, each of which takes a round trip.
constexpr seconds kSnapshotLimit{30};

class Simulation {
 public:
  Simulation(const Scenario& scenario, bool print_trace);

  Report Run();

 private:
  void RunFaults();
  void Watch();
  void FinalizeUpgrade();
  void Lull();
  void PauseClients();
  void ResumeClients();
  bool GoOnWithoutOne();
  bool ResumeProgress();
  bool RunLastingFault();
  bool LevelIsRaised();
  // Else a new member may never have all of a busy group (pkg/snapshot/FORMAT.md).
  bool LogIsHeld() const { return world_.scenario.replica.raft.log_hold_bytes >= (1 << 30); }
  bool EndChanges();
  bool TakeChanges();
  bool DrainClients();
  bool UseAll();
  bool EndMoves();
  bool ScaleWithoutFaults();
  bool MetaServes();
  void CheckGroups();
  void CompareReplicas();
  // Like SimLoop::RunUntil, for a condition that is costly to check.
  bool Poll(const std::function<bool()>& done, seconds limit);
  bool Require(bool holds, const char* what) { return world_.Require(holds, what); }
  Report MakeReport() const;

  World world_;
  const std::unique_ptr<OldCluster> old_cluster_;  // null without `upgrades`
  // Of the cluster's groups. They hear the answers that a stopping server gives.
  std::vector<std::unique_ptr<MemberChanges>> members_;
  Cluster cluster_;
  OpLog log_;
  std::vector<std::unique_ptr<Client>> clients_;
  Probes probes_{world_, log_, clients_};
  Faults faults_;
  ClockWatch clocks_;
  TroubleWatch troubles_{world_, cluster_};
  BoundsWatch expiry_{world_, cluster_};
  TtlClient ttl_client_{world_, cluster_};
  Scaler scaler_;
  Messages messages_;
  Queues queues_;
  Copies copies_;
  Deliveries deliveries_{world_, cluster_};
  Bank bank_;
  TableClients table_clients_;
  Pipelines pipelines_;
  std::optional<Backups> backups_;
  std::optional<Upgrade> upgrade_;
  std::optional<SickMembers> sick_members_;
  std::optional<Overloads> overloads_;
  size_t done_in_faults_ = 0;
  uint64_t moved_in_faults_ = 0;
};

Simulation::Simulation(const Scenario& scenario, bool print_trace)
    : world_(scenario, print_trace),
      old_cluster_(scenario.upgrades ? std::make_unique<OldCluster>(world_) : nullptr),
      cluster_(world_),
      log_(world_),
      faults_(world_, cluster_, members_, clients_),
      clocks_(world_, cluster_),
      scaler_(world_, cluster_),
      messages_(world_, cluster_),
      queues_(world_, cluster_),
      copies_(world_, cluster_),
      bank_(world_, cluster_),
      table_clients_(world_, cluster_),
      pipelines_(world_, cluster_) {
  for (const auto& group : cluster_.groups()) {
    members_.push_back(std::make_unique<MemberChanges>(world_, *group));
  }
  for (const auto& proxy : cluster_.proxies()) {
    for (int i = 0; i < scenario.clients_per_proxy; ++i) {
      int number = static_cast<int>(clients_.size());
      clients_.push_back(std::make_unique<Client>(world_, log_, *proxy, number));
    }
  }
}

Report Simulation::Run() {
  if (!Require(cluster_.Boot(), "the groups were not born")) return MakeReport();
  if (old_cluster_ != nullptr) old_cluster_->StartGroups(cluster_, log_);
  for (const auto& members : members_) members->Start();
  for (const auto& proxy : cluster_.proxies()) proxy->Start();
  RunFaults();
  if (Require(GoOnWithoutOne(), "no progress while one machine is away") &&
      Require(ResumeProgress(), "no progress after all was healed") && RunLastingFault() &&
      Require(!LogIsHeld() || EndChanges(), "a change of the members did not end under load") &&
      Require(EndMoves(), "a move did not end under load") &&
      Require(DrainClients(), "calls without an answer") && queues_.NoneSleeps() &&
      Require(EndChanges(), "a change of the members did not end") &&
      Require(TakeChanges(), "a change of the members of a healthy group did not end") &&
      Require(LevelIsRaised(), "the apply level was not raised") && bank_.AwaitSettled() &&
      Require(!backups_ || backups_->Finish(), "no backup of a healthy cluster") &&
      queues_.Finish(log_.calls()) && copies_.Finish() && deliveries_.Finish() && UseAll() &&
      ScaleWithoutFaults() && pipelines_.Finish() && bank_.Finish()) {
    if (!world_.scenario.flushes) CheckAccounts(log_.calls(), world_);
    queues_.CheckPages();
    CheckGroups();
    clocks_.CheckWentOn(kLookPause);
  }
  std::vector<Call> calls = log_.calls();
  if (backups_) std::ranges::move(backups_->CheckRestores(), std::back_inserter(calls));
  CheckCalls(calls, world_);
  bank_.CheckHistory();
  CheckKeyspaceCalls(log_.calls(), world_);
  CheckLateWrites(
      log_.calls(), [this](int64_t call) { return clocks_.DecidedAt(call); }, world_);
  return MakeReport();
}

void Simulation::RunFaults() {
  for (const auto& client : clients_) client->Start();
  faults_.Start();
  expiry_.Look();
  ttl_client_.Start();
  world_.troubles.look_again = [this] {
    clocks_.LookClosely();
    troubles_.Look();
  };
  Watch();
  queues_.Start();
  copies_.Start();
  deliveries_.Start();
  bank_.Start();
  table_clients_.Start();
  pipelines_.Start();
  const Scenario& scenario = world_.scenario;
  if (scenario.moves) {
    scaler_.Start();
    messages_.Start();
  }
  // Partitions treat them as they treat this proxy.
  if (scenario.backups) backups_.emplace(world_, bank_, cluster_.proxies().front()->endpoint());
  if (scenario.rollbacks) upgrade_.emplace(world_, cluster_).Start();
  world_.loop.RunFor(scenario.fault_time);
  world_.loop.RunUntil([&] { return log_.done() >= scenario.calls; },
                       scenario.max_fault_time() - scenario.fault_time);
  if (old_cluster_ != nullptr) old_cluster_->Finish();
  if (scenario.rollbacks) FinalizeUpgrade();
  done_in_faults_ = log_.done();
  moved_in_faults_ = world_.slots.moved();
  scaler_.Stop();
  queues_.Stop();
  pipelines_.Stop();
  Lull();
}

void Simulation::Watch() {
  world_.loop.After(ClockWatch::kLookEvery, [this] {
    clocks_.Look();
    troubles_.Look();
    expiry_.Look();
    ttl_client_.Step(/*one_in=*/3);
    Watch();
  });
}

// Meta finalizes only after a long calm, in which clients would only cost time.
void Simulation::FinalizeUpgrade() {
  faults_.Pause();
  PauseClients();
  queues_.Stop();
  pipelines_.Stop();
  Require(upgrade_->Finalize(), "the upgrade was not finalized");
  faults_.Start();
  ResumeClients();
  queues_.Start();
  pipelines_.Start();
  upgrade_->RaiseGroups();
}

void Simulation::Lull() {
  if (!world_.scenario.lulls) return;
  PauseClients();
  RunLull(world_, cluster_, table_clients_);
  ResumeClients();
}

void Simulation::PauseClients() {
  for (const auto& client : clients_) client->Stop();
  ttl_client_.Stop();
  table_clients_.Stop();
  copies_.Stop();
  deliveries_.Stop();
  bank_.Stop();
}

void Simulation::ResumeClients() {
  for (const auto& client : clients_) client->Start();
  ttl_client_.Start();
  table_clients_.Start();
  copies_.Start();
  deliveries_.Start();
  bank_.Start();
}

// All is healed, but a machine of one group comes back only when the others have gone on without
// it: they do not know that it will.
bool Simulation::GoOnWithoutOne() {
  Random random(world_.scenario.seed);
  const uint64_t gid = random.Uniform(members_.size());
  SimServer* lost = members_[gid]->Dispensable(random);
  faults_.Heal(lost);
  if (lost == nullptr) return true;
  // "A shard group serves while a majority of its members can reach each other", but a member that
  // is behind the log counts only once it has fetched a snapshot. Only this group's snapshot earns
  // the probes a second try, and only one.
  auto fetched = [&now = world_.snapshots_by_group[gid], before = world_.snapshots_by_group[gid]] {
    return now > before;
  };
  const bool answered = probes_.EachIsAnswered() ||
                        (world_.loop.RunUntil(fetched, kSnapshotLimit) && probes_.EachIsAnswered());
  const bool goes_on = answered && MetaServes();
  lost->Start();
  return goes_on;
}

bool Simulation::ResumeProgress() {
  do {
    if (!probes_.EachIsAnswered()) return false;
  } while (log_.done() < world_.scenario.calls);
  Lull();
  return true;
}

bool Simulation::RunLastingFault() {
  if (!world_.scenario.gray) return true;
  world_.loop.RunFor(seconds(3));  // members forget the delays of earlier faults
  for (size_t i = 0; i < members_.size(); ++i) {
    if (!AwaitReady(world_, *cluster_.groups()[i], members_[i]->members())) return false;
  }
  if (world_.scenario.lasting.has_crowds()) {
    PauseClients();
    overloads_.emplace(world_, cluster_).Run();
    ResumeClients();
  } else {
    sick_members_.emplace(world_, cluster_, log_, clients_).Run();
  }
  done_in_faults_ = log_.done();
  return Require(probes_.EachIsAnswered(), "no progress after the lasting fault");
}

// A member that lost its disk tells no level: it must have been replaced before.
bool Simulation::LevelIsRaised() {
  auto raised = [this] {
    // Old data stays at the floor, unless the timer has finalized the upgrade.
    const uint32_t goal = old_cluster_ == nullptr
                              ? kv::kApplyLevel
                              : shard::ReleaseAtMeta(world_.catalog.apply_level()).groups;
    return std::all_of(cluster_.groups().begin() + 1, cluster_.groups().end(),
                       [&](const auto& group) {
                         if (world_.IsRetired(group->gid())) return true;
                         const SimServer* leader = group->leader();
                         return leader != nullptr && leader->kv()->replica().apply_level() == goal;
                       });
  };
  return world_.loop.RunUntil(raised, kProgressLimit);
}

bool Simulation::EndChanges() {
  auto idle = [this] {
    for (size_t gid = 0; gid < members_.size(); ++gid) {
      if (!members_[gid]->idle() && !world_.IsRetired(gid)) return false;
    }
    return true;
  };
  return world_.loop.RunUntil(idle, kChangeLimit);
}

// Under faults a change may be refused, and is then dropped.
bool Simulation::TakeChanges() {
  if (!world_.scenario.Has(Fault::kMembers)) return true;
  for (size_t gid = 0; gid < members_.size(); ++gid) {
    if (!world_.IsRetired(gid)) members_[gid]->Insist();
  }
  return EndChanges();
}

bool Simulation::DrainClients() {
  PauseClients();
  auto idle = [this] {
    return table_clients_.idle() &&
           std::all_of(clients_.begin(), clients_.end(),
                       [](const auto& client) { return client->under_way() == 0; });
  };
  // Commands that wait for a leader are answered at their deadline.
  return world_.loop.RunUntil(idle, world_.scenario.router.deadline + seconds(2));
}

// What the faults left is looked at before anything is written over it.
bool Simulation::UseAll() {
  // By then log time has followed the last jump of the clocks.
  if (world_.scenario.Has(Fault::kClock)) world_.loop.RunFor(SettledClock::kSettleTime);
  if (!Require(probes_.ReadFirst(), "the first reads failed")) return false;
  CompareReplicas();
  if (!Require(probes_.AllSucceed(&Client::WriteAll), "the next writes failed")) return false;
  // Only a leader's own stamps move log time on: from its first after the entries of the one
  // before.
  clocks_.Mark();
  world_.loop.RunFor(kLookPause);
  return Require(probes_.AllSucceed(&Client::WriteAll), "the last writes failed") &&
         Require(probes_.AllSucceed(&Client::ReadAll), "the last reads failed");
}

// Every move must end under load. If all that are left wait for a change of members which the load
// may starve, clients pause for that change.
bool Simulation::EndMoves() {
  const auto ended = [this] { return scaler_.NoMoveIsLeft(); };
  const auto starved = [this] {
    return !LogIsHeld() && MovesAwaitNewMembers(world_, cluster_, members_);
  };
  NotesWatch notes(world_, cluster_);
  const auto stopped = [&] {
    notes.Look();
    return ended() || starved();
  };
  if (!world_.loop.RunUntil(stopped, kMoveLimit)) {
    if (!notes.ExcuseAPause()) return false;
    PauseClients();
    const bool ended_alone = world_.loop.RunUntil(ended, kMoveLimit);
    ResumeClients();
    return ended_alone;
  }
  if (ended()) return true;
  world_.trace.Note("members", "clients pause, because moves wait for a new member");
  PauseClients();
  if (!Require(EndChanges(), "a change of the members did not end")) return false;
  ResumeClients();
  return world_.loop.RunUntil(ended, kMoveLimit);
}

// Nothing is broken any more, so clients must notice nothing of one more rebalance.
bool Simulation::ScaleWithoutFaults() {
  if (!world_.scenario.moves) return true;
  // Probes for a group that has ever begun to leave go through another one. So they do not show
  // that a proxy still waits for that group's dead leader, and the rebalance may keep the group.
  world_.loop.RunFor(2 * pubsub::kLeaderSilence);
  messages_.Probe();
  if (!Require(Poll([this] { return messages_.AllAreConnected(); }, kProgressLimit),
               "a proxy gets no messages from some group")) {
    return false;
  }
  messages_.Rely();
  const size_t first = log_.calls().size();
  for (const auto& client : clients_) client->Start();
  bank_.Start();
  const bool spread = Rebalance(world_, cluster_, scaler_, [this] { PauseClients(); });
  messages_.Stop();
  if (!Require(spread, "the last rebalance did not end") ||
      !Require(DrainClients(), "calls without an answer")) {
    return false;
  }
  world_.loop.RunFor(kLookPause);
  messages_.CheckDelivered();
  if (!probes_.MayStep()) CheckCallsOfRebalance(world_, log_, first);
  return Require(Poll([this] { return world_.slots.MatchesCatalog(); }, kProgressLimit),
                 "a group keeps slots that are not its own") &&
         Require(probes_.AllSucceed(&Client::ReadAll), "the reads after the rebalance failed");
}

bool Simulation::Poll(const std::function<bool()>& done, seconds limit) {
  const testing::SimLoop::Duration end = world_.loop.Now() + limit;
  while (!done() && world_.loop.Now() < end) world_.loop.RunFor(kLookPause);
  return done();
}

bool Simulation::MetaServes() {
  if (world_.scenario.moves) {
    auto served = [this, before = scaler_.done()] { return scaler_.done() > before; };
    return world_.loop.RunUntil(served, kProgressLimit);
  }
  return std::all_of(
      cluster_.operators().begin(), cluster_.operators().end(), [this](const auto& calls) {
        auto served = [&calls, before = calls->done()] { return calls->done() > before; };
        return world_.loop.RunUntil(served, kProgressLimit);
      });
}

void Simulation::CheckGroups() {
  Require(MetaServes(), "meta carries out no call");
  for (size_t i = 0; i < members_.size(); ++i) {
    CheckMembers(world_, *cluster_.groups()[i], members_[i]->members(), cluster_.meta());
  }
  CompareReplicas();
}

void Simulation::CompareReplicas() {
  for (size_t i = 0; i < members_.size(); ++i) {
    CheckReplicasAgree(world_, *cluster_.groups()[i], members_[i]->members());
  }
}

Report Simulation::MakeReport() const {
  Report report = ReportOf(world_, cluster_, log_);
  report.done_in_faults = done_in_faults_;
  report.faults = faults_.injected();
  report.moved_slots = moved_in_faults_;
  report.whole_sets = copies_.reads();
  report.bank_transfers = bank_.transfers();
  if (upgrade_) report.upgrades = upgrade_->cases();
  if (old_cluster_ != nullptr) {
    report.upgrades.insert(old_cluster_->cases().begin(), old_cluster_->cases().end());
  }
  report.cancels = scaler_.cancels();
  for (const std::string& row : table_clients_.succeeded()) report.rows.insert(row);
  return report;
}

}  // namespace

Report Run(const Scenario& scenario, bool print_trace) {
  if (scenario.returns) return RunWithReturns(scenario, print_trace);
  if (scenario.rescue) return RunWithRescue(scenario, print_trace);
  if (scenario.clock_case != ClockCase::kNone) return RunClockCase(scenario, print_trace);
  return Simulation(scenario, print_trace).Run();
}

}  // namespace kdb::sim
