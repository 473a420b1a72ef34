// Random groups with leases, on clocks that are up to 10 % fast or slow. A read must show all that
// is committed anywhere. A leader that lacks some of that is read in every millisecond.
// KDB_SEED=n runs one seed, KDB_SEEDS=n the first n.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <set>

#include "absl/functional/function_ref.h"
#include "pkg/raft/conf_change.h"
#include "pkg/raft/sim_node_test.h"
#include "pkg/testing/seeds.h"

namespace kdb::raft {
namespace {

class LeaseSimulation {
 public:
  struct Counts {
    uint64_t lease_reads = 0;
    uint64_t terms = 0;
    uint64_t transfers = 0;
    uint64_t changes = 0;
  };

  LeaseSimulation(uint64_t seed, Counts& counts) : random_(seed), counts_(counts) {
    Initial initial;
    initial.conf.voters = {1, 2, 3};
    (random_.OneIn(2) ? initial.conf.voters : initial.conf.learners).push_back(4);
    (random_.OneIn(2) ? initial.conf.voters : initial.conf.learners).push_back(5);
    for (NodeId id = 1; id <= kMachines; ++id) {
      Config config;
      config.id = id;
      // Many promises outlast the election timeout, so that only they prevent an election.
      config.lease_promise = random_.OneIn(10) ? 0 : OneOf<uint32_t>({100'000, 450'000, 450'000});
      Machine& machine = machines_[id];
      machine.node =
          std::make_unique<SimNode>(config, initial, MemoryLog(), random_.Next(), &group_);
      machine.tick = OneOf<Micros>({10'000, 25'000, 50'000});
      machine.time = machine.next_tick = random_.Uniform(1'000'000'000);
      DrawRate(machine);
    }
  }

  void Run() {
    for (now_ = 0; now_ < kMillis; ++now_) {
      for (auto& [id, machine] : machines_) {
        machine.time += machine.rate;
        machine.node->SetTime(machine.time);
      }
      if (random_.OneIn(200)) Fault();
      for (auto& [id, machine] : machines_) {
        if (now_ >= machine.paused_until) Work(machine);
      }
      for (auto& [id, machine] : machines_) Read(*machine.node);
    }
    counts_.terms += machines_.at(1).node->raft().term();
  }

 private:
  static constexpr NodeId kMachines = 5;
  static constexpr uint64_t kMillis = 20'000;

  struct Machine {
    std::unique_ptr<SimNode> node;
    Micros time = 0;
    Micros rate = 0;  // per true millisecond
    Micros tick = 0;
    Micros next_tick = 0;
    uint64_t paused_until = 0;
    uint64_t delay = 0;                      // of all that it receives
    std::multimap<uint64_t, Message> inbox;  // by the time of arrival
  };

  template <typename T>
  T OneOf(std::initializer_list<T> choices) {
    return choices.begin()[random_.Uniform(choices.size())];
  }
  NodeId AnyId() { return 1 + random_.Uniform(kMachines); }
  void DrawRate(Machine& machine) { machine.rate = OneOf<Micros>({900, 1100}); }

  Machine& LeaderOrAny() {
    Machine* found = nullptr;
    for (auto& [id, machine] : machines_) {
      const Raft& raft = machine.node->raft();
      if (raft.role() != Role::kLeader) continue;
      if (found == nullptr || raft.term() > found->node->raft().term()) found = &machine;
    }
    return found != nullptr ? *found : machines_.at(AnyId());
  }

  void Fault() {
    Machine& leader = LeaderOrAny();
    Machine& any = machines_.at(AnyId());
    Raft& raft = leader.node->raft();
    switch (random_.Uniform(14)) {
      case 0:
        (random_.OneIn(2) ? leader : any).paused_until = now_ + random_.Uniform(1500);
        return;
      case 1:
        return CutOff(leader, [this](NodeId) { return random_.OneIn(2); });
      case 2:
        return CutOff(leader, [conf = raft.Status().conf](NodeId id) { return IsVoter(conf, id); });
      case 3:
        CutOff(leader, [](NodeId) { return true; });
        return RestartAllBut(leader);
      case 4:
        return any.node->Crash(random_.Next());
      case 5:
      case 6:
        transfer_delay_ = OneOf<uint64_t>({0, 400, 800});
        counts_.transfers += raft.TransferLeader(AnyId()).ok() ? 1 : 0;
        return;
      case 7:
        return ChangeMembers(raft);
      case 8:
        leader.delay = OneOf<uint64_t>({0, 100, 300});
        return;
      case 9:
        return any.node->raft().Campaign();
      case 10:
        return DrawRate(any);
      default:
        cuts_.clear();
        any.delay = 0;
    }
  }

  void CutOff(const Machine& victim, absl::FunctionRef<bool(NodeId)> from) {
    cuts_.clear();
    for (NodeId id = 1; id <= kMachines; ++id) {
      if (from(id)) cuts_.insert({{victim.node->id(), id}, {id, victim.node->id()}});
    }
  }

  void RestartAllBut(const Machine& spared) {
    for (auto& [id, machine] : machines_) {
      if (&machine != &spared) machine.node->Crash(random_.Next());
    }
  }

  void ChangeMembers(Raft& raft) {
    ConfChange change;
    for (uint64_t i = 1 + random_.Uniform(3); i > 0; --i) {
      change.steps.push_back({static_cast<ConfChangeKind>(random_.Uniform(3)), AnyId()});
    }
    const auto next = Changed(raft.Status().conf, change);
    if (next.ok() && next->voters.size() >= 3 && raft.ProposeConfChange(change).ok()) {
      ++counts_.changes;
    }
  }

  // After a pause, the missed ticks come all at once, and after the messages that waited.
  void Work(Machine& machine) {
    SimNode& node = *machine.node;
    while (!machine.inbox.empty() && machine.inbox.begin()->first <= now_) {
      node.raft().Step(std::move(machine.inbox.extract(machine.inbox.begin()).mapped()));
    }
    for (; machine.next_tick <= machine.time; machine.next_tick += machine.tick) node.raft().Tick();
    if (node.raft().role() == Role::kLeader && random_.OneIn(30)) {
      (void)node.raft().Propose({Payload(std::to_string(now_))});
    }
    if (node.raft().HasReady()) Take(node);
    while (node.HasUnpersisted() && !random_.OneIn(3)) Send(node.PersistNext());
  }

  void Read(SimNode& node) {
    if (node.raft().role() != Role::kLeader) return;
    for (const auto& [id, machine] : machines_) {
      committed_ = std::max(committed_, machine.node->raft().commit());
    }
    if (node.raft().commit() == committed_ && !random_.OneIn(10)) return;
    floors_.push_back(committed_);
    KDB_CHECK(node.raft().ReadIndex(floors_.size() - 1).ok());
    Take(node);
  }

  void Take(SimNode& node) {
    Ready ready = node.Take();
    Send(std::move(ready.messages));
    for (const ReadState& read : ready.read_states) {
      KDB_CHECK(read.index >= floors_[read.context], "stale read at node {}: {} of {}, at {} ms",
                node.id(), read.index, floors_[read.context], now_);
      if (read.by_lease) ++counts_.lease_reads;
    }
  }

  // The order to take over often arrives after the transfer was given up. The leader often hears
  // nothing of the election that follows.
  void Send(std::vector<Message> messages) {
    for (Message& m : messages) {
      if (m.force && random_.OneIn(2)) CutOff(LeaderOrAny(), [](NodeId) { return true; });
      if (cuts_.contains({m.from, m.to})) continue;
      Machine& to = machines_.at(m.to);
      uint64_t delay = to.delay + random_.Uniform(random_.OneIn(100) ? 1500 : 3);
      if (m.type == MessageType::kTransferTo) delay += transfer_delay_;
      to.inbox.emplace(now_ + delay, std::move(m));
    }
  }

  Random random_;
  Counts& counts_;
  GroupInvariants group_;
  std::map<NodeId, Machine> machines_;
  std::set<std::pair<NodeId, NodeId>> cuts_;
  uint64_t now_ = 0;  // true milliseconds
  uint64_t transfer_delay_ = 0;
  Index committed_ = 0;
  std::vector<Index> floors_;  // by context: what was committed when the read began
};

TEST(LeaseSimulationTest, NoReadIsStale) {
  const testing::Seeds seeds = testing::SeedsToRun(100);
  LeaseSimulation::Counts counts;
  for (uint64_t seed = seeds.first; seed <= seeds.last; ++seed) {
    fmt::print(stderr, "\rseed {} ", seed);  // a stale read ends the process
    LeaseSimulation(seed, counts).Run();
  }
  fmt::print(stderr, "\n{} reads by lease, {} terms, {} transfers, {} changes of members\n",
             counts.lease_reads, counts.terms, counts.transfers, counts.changes);
  if (seeds.count() < 100) return;
  EXPECT_GT(counts.lease_reads, 40'000u);
  EXPECT_GT(counts.terms, 700u);
  EXPECT_GT(counts.transfers, 200u);
  EXPECT_GT(counts.changes, 40u);
}

}  // namespace
}  // namespace kdb::raft
