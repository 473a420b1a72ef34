#include "pkg/testing/sim/faults.h"

#include <fmt/ranges.h>

#include <algorithm>
#include <utility>

#include "pkg/base/settled_clock.h"

namespace kdb::sim {
namespace {

using std::chrono::microseconds;
using std::chrono::milliseconds;
using std::chrono::seconds;

}  // namespace

std::vector<PlannedFault> PlanFaults(const Scenario& scenario) {
  std::vector<PlannedFault> plan;
  const uint64_t streams = Random(scenario.seed).Next();
  const auto mean = static_cast<uint64_t>(std::chrono::nanoseconds(scenario.fault_gap).count());
  testing::SimLoop::Duration at{0};
  for (uint64_t number = 0;; ++number) {
    Random random(streams + number);
    at += testing::SimLoop::Duration(random.Uniform(2 * mean));
    if (at >= scenario.max_fault_time()) return plan;
    Fault kind = scenario.faults[random.Uniform(scenario.faults.size())];
    if (scenario.Includes(number)) plan.push_back({number, kind, at, random});
  }
}

Faults::Faults(World& world, Cluster& cluster, std::vector<std::unique_ptr<MemberChanges>>& members,
               std::vector<std::unique_ptr<Client>>& clients)
    : world_(world), cluster_(cluster), members_(members), clients_(clients), injected_(kFaults) {}

void Faults::Start() {
  world_.on_sent = [this](testing::EndpointId from, const raft::Message& m) { OnSent(from, m); };
  world_.hold_back = [this](auto from, const auto& send) { return HoldBack(from, send); };
  for (const PlannedFault& fault : PlanFaults(world_.scenario)) {
    world_.loop.After(fault.at, [this, fault, pauses = pauses_] {
      if (!healed_ && pauses == pauses_) Inject(fault);
    });
  }
}

void Faults::Heal(SimServer* lost) {
  healed_ = true;
  if (lost != nullptr) {
    world_.trace.Note("faults", "{} is lost", lost->name());
    lost->Stop(End::kPowerOff);
  }
  for (const auto& members : members_) members->Heal();
  world_.trace.Note("faults", "all healed");
  world_.network.Heal();
  world_.network.SetOptions(world_.scenario.calm);
  for (SimServer* server : cluster_.servers()) {
    server->machine().Thaw();
    server->machine().SetDrift(0);
    server->machine().clock.SetGlitch(0);
    server->MendDisk();
    if (server != lost) server->Start();
  }
  for (const auto& proxy : cluster_.proxies()) {
    proxy->SetDrift(0);
    if (!proxy->running()) proxy->Start();
  }
  while (!leaps_ms_.empty()) EndLeap(leaps_ms_.begin()->first);
  const Scenario& scenario = world_.scenario;
  if (scenario.shares_slots() && scenario.Has(Fault::kClock) && !scenario.clocks_return) {
    SetClocksAlike();
  }
}

// Moves and rounds need groups with similar clocks, and before kClockLevel with similar log times.
void Faults::SetClocksAlike() {
  world_.troubles.NoteHindrance(world_.loop.Now() + 2 * SettledClock::kSettleTime);
  constexpr int64_t kMarginMs = 4000;  // more than a drifting leader gets ahead of the clocks
  int64_t ahead_ms = 0;
  for (SimServer* server : cluster_.servers()) {
    ahead_ms = std::max(ahead_ms, server->machine().clock.MostAheadMs());
  }
  const int64_t wall_ms = kEpochMs + world_.loop.Now() / milliseconds(1) + ahead_ms + kMarginMs;
  for (SimServer* server : cluster_.servers()) {
    server->machine().clock.JumpWall(wall_ms - server->machine().clock.WallMillis());
  }
}

void Faults::Inject(const PlannedFault& fault) {
  world_.trace.Note("faults", "{}: {}", fault.number, NameOf(fault.kind));
  random_ = fault.random;
  ++injected_[static_cast<size_t>(fault.kind)];
  // A step of the clocks reaches log time once it has settled.
  const Duration lag = fault.kind == Fault::kClock ? 2 * SettledClock::kSettleTime : seconds(0);
  world_.troubles.NoteHindrance(world_.loop.Now() + lag);
  Break(fault.kind);
}

void Faults::Break(Fault kind) {
  switch (kind) {
    case Fault::kPowerOff:
      return EndServers(End::kPowerOff);
    case Fault::kKill:
      return EndServers(End::kKill);
    case Fault::kStop:
      return EndServers(End::kStop);
    case Fault::kFailedDisk:
      return FailDisk();
    case Fault::kPartition:
      return Partition();
    case Fault::kOneWay:
      return CutOneWay();
    case Fault::kWeather:
      return SetWeather();
    case Fault::kBreakLinks:
      return BreakLinks();
    case Fault::kSlowDisk:
      return SlowDisk();
    case Fault::kFreeze:
      return Freeze();
    case Fault::kTransfer:
      return Transfer();
    case Fault::kClock:
      return TurnClock();
    case Fault::kProxy:
      return random_.OneIn(2) ? KillProxy() : DropConnection();
    case Fault::kMembers:
      return members_[AnyGroup()]->Any(random_);
    case Fault::kLostDisk:
      return members_[AnyGroup()]->LoseDisk(random_);
    case Fault::kAmbush:
      return Ambush();
  }
}

void Faults::Later(Duration min, Duration max, std::function<void()> repair) {
  const Duration span = Between(min, max);
  world_.troubles.NoteHindrance(world_.loop.Now() + span);
  world_.loop.After(span, [this, repair = std::move(repair)] {
    if (!healed_) repair();
  });
}

void Faults::EndServers(End how) {
  if (!random_.OneIn(5)) {
    // The leader half of the time: it has the most to lose.
    SimServer* leader = random_.OneIn(2) ? AnyLeader() : nullptr;
    return EndServer(leader != nullptr ? *leader : AnyServer(), how);
  }
  if (random_.OneIn(2)) {
    for (SimServer* server : cluster_.servers()) EndServer(*server, how);
  } else {
    for (const auto& server : cluster_.groups()[AnyGroup()]->servers()) EndServer(*server, how);
  }
}

void Faults::EndServer(SimServer& server, End how) {
  server.Stop(how);
  // Soon enough to be asked for its vote a second time, or not before all deadlines are over.
  Duration longest = random_.OneIn(2) ? Duration(milliseconds(30)) : Duration(seconds(2));
  if (random_.OneIn(8)) longest = seconds(6);
  Later(milliseconds(1), longest, [&server] { server.Start(); });
}

void Faults::FailDisk() {
  SimServer& server = AnyServer();
  if (random_.OneIn(3)) {
    world_.trace.Note("faults", "the next sync of {} fails", server.name());
    return server.FailSync();
  }
  if (random_.OneIn(3)) {
    for (SimServer* s : cluster_.servers()) s->FailPowerAtInstall(random_.Uniform(40));
  }
  bool all = random_.OneIn(2);
  for (SimServer* s : cluster_.servers()) {
    if (!all && s != &server) continue;
    uint64_t changes = random_.Uniform(20);
    const End how = random_.OneIn(2) ? End::kKill : End::kPowerOff;
    world_.trace.Note("faults", "{} ends after {} changes", s->name(), changes);
    s->EndAfter(changes, how);
  }
}

// Half of the time the leader is alone but for clients of its own: what a deposed leader would
// still answer.
void Faults::Partition() {
  std::vector<testing::EndpointId> one;
  std::vector<testing::EndpointId> other;
  SimServer* leader = random_.OneIn(2) ? AnyLeader() : nullptr;
  for (SimServer* server : cluster_.servers()) {
    bool first = leader != nullptr ? server == leader : random_.OneIn(2);
    (first ? one : other).push_back(server->endpoint());
  }
  bool beside = random_.OneIn(2);
  for (const auto& proxy : cluster_.proxies()) {
    // Of two one stays with a leader that is cut off, and one sees the next.
    bool first = leader != nullptr ? std::exchange(beside, !beside) : random_.OneIn(2);
    (first ? one : other).push_back(proxy->endpoint());
    // It may notice at once, or after a while.
    if (!first && random_.OneIn(2)) proxy->BreakLinks("partition");
  }
  world_.trace.Note("faults", "partition {} | {}", fmt::join(one, " "), fmt::join(other, " "));
  std::vector<testing::SimNetwork::Link> links;
  for (testing::EndpointId a : one) {
    for (testing::EndpointId b : other) links.insert(links.end(), {{a, b}, {b, a}});
  }
  Cut(links);
}

void Faults::Cut(const std::vector<testing::SimNetwork::Link>& links) {
  for (const auto& [from, to] : links) world_.network.Cut(from, to);
  Later(milliseconds(100), seconds(4), [this, links] {
    world_.trace.Note("faults", "{} cuts heal", links.size());
    for (const auto& [from, to] : links) world_.network.Mend(from, to);
  });
}

void Faults::CutOneWay() {
  testing::EndpointId victim = AnyServer().endpoint();
  bool incoming = random_.OneIn(2);
  bool all = random_.OneIn(2);
  std::vector<testing::SimNetwork::Link> links;
  for (testing::EndpointId e : Endpoints()) {
    if (e == victim || (!all && random_.OneIn(2))) continue;
    world_.trace.Note("faults", "cut {} -> {}", incoming ? e : victim, incoming ? victim : e);
    incoming ? links.emplace_back(e, victim) : links.emplace_back(victim, e);
  }
  Cut(links);
}

void Faults::SetWeather() {
  testing::NetworkOptions options = world_.scenario.calm;
  if (random_.OneIn(2)) options.loss = 0.3 * random_.Fraction();
  if (random_.OneIn(2)) options.duplicate = 0.3 * random_.Fraction();
  if (random_.OneIn(2)) options.reorder = 0.5 * random_.Fraction();
  if (random_.OneIn(2)) options.max_delay = Between(milliseconds(1), milliseconds(60));
  options.reorder_delay = Between(milliseconds(1), milliseconds(500));
  world_.trace.Note("faults", "weather: loss {:.2f} dup {:.2f} reorder {:.2f} delay {} us",
                    options.loss, options.duplicate, options.reorder,
                    std::chrono::duration_cast<microseconds>(options.max_delay).count());
  world_.network.SetOptions(options);
  Later(milliseconds(200), seconds(5), [this] {
    world_.trace.Note("faults", "calm");
    world_.network.SetOptions(world_.scenario.calm);
  });
  world_.troubles.slowed_until = world_.troubles.hindered_until;
}

void Faults::BreakLinks() {
  SimProxy& proxy = AnyProxy();
  world_.trace.Note("faults", "links of {} break", proxy.name());
  proxy.BreakLinks("simulated");
  if (!world_.scenario.shares_slots()) return;
  const SimServer* leader = AnyLeader();
  if (leader != nullptr && leader->kv() != nullptr) leader->kv()->BreakMoverLinks("simulated");
}

void Faults::SlowDisk() {
  SimServer& server = AnyServer();
  if (random_.OneIn(3)) {
    world_.trace.Note("faults", "the disk of {} stalls", server.name());
    server.machine().StallDisk();
  } else {
    world_.trace.Note("faults", "the disk of {} is slow", server.name());
    server.machine().SetDiskLatency(milliseconds(1), Between(milliseconds(5), milliseconds(400)));
  }
  Later(milliseconds(200), seconds(3), [&server] {
    server.machine().Thaw();
    server.machine().SetNormalDiskLatency();
  });
  world_.troubles.slowed_until = world_.troubles.hindered_until;
}

void Faults::Freeze() {
  SimServer* leader = random_.OneIn(2) ? AnyLeader() : nullptr;
  SimServer& server = leader != nullptr ? *leader : AnyServer();
  if (random_.OneIn(2)) {
    world_.trace.Note("faults", "{} stands still", server.name());
    server.machine().Freeze();
  } else {
    // The one that drives Raft half of the time: the rest does not hear that it leads no more.
    size_t thread = random_.OneIn(2) ? 0 : random_.Uniform(SimMachine::kThreads);
    world_.trace.Note("faults", "thread {} of {} stands still", thread, server.name());
    if (random_.OneIn(2)) BreakLinks();
    server.machine().Starve(thread);
  }
  Later(milliseconds(50), seconds(4), [this, &server] {
    world_.trace.Note("faults", "{} goes on", server.name());
    server.machine().Thaw();
  });
}

void Faults::Transfer() {
  const ServerGroup& group = *cluster_.groups()[AnyGroup()];
  SimServer* leader = group.leader();
  const SimServer& target = *group.servers()[random_.Uniform(group.servers().size())];
  if (leader == nullptr || target.member() == nullptr) return;
  world_.trace.Note("faults", "transfer from {} to {}", leader->name(), target.name());
  const bool moves = &target != leader;
  leader->member()->node().TransferLeader(target.member()->self().id,
                                          [&world = world_, moves](const absl::Status& status) {
                                            if (status.ok() && moves) ++world.transfers;
                                          });
}

void Faults::TurnClock() {
  if (world_.scenario.clocks_return) return LeapAndReturn();
  SimServer& server = AnyServer();
  if (random_.OneIn(2)) {
    double ppm = random_.Fraction() - 0.5;
    ppm *= random_.OneIn(4) ? 100'000 : 1000;
    SimProxy* proxy = random_.OneIn(4) ? &AnyProxy() : nullptr;
    world_.trace.Note("faults", "the clock of {} drifts by {:.0f} ppm",
                      proxy != nullptr ? proxy->name() : server.name(), ppm);
    return proxy != nullptr ? proxy->SetDrift(ppm) : server.machine().SetDrift(ppm);
  }
  int64_t jump = static_cast<int64_t>(random_.Uniform(20'000)) - 10'000;
  bool all = random_.OneIn(4);
  if (random_.OneIn(3)) return DisturbClocks();
  world_.trace.Note("faults", "the clock of {} jumps by {} ms", all ? "all" : server.name(), jump);
  for (SimServer* s : cluster_.servers()) {
    if (all || s == &server) s->machine().clock.JumpWall(jump);
  }
}

void Faults::DisturbClocks() {
  constexpr int64_t kDayMs = 86'400'000;
  const auto& servers = cluster_.groups()[AnyGroup()]->servers();
  const int64_t off_ms = static_cast<int64_t>(random_.Uniform(2 * kDayMs)) - kDayMs;
  const size_t right = random_.Uniform(servers.size());
  world_.trace.Note("faults", "for a moment only the clock of {} is not off by {} ms",
                    servers[right]->name(), off_ms);
  for (const auto& server : servers) {
    if (server != servers[right]) server->machine().clock.SetGlitch(off_ms);
  }
  // A clock that drifts may count 5 % more.
  Later(milliseconds(10), SettledClock::kSettleTime - milliseconds(500), [&servers] {
    for (const auto& server : servers) server->machine().clock.SetGlitch(0);
  });
}

// Each group leaps once, so that most of the run has right clocks and log times that differ.
void Faults::LeapAndReturn() {
  constexpr int64_t kLeapsMs[] = {4000, 60'000, 3'600'000, 365 * int64_t{86'400'000}};
  const size_t group = 1 + random_.Uniform(cluster_.groups().size() - 1);
  const auto& servers = cluster_.groups()[group]->servers();
  if (!leaps_ms_.empty() || servers.front()->machine().clock.MostAheadMs() > 1000) return;
  const int64_t leap_ms = leaps_ms_[group] = kLeapsMs[random_.Uniform(std::size(kLeapsMs))];
  world_.trace.Note("faults", "the clocks of group {} leap by {} ms", group, leap_ms);
  for (const auto& server : servers) server->machine().clock.JumpWall(leap_ms);
  Later(SettledClock::kSettleTime + seconds(1), SettledClock::kSettleTime + seconds(2),
        [this, group] { EndLeap(group); });
}

void Faults::EndLeap(size_t group) {
  world_.troubles.NoteHindrance(world_.loop.Now() + 2 * SettledClock::kSettleTime);
  world_.trace.Note("faults", "the clocks of group {} are right again", group);
  const int64_t leap_ms = leaps_ms_.extract(group).mapped();
  for (const auto& server : cluster_.groups()[group]->servers()) {
    server->machine().clock.JumpWall(-leap_ms);
  }
}

void Faults::KillProxy() {
  SimProxy& proxy = AnyProxy();
  proxy.Kill();
  Later(milliseconds(10), seconds(1), [&proxy] {
    if (!proxy.running()) proxy.Start();
  });
}

void Faults::DropConnection() {
  if (!clients_.empty()) clients_[random_.Uniform(clients_.size())]->Reconnect();
}

Faults::Duration Faults::Between(Duration min, Duration max) {
  return min + Duration(random_.Uniform(static_cast<uint64_t>((max - min).count()) + 1));
}

size_t Faults::AnyGroup() {
  return random_.OneIn(4) ? 0 : 1 + random_.Uniform(cluster_.groups().size() - 1);
}

SimServer* Faults::AnyLeader() { return cluster_.groups()[AnyGroup()]->leader(); }

SimServer& Faults::AnyServer() {
  const auto& servers = cluster_.groups()[AnyGroup()]->servers();
  SimServer& server = *servers[random_.Uniform(servers.size())];
  // What befalls spare ones matters less.
  return server.member() != nullptr ? server : *servers[random_.Uniform(servers.size())];
}

SimProxy& Faults::AnyProxy() {
  return *cluster_.proxies()[random_.Uniform(cluster_.proxies().size())];
}

std::vector<testing::EndpointId> Faults::Endpoints() const {
  std::vector<testing::EndpointId> all;
  for (SimServer* server : cluster_.servers()) all.push_back(server->endpoint());
  for (const auto& proxy : cluster_.proxies()) all.push_back(proxy->endpoint());
  return all;
}

}  // namespace kdb::sim
