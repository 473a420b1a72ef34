#include "pkg/testing/sim/expiry/clock_run.h"

#include <iterator>
#include <memory>
#include <vector>

#include "pkg/base/settled_clock.h"
#include "pkg/testing/sim/checks.h"
#include "pkg/testing/sim/expiry/bounds_watch.h"
#include "pkg/testing/sim/expiry/ttl_client.h"
#include "pkg/testing/sim/faults.h"
#include "pkg/testing/sim/scaler.h"
#include "pkg/testing/sim/settled/probes.h"
#include "pkg/testing/sim/settled/report.h"

namespace kdb::sim {
namespace {

using std::chrono::hours;
using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr milliseconds kClockRunStep{20};
constexpr seconds kClientsIdleTime{25};
constexpr size_t kLastSightings = 50;
constexpr milliseconds kClockSteps[] = {milliseconds(300), milliseconds(1500), seconds(20),
                                        hours(1), hours(24 * 365)};
constexpr seconds kOutageTimes[] = {seconds(3), seconds(20), hours(1), hours(24 * 7)};

class ClockRun {
 public:
  ClockRun(const Scenario& scenario, bool print_trace);

  Report Run();

 private:
  void RunCase();
  void RunSlowMember();
  void RunGroupAhead();
  void RunSteps();
  void RunOutage();

  // Runs the loop, the client and the watch. None of them needs a timer, so a week costs nothing
  // while all processes are down.
  void Pass(milliseconds span);
  milliseconds Between(milliseconds min, milliseconds max);
  void Jump(SimServer& server, milliseconds by);
  // It is the same minority of each group every time.
  void StepMinorities();
  bool AwaitSightings();
  ServerGroup& AnyShardGroup();

  World world_;
  std::vector<std::unique_ptr<MemberChanges>> members_;
  Cluster cluster_{world_};
  std::vector<std::unique_ptr<Client>> no_clients_;
  Faults faults_{world_, cluster_, members_, no_clients_};
  Scaler scaler_{world_, cluster_};
  BoundsWatch watch_{world_, cluster_};
  TtlClient client_{world_, cluster_};
  Random random_{world_.scenario.seed + 8};
};

ClockRun::ClockRun(const Scenario& scenario, bool print_trace) : world_(scenario, print_trace) {
  for (const auto& group : cluster_.groups()) {
    members_.push_back(std::make_unique<MemberChanges>(world_, *group));
  }
}

Report ClockRun::Run() {
  // The group is ahead from its birth, so that its own keys may lose nothing either.
  if (world_.scenario.clock_case == ClockCase::kGroupAhead) {
    const milliseconds lead = Between(milliseconds(50), seconds(3));
    for (const auto& server : AnyShardGroup().servers()) Jump(*server, lead);
  }
  if (world_.Require(cluster_.Boot(), "the groups were not born")) {
    for (const auto& members : members_) members->Start();
    for (const auto& proxy : cluster_.proxies()) proxy->Start();
    // The first crossing is the one that could lift a group, so values must be there before it.
    client_.SetCrossing(false);
    client_.Start();
    Pass(seconds(2));
    client_.SetCrossing(true);
    RunCase();
    scaler_.Stop();
    faults_.Heal(nullptr);
    // A step of log time comes once the servers that were away have settled clocks.
    Pass(SettledClock::kSettleTime + seconds(1));
    world_.Require(AwaitSightings(), "no progress after all was healed");
  }
  CheckCalls({}, world_);
  Report report = ReportOf(world_, cluster_, OpLog(world_));
  report.done = client_.sightings();
  report.faults = faults_.injected();
  return report;
}

void ClockRun::RunCase() {
  switch (world_.scenario.clock_case) {
    case ClockCase::kSlowMember:
      return RunSlowMember();
    case ClockCase::kGroupAhead:
      return RunGroupAhead();
    case ClockCase::kSteps:
      return RunSteps();
    case ClockCase::kOutage:
      return RunOutage();
    case ClockCase::kNone:
      return;
  }
}

void ClockRun::RunSlowMember() {
  ServerGroup& group = AnyShardGroup();
  size_t slow = (group.servers().size() - 1) / 2;
  for (const auto& server : group.servers()) {
    if (slow == 0 || server->leads()) continue;
    Jump(*server, -hours(1));
    --slow;
  }
  Pass(seconds(1));
  client_.Stop();
  Pass(kClientsIdleTime);
  SimServer* leader = group.leader();
  if (!world_.Require(leader != nullptr, "an idle group has no leader")) return;
  leader->Stop(random_.OneIn(3) ? End::kPowerOff : End::kKill);
  client_.Start();
  Pass(Between(seconds(3), seconds(6)));
}

void ClockRun::RunGroupAhead() {
  if (world_.scenario.moves) scaler_.Start();
  faults_.Start();
  Pass(world_.scenario.fault_time);
}

void ClockRun::RunSteps() {
  if (world_.scenario.moves) scaler_.Start();
  faults_.Start();
  StepMinorities();
  for (int turn = 0; turn < 2; ++turn) {
    if (random_.OneIn(3)) client_.Stop();
    Pass(Between(seconds(1), seconds(6)));
    client_.Start();
    StepMinorities();
    Pass(Between(seconds(1), seconds(6)));
  }
}

void ClockRun::RunOutage() {
  for (const auto& calls : cluster_.operators()) calls->Stop();
  for (int turn = 0; turn < 2; ++turn) {
    if (random_.OneIn(3)) StepMinorities();
    Pass(Between(seconds(2), seconds(7)));
    for (const auto& proxy : cluster_.proxies()) proxy->Kill();
    const bool all_reboot = random_.OneIn(2);
    for (SimServer* server : cluster_.servers()) {
      server->Stop(all_reboot ? End::kPowerOff : static_cast<End>(random_.Uniform(3)));
    }
    world_.loop.RunFor(kOutageTimes[random_.Uniform(std::size(kOutageTimes))]);
    if (random_.OneIn(3)) StepMinorities();
    for (const auto& proxy : cluster_.proxies()) proxy->Start();
    // Some groups elect a leader before their last member is back.
    for (SimServer* server : cluster_.servers()) {
      world_.loop.After(Between(milliseconds(0), seconds(4)), [server] { server->Start(); });
    }
    Pass(seconds(5));
  }
}

void ClockRun::Pass(milliseconds span) {
  for (; span.count() > 0; span -= kClockRunStep) {
    watch_.Look();
    client_.Step(/*one_in=*/1);
    world_.loop.RunFor(kClockRunStep);
  }
  watch_.Look();
}

milliseconds ClockRun::Between(milliseconds min, milliseconds max) {
  return min + milliseconds(random_.Uniform(static_cast<uint64_t>((max - min).count()) + 1));
}

void ClockRun::Jump(SimServer& server, milliseconds by) {
  world_.trace.Note("faults", "the clock of {} jumps by {} ms", server.name(), by.count());
  server.machine().clock.JumpWall(by.count());
}

void ClockRun::StepMinorities() {
  for (const auto& group : cluster_.groups()) {
    if (group->gid() == 0) continue;
    const milliseconds step = kClockSteps[random_.Uniform(std::size(kClockSteps))];
    const milliseconds by = random_.OneIn(2) ? step : -step;
    for (size_t i = 0; i < (group->servers().size() - 1) / 2; ++i) Jump(*group->servers()[i], by);
  }
}

bool ClockRun::AwaitSightings() {
  const size_t goal = client_.sightings() + kLastSightings;
  for (seconds left = kProgressLimit; left.count() > 0 && client_.sightings() < goal; --left) {
    Pass(seconds(1));
  }
  return client_.sightings() >= goal;
}

ServerGroup& ClockRun::AnyShardGroup() {
  return *cluster_.groups()[1 + random_.Uniform(cluster_.groups().size() - 1)];
}

}  // namespace

Scenario FitToClockCase(Scenario s) {
  Random random(~s.seed);
  const ClockCase kind = s.clock_case;
  s.quiet = s.flushes = s.queues = s.drawn = s.newer = s.lulls = s.copies = s.cold = false;
  s.bank = s.order = s.upgrades = s.rollbacks = s.deliveries = s.router.strict_order = false;
  s.ttls = s.rounds = true;
  s.metas = 1;
  s.spare_servers = s.empty_shards = 0;
  for (const Fault fault : {Fault::kClock, Fault::kMembers, Fault::kLostDisk}) {
    std::erase(s.faults, fault);
  }
  if (!s.Has(Fault::kFreeze)) s.faults.push_back(Fault::kFreeze);
  s.fault_gap = milliseconds(random.OneIn(2) ? 500 : 1500);
  s.shards = kind == ClockCase::kGroupAhead || random.OneIn(3) ? 2 : 1;
  const bool has_faults = kind == ClockCase::kGroupAhead || kind == ClockCase::kSteps;
  s.moves = has_faults && s.shards > 1 && random.OneIn(2);
  const bool needs_minority = kind == ClockCase::kSlowMember || kind == ClockCase::kSteps;
  s.servers = 3;
  if (random.OneIn(4)) s.servers = needs_minority ? 5 : 1;
  // An idle group must log nothing for long.
  s.replica.hash_check.every = server::KvReplicaOptions().hash_check.every;
  return s;
}

Report RunClockCase(const Scenario& scenario, bool print_trace) {
  return ClockRun(scenario, print_trace).Run();
}

}  // namespace kdb::sim
