#include "pkg/testing/sim/rollbacks/upgrade.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>

#include "pkg/meta/catalog_state.h"
#include "pkg/shard/feature_versions.h"

namespace kdb::sim {
namespace {

constexpr std::chrono::milliseconds kVersionCheckEvery{20};
constexpr uint64_t kChecksPerRolloutStep = 12;  // mean
constexpr std::chrono::seconds kUpgradeCallEvery{1};
// Covers an election, the wait for proxies and one survey.
constexpr auto kObstacleTime = meta::ProxyReports::kHearAllWithin + std::chrono::seconds(4);
// Meta hears every proxy once the last cut has healed.
constexpr std::chrono::seconds kLastCutTime{6};
// A silent server makes surveys this rare.
constexpr std::chrono::seconds kSlowSurveyGap{12};
// Crashes and lost answers restart the wait.
constexpr std::chrono::seconds kFinalizationLimit{120};
constexpr std::chrono::seconds kLateCatalogTime{3};
constexpr const char* kObstacleNames[] = {"an old server", "a stopped server", "an old proxy",
                                          "the call"};

bool CarriesFinalization(const raft::Message& message) {
  if (message.entries.empty()) return false;
  metalog::Command command;
  command.mutable_raise_level()->set_level(shard::kFinalized.meta);
  const Payload raise = meta::EncodeCommand(std::move(command));
  return std::ranges::any_of(message.entries, [&raise](const raft::Entry& entry) {
    return entry.data.view() == raise.view();
  });
}

}  // namespace

Upgrade::Upgrade(World& world, Cluster& cluster)
    : world_(world),
      cluster_(cluster),
      random_(world.scenario.seed + 5),
      rollout_(world, cluster, Random(random_.Next())) {
  // A timer does not wait for the call.
  const Obstacle last = world.scenario.finalize_after ? Obstacle::kOldProxy : Obstacle::kNoCall;
  obstacle_ = static_cast<Obstacle>(random_.Uniform(static_cast<uint64_t>(last) + 1));
}

bool Upgrade::finalized() const { return shard::IsFinalized(world_.catalog.apply_level()); }

void Upgrade::Start() {
  Look();
  KeepCalling();
}

void Upgrade::Look() {
  rollout_.UpdateHoldout();
  // Under faults, meta may not hear an old proxy.
  const bool held = Holds(Obstacle::kNoCall) || (Holds(Obstacle::kOldProxy) && !rolling_);
  if (rollout_.complete() && !held && !allowed_from_) {
    // The clock of meta's leader may be fast.
    const auto delay = world_.scenario.finalize_after.value_or(std::chrono::seconds(0)) * 9 / 10;
    allowed_from_ = world_.loop.Now() + delay;
  }
  CheckVersions();
  if (finalized() || failed_) return;
  if (rolling_ && random_.OneIn(kChecksPerRolloutStep)) rollout_.Step();
  world_.loop.After(kVersionCheckEvery, [this] { Look(); });
}

void Upgrade::CheckVersions() {
  const auto blame = [this](std::string_view name, uint32_t version) {
    failed_ = true;
    world_.Problem(fmt::format("{} has feature version {} too early", name, version));
  };
  if (finalized()) {
    const bool allowed = allowed_from_ && world_.loop.Now() >= *allowed_from_;
    if (!allowed) blame("meta", world_.catalog.apply_level());
    return;
  }
  if (world_.catalog.apply_level() > shard::kFloor.meta) {
    blame("meta", world_.catalog.apply_level());
  }
  for (const SimServer* server : cluster_.servers()) {
    if (server->kv() == nullptr) continue;
    const uint32_t version = server->kv()->replica().apply_level();
    if (version > shard::kFloor.groups) blame(server->name(), version);
  }
}

void Upgrade::KeepCalling() {
  if (finalized()) return;
  ReportProxies();
  if (!world_.scenario.finalize_after && !Holds(Obstacle::kNoCall)) CallFinalize();
  world_.loop.After(kUpgradeCallEvery, [this] { KeepCalling(); });
}

void Upgrade::ReportProxies() {
  for (const auto& proxy : cluster_.proxies()) {
    if (!proxy->running()) continue;
    metapb::ReportProxyRequest report;
    report.set_proxy(proxy->name());
    report.set_runs_rounds(true);
    const bool old = Holds(Obstacle::kOldProxy) && proxy == cluster_.proxies().back();
    report.set_known_apply_level(old ? shard::kFloor.groups : kv::kApplyLevel);
    // The next report follows soon, so the outcome does not matter.
    CallMeta(
        world_, proxy->endpoint(), world_.meta_seeds,
        [report](auto& meta, SteadyTime) {
          metapb::ReportProxyReply reply;
          return meta.ReportProxy(report, &reply);
        },
        [](const absl::Status&) {});
  }
}

void Upgrade::CallFinalize() {
  CallMeta(
      world_, kDesk, world_.meta_seeds,
      [](auto& meta, SteadyTime deadline) {
        metapb::FinalizeUpgradeRequest request;
        request.set_target_level(shard::kFinalized.meta);
        return meta.FinalizeUpgrade(request, deadline);
      },
      [this](const absl::Status& status) {
        if (MayRepeat(status)) return;
        world_.trace.Note("upgrade", "finalize: {}", status.ToString());
        if (absl::IsFailedPrecondition(status)) {
          ++cases_["calls refused"];
        } else if (!status.ok() || !finalized()) {
          world_.Problem(
              fmt::format("a call has not finalized the upgrade: {}", status.ToString()));
        }
      });
}

bool Upgrade::Finalize() {
  rolling_ = false;
  cases_["members rolled back"] = rollout_.rollbacks();
  const char* obstacle = kObstacleNames[static_cast<int>(*obstacle_)];
  world_.trace.Note("upgrade", "the finalization must wait for {}", obstacle);
  rollout_.UpgradeAllButHoldout();
  if (Holds(Obstacle::kOldProxy)) world_.loop.RunFor(kLastCutTime);
  if (Holds(Obstacle::kOldProxy) || Holds(Obstacle::kNoCall)) rollout_.Complete();
  if (Holds(Obstacle::kServerDown)) {
    rollout_.StopHoldout();
    world_.loop.RunFor(kSlowSurveyGap);
  }
  world_.loop.RunFor(kObstacleTime +
                     world_.scenario.finalize_after.value_or(std::chrono::seconds(0)));
  if (!allowed_from_) ++cases_[fmt::format("waited for {}", obstacle)];

  world_.trace.Note("upgrade", "the obstacle ends");
  obstacle_.reset();
  rollout_.Complete();
  const auto on_sent = world_.on_sent;
  if (random_.OneIn(2)) AmbushRaise();
  const bool done = world_.loop.RunUntil([this] { return finalized(); }, kFinalizationLimit);
  world_.on_sent = on_sent;
  if (done)
    ++cases_[world_.scenario.finalize_after ? "finalized by the timer" : "finalized by a call"];
  return done;
}

void Upgrade::AmbushRaise() {
  world_.on_sent = [this, armed = true](testing::EndpointId from,
                                        const raft::Message& message) mutable {
    if (!armed || !CarriesFinalization(message)) return;
    armed = false;
    ++cases_["crashes of meta during its raise"];
    const bool all = random_.OneIn(2);
    for (const auto& server : cluster_.meta().servers()) {
      if (all || server->endpoint() == from) PowerOffSoon(*server, /*within_ms=*/5);
    }
  };
}

void Upgrade::PowerOffSoon(SimServer& server, uint64_t within_ms) {
  const std::chrono::microseconds off(random_.Uniform(1000 * within_ms));
  world_.loop.After(off, [&server] { server.Stop(End::kPowerOff); });
  world_.loop.After(off + std::chrono::milliseconds(1 + random_.Uniform(1000)),
                    [&server] { server.Start(); });
}

void Upgrade::RaiseGroups() {
  for (const auto& server : AnyShardGroup().servers()) world_.uninformed.insert(server->endpoint());
  // A leader with the catalog proposes its raise within this time.
  constexpr uint64_t kRaiseWithinMs = 250;
  SimServer* leader = AnyShardGroup().leader();
  if (leader != nullptr && random_.OneIn(2)) PowerOffSoon(*leader, kRaiseWithinMs);
  for (Duration left = kLateCatalogTime; left > Duration(0); left -= kVersionCheckEvery) {
    const uint64_t before = world_.slots.decisions();
    world_.loop.RunFor(kVersionCheckEvery);
    if (!GroupsDiffer()) continue;
    cases_["rounds while groups had both versions"] += world_.slots.decisions() - before;
  }
  world_.uninformed.clear();
  world_.loop.RunFor(std::chrono::seconds(1));
}

ServerGroup& Upgrade::AnyShardGroup() {
  return *cluster_.groups()[1 + random_.Uniform(cluster_.groups().size() - 1)];
}

bool Upgrade::GroupsDiffer() const {
  std::set<uint32_t> versions;
  for (const SimServer* server : cluster_.servers()) {
    if (server->kv() != nullptr && server->leads())
      versions.insert(server->kv()->replica().apply_level());
  }
  return versions.size() > 1;
}

}  // namespace kdb::sim
