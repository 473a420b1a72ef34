#include "pkg/testing/sim/returns/returns_run.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <memory>
#include <vector>

#include "pkg/base/check.h"
#include "pkg/rpc/generation.h"
#include "pkg/shard/rescues.h"
#include "pkg/testing/sim/cluster.h"
#include "pkg/testing/sim/rescue/scribe.h"

namespace kdb::sim {
namespace {

constexpr std::chrono::milliseconds kReturnsPollEvery{200};
constexpr std::chrono::seconds kReturnsStepLimit{120};
constexpr std::chrono::seconds kReturnsSettleTime{3};
constexpr int kFirstSuccessorNumber = 1000;
constexpr uint64_t kReturningGid = 1;

// The only way in which the old machines and the cluster meet.
enum class Meeting { kOldAsks, kClusterTells, kRaftStream, kProxyAsks };
constexpr const char* kMeetingNames[] = {"an old server asks", "an old server is told",
                                         "a survivor refuses a stream", "an old proxy asks"};

class ReturnsRun {
 public:
  ReturnsRun(const Scenario& scenario, bool print_trace);

  Report Run();

 private:
  using Servers = std::vector<SimServer*>;

  bool LoseAndReplace();
  void LoseMajority();
  bool RecoverMeta(ServerGroup& successor);
  bool AbandonGroup();
  bool ReturnApart();
  bool Meet(Meeting meeting);
  bool SpreadFrom(const Servers& entries, bool old_asks);
  bool RefuseStreams();
  bool TurnProxyAway();
  void RestartAlone();
  bool Reunite();
  void Judge();

  Servers OldServers() const;
  SimServer& Knowing();
  SimProxy& old_proxy() { return *cluster_.proxies().back(); }
  SimServer& AnyOf(const Servers& servers) { return *servers[random_.Uniform(servers.size())]; }
  void Restart(SimServer& server);
  static bool AreFenced(const Servers& servers) {
    return std::ranges::all_of(servers, &SimServer::fenced);
  }
  bool Await(const std::function<bool()>& done, const char* what);

  World world_;
  Random random_;
  const uint64_t recoveries_ = random_.Uniform(3);
  const bool loses_group_ = recoveries_ == 0 || !random_.OneIn(3);
  Cluster cluster_;
  std::vector<std::unique_ptr<ServerGroup>> successors_;
  Scrolls scrolls_;
  std::vector<std::unique_ptr<Scribe>> scribes_;
  std::vector<Servers> old_metas_;  // by generation
  Servers old_members_;
  Servers survivors_;
  bool survivors_lack_catalog_ = false;  // only the rescue's call has fenced them
  uint64_t news_version_ = 0;            // of a catalog that has all recoveries and the loss
  Deed::Time turned_at_ = Deed::kNever;  // since then the old group serves nobody
  Report report_;
};

ReturnsRun::ReturnsRun(const Scenario& scenario, bool print_trace)
    : world_(scenario, print_trace), random_(scenario.seed + 4), cluster_(world_) {
  for (int number = kFirstSuccessorNumber; successors_.size() < recoveries_;) {
    successors_.push_back(std::make_unique<ServerGroup>(world_, 0, number, scenario.metas, 0));
    number += scenario.metas;
    for (const std::string& address : successors_.back()->birthplaces()) {
      world_.meta_seeds.push_back(address);
    }
  }
}

Report ReturnsRun::Run() {
  if (!cluster_.Boot()) {
    world_.Problem("the groups were not born");
  } else if (LoseAndReplace() && ReturnApart() &&
             Meet(static_cast<Meeting>(random_.Uniform(std::size(kMeetingNames))))) {
    RestartAlone();
    if (Reunite()) Judge();
  }
  report_.problems = world_.problems;
  report_.trace_hash = world_.trace.hash();
  report_.simulated_seconds = Seconds(world_.loop.Now());
  return report_;
}

bool ReturnsRun::LoseAndReplace() {
  for (const auto& calls : cluster_.operators()) calls->Stop();
  for (const auto& proxy : cluster_.proxies()) {
    proxy->Start();
    const std::string name = fmt::format("scribe{}", scribes_.size());
    scribes_.emplace_back(std::make_unique<Scribe>(world_, *proxy, name, scrolls_))->Start();
  }
  world_.loop.RunFor(std::chrono::milliseconds(500 + random_.Uniform(1000)));
  old_proxy().Kill();
  ++report_.rescues[fmt::format("returns after {} recoveries, {} a lost group", recoveries_,
                                loses_group_ ? "with" : "without")];
  ServerGroup* meta = &cluster_.meta();
  for (const auto& successor : successors_) {
    Servers& lost = old_metas_.emplace_back();
    for (const std::string& address : meta->birthplaces()) lost.push_back(world_.HostAt(address));
    for (SimServer* server : lost) server->Dismantle();
    if (loses_group_ && successor == successors_.back()) LoseMajority();
    if (!RecoverMeta(*successor)) return false;
    meta = successor.get();
  }
  if (recoveries_ == 0 && !AbandonGroup()) return false;
  news_version_ = world_.catalog.version();
  return Await([this] { return AreFenced(survivors_); }, "a survivor does not fence itself");
}

void ReturnsRun::LoseMajority() {
  const std::vector<std::string> members = cluster_.groups()[kReturningGid]->birthplaces();
  for (const std::string& address : members) {
    (2 * old_members_.size() > members.size() ? survivors_ : old_members_)
        .push_back(world_.HostAt(address));
  }
  for (SimServer* server : old_members_) server->Dismantle();
}

// Does what kdbctl recover does. No slot moves in these runs, so the newest catalog is the plan.
bool ReturnsRun::RecoverMeta(ServerGroup& successor) {
  catalog::Catalog plan = world_.catalog;
  for (catalog::Group& group : *plan.mutable_groups()) {
    if (group.gid() != kReturningGid || old_members_.empty()) continue;
    group.set_state(catalog::Group::ABANDONED);
  }
  catalog::BirthCertificate birth;
  birth.set_cluster_id(plan.cluster_id());
  *birth.mutable_hash_seed() = plan.hash_seed();
  uint64_t id = plan.meta().members().rbegin()->id();
  world_.first_meta_ids.insert(id + 1);
  for (const auto& server : successor.servers()) {
    catalog::Member& member = *birth.add_members();
    member.set_id(++id);
    member.set_uuid(server->identity().uuid);
    member.set_address(server->address());
  }
  for (const auto& server : successor.servers()) KDB_CHECK(server->AcceptBirth(birth).ok());
  const uint64_t base = (rpc::GenerationOf(plan) + 1) * rpc::kVersionsPerGeneration;
  const MetaCall recover = [plan, base](meta::Operations& meta, SteadyTime deadline) {
    return meta.Recover(plan, base, deadline).status();
  };
  const auto has_it = [base](const auto& server) {
    return server->meta()->state()->catalog().version() > base;
  };
  const auto recovered = [&] {
    CallMeta(world_, kDesk, successor.birthplaces(), recover, [](const absl::Status&) {});
    return std::ranges::all_of(successor.servers(), has_it);
  };
  if (!Await(recovered, "meta is not recovered")) return false;
  world_.loop.RunFor(kReturnsSettleTime);
  return true;
}

// Takes the first two steps of a rescue.
bool ReturnsRun::AbandonGroup() {
  LoseMajority();
  survivors_lack_catalog_ = !survivors_.empty() && random_.OneIn(2);
  if (survivors_lack_catalog_) {
    for (const SimServer* server : survivors_) world_.uninformed.insert(server->endpoint());
  }
  rescuepb::StepRequest request;
  request.mutable_step()->mutable_abandon()->add_groups()->set_gid(kReturningGid);
  const MetaCall abandon = [request](meta::Operations& meta, SteadyTime deadline) {
    rescuepb::StepReply reply;
    return meta.StepRescue(request, deadline, &reply);
  };
  const auto abandoned = [&] {
    CallMeta(world_, kDesk, world_.meta_seeds, abandon, [](const absl::Status&) {});
    return shard::IsAbandoned(world_.catalog, kReturningGid);
  };
  if (!Await(abandoned, "the group is not abandoned")) return false;
  for (SimServer* server : survivors_) server->Fence();
  return true;
}

// The old machines form their cluster again, behind a partition.
bool ReturnsRun::ReturnApart() {
  const Servers old = OldServers();
  std::vector<testing::EndpointId> apart{old_proxy().endpoint()}, rest;
  for (const auto& [_, server] : world_.hosts) {
    (std::ranges::count(old, server) > 0 ? apart : rest).push_back(server->endpoint());
  }
  for (const auto& proxy : cluster_.proxies()) {
    if (proxy.get() != &old_proxy()) rest.push_back(proxy->endpoint());
  }
  world_.network.Partition(apart, rest);
  for (SimServer* server : old) server->Return();
  old_proxy().Start();
  const auto led = [](const Servers& group) {
    return group.empty() || std::ranges::any_of(group, &SimServer::leads);
  };
  const auto formed = [&] {
    return led(old_members_) && (old_metas_.empty() || led(old_metas_.back())) &&
           old_proxy().catalog_version() != 0;
  };
  return Await(formed, "the old machines do not form a cluster");
}

bool ReturnsRun::Meet(Meeting meeting) {
  if (meeting == Meeting::kRaftStream && survivors_.empty()) meeting = Meeting::kClusterTells;
  const char* name = kMeetingNames[static_cast<int>(meeting)];
  world_.trace.Note("returns", "{}", name);
  ++report_.rescues[fmt::format("returns in which {}", name)];
  if (meeting == Meeting::kRaftStream) return RefuseStreams();
  if (meeting == Meeting::kProxyAsks) return TurnProxyAway();
  // Only old members connect the meta groups of two generations.
  Servers entries;
  if (loses_group_) {
    entries.push_back(&AnyOf(OldServers()));
  } else {
    for (const Servers& group : old_metas_) entries.push_back(&AnyOf(group));
  }
  return SpreadFrom(entries, meeting == Meeting::kOldAsks);
}

bool ReturnsRun::SpreadFrom(const Servers& entries, bool old_asks) {
  const testing::EndpointId knowing =
      survivors_lack_catalog_ ? AnyOf(survivors_).endpoint() : Knowing().endpoint();
  for (const SimServer* entry : entries) {
    world_.gossip.tunnels.insert(old_asks ? std::pair(entry->endpoint(), knowing)
                                          : std::pair(knowing, entry->endpoint()));
  }
  const Servers old = OldServers();
  for (uint64_t crashes = random_.Uniform(4); crashes > 0; --crashes) {
    world_.loop.RunFor(std::chrono::milliseconds(random_.Uniform(3000)));
    Restart(AnyOf(old));
  }
  if (!Await([&old] { return AreFenced(old); }, "an old server outlives its contact")) return false;
  turned_at_ = world_.loop.Now();
  return true;
}

bool ReturnsRun::RefuseStreams() {
  world_.gossip.muted = true;
  const testing::EndpointId survivor = AnyOf(survivors_).endpoint();
  for (const SimServer* server : old_members_) {
    world_.uninformed.insert(server->endpoint());
    world_.network.Mend(server->endpoint(), survivor);
    world_.network.Mend(survivor, server->endpoint());
  }
  if (!Await([this] { return AreFenced(old_members_); }, "an old member outlives its contact")) {
    return false;
  }
  turned_at_ = world_.loop.Now();
  return true;
}

// A proxy tells nobody, so the old group goes on. It must get no more commands.
bool ReturnsRun::TurnProxyAway() {
  world_.gossip.tunnels.insert({old_proxy().endpoint(), Knowing().endpoint()});
  const auto turned = [this] {
    return old_proxy().catalog_version() >=
           (recoveries_ == 0 ? news_version_ : recoveries_ * rpc::kVersionsPerGeneration);
  };
  if (!Await(turned, "an old proxy outlives its contact")) return false;
  turned_at_ = world_.loop.Now();
  world_.loop.RunFor(kReturnsSettleTime);
  return true;
}

// Nobody can remind them of what they have learned.
void ReturnsRun::RestartAlone() {
  world_.gossip.muted = true;
  for (SimServer* server : OldServers()) {
    if (!server->fenced()) continue;
    Restart(*server);
    if (!server->fenced() || (server->meta() != nullptr && server->meta()->NewerCatalog(0).ok())) {
      world_.Problem(fmt::format("{} serves again after a restart", server->name()));
    }
  }
}

bool ReturnsRun::Reunite() {
  world_.gossip.muted = false;
  world_.uninformed.clear();
  world_.network.Heal();
  if (!Await([this] { return AreFenced(OldServers()); }, "an old server is never fenced")) {
    return false;
  }
  old_proxy().Kill();
  old_proxy().Start();
  const auto is_current = [this](const auto& proxy) {
    return proxy->catalog_version() >= news_version_;
  };
  if (!Await([&] { return std::ranges::all_of(cluster_.proxies(), is_current); },
             "a proxy keeps an old catalog")) {
    return false;
  }
  world_.loop.RunFor(kReturnsSettleTime);
  return true;
}

void ReturnsRun::Judge() {
  const Servers old = OldServers();
  for (const auto& [_, server] : world_.hosts) {
    const bool lost = std::ranges::count(old, server) + std::ranges::count(survivors_, server) > 0;
    if (!lost && server->fenced()) {
      world_.Problem(fmt::format("the healthy server {} is fenced", server->name()));
    }
  }
  const auto disputed = shard::DisputedSlots(world_.catalog);
  const auto is_lost = [&](size_t key) { return disputed[shard::SlotOf(scrolls_.keys[key])]; };
  for (const Deed& deed : scrolls_.journal.deeds()) {
    ++report_.calls;
    if (deed.outcome != Outcome::kDone) continue;
    ++report_.done;
    if (deed.began > turned_at_ && std::ranges::any_of(deed.keys, is_lost)) {
      world_.Problem("the abandoned group has served a command after the contact");
    }
  }
}

ReturnsRun::Servers ReturnsRun::OldServers() const {
  Servers all = old_members_;
  for (const Servers& group : old_metas_) all.insert(all.end(), group.begin(), group.end());
  return all;
}

// Returns a kv server with the newest catalog. The old machines know no new meta server.
SimServer& ReturnsRun::Knowing() {
  Servers knowing = survivors_lack_catalog_ ? Servers() : survivors_;
  for (const std::string& address : cluster_.groups().back()->birthplaces()) {
    knowing.push_back(world_.HostAt(address));
  }
  return AnyOf(knowing);
}

void ReturnsRun::Restart(SimServer& server) {
  server.Stop(static_cast<End>(random_.Uniform(3)));
  server.Start();
}

bool ReturnsRun::Await(const std::function<bool()>& done, const char* what) {
  const testing::SimLoop::Duration end = world_.loop.Now() + kReturnsStepLimit;
  while (!done()) {
    if (world_.loop.Now() >= end) {
      world_.Problem(what);
      return false;
    }
    world_.loop.RunFor(kReturnsPollEvery);
  }
  return true;
}

}  // namespace

Report RunWithReturns(const Scenario& scenario, bool print_trace) {
  return ReturnsRun(scenario, print_trace).Run();
}

}  // namespace kdb::sim
