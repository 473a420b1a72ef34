#include "pkg/testing/sim/gray/overloads.h"

#include <fmt/format.h>

namespace kdb::sim {
namespace {

using std::chrono::seconds;

constexpr int kCrowdRetries = 3;
constexpr seconds kDiskStallTime{8};
constexpr seconds kOverloadTime{15};  // exceeds a command's deadline
constexpr seconds kTallyTime{5};
constexpr seconds kRecoveryLimit{30};

bool AllWereServed(const Crowd::Tally& tally) { return tally.served > 0 && tally.failed == 0; }

}  // namespace

void Overloads::Run() {
  for (const auto& server : servers_) server->machine().SetSyncTime(options_.delay);
  Crowd& regulars = AddCrowd({.rate = options_.rate, .retries = kCrowdRetries});
  world_.loop.RunFor(kTallyTime);
  world_.Require(AllWereServed(regulars.TakeTally()), "the group is overloaded without a fault");
  if (options_.course == Course::kStorm) StallOnce();
  if (options_.course == Course::kOverload) Flood(regulars);
  if (options_.course == Course::kDeadGroup) LoseMajority();
  CheckRecovers(regulars);
  for (Crowd& crowd : crowds_) crowd.Stop();
  for (const auto& server : servers_) server->machine().SetSyncTime({});
}

void Overloads::StallOnce() {
  for (const auto& server : servers_) server->machine().StallDisk();
  world_.loop.RunFor(kDiskStallTime);
  for (const auto& server : servers_) server->machine().Thaw();
}

void Overloads::Flood(Crowd& regulars) {
  Crowd& flood = AddCrowd({.rate = 2 * options_.rate, .retries = kCrowdRetries});
  Crowd& patient = AddCrowd({.rate = 2, .patience = kOverloadTime});
  world_.loop.RunFor(kOverloadTime);
  world_.Require(AllWereServed(patient.TakeTally()), "a patient client starves");
  const uint64_t served = flood.TakeTally().served + regulars.TakeTally().served;
  world_.Require(2 * served >= static_cast<uint64_t>(options_.rate * kOverloadTime.count()),
                 "an overloaded group works only for clients that have left");
  flood.Stop();
  patient.Stop();
}

void Overloads::LoseMajority() {
  Crowd& neighbors = AddCrowd({.gid = 2, .rate = 10});
  Pipeliner& bystander = AddPipeliner({2});
  // The proxy may still have to find that group's leader.
  world_.loop.RunFor(kTallyTime);
  neighbors.TakeTally();
  // These two wait for the dead group, but must not make the bystander wait for their keys.
  AddPipeliner({1, 2});
  AddPipeliner({2, 1});
  world_.loop.RunFor(kTallyTime);
  bystander.TakeTally();
  for (size_t i = 0; 2 * i < servers_.size(); ++i) servers_[i]->Dismantle();
  world_.loop.RunFor(kOverloadTime);
  world_.Require(AllWereServed(neighbors.TakeTally()), "a dead group delays another group's users");
  world_.Require(AllWereServed(bystander.TakeTally()),
                 "a dead group delays pipelines and transactions of another group");
  neighbors.Stop();
  for (Pipeliner& pipeliner : pipeliners_) pipeliner.Stop();
  for (const auto& server : servers_) server->Return();
}

void Overloads::CheckRecovers(Crowd& regulars) {
  regulars.TakeTally();
  Crowd::Tally tally;
  for (seconds passed{0}; passed < kRecoveryLimit; passed += kTallyTime) {
    world_.loop.RunFor(kTallyTime);
    tally = regulars.TakeTally();
  }
  if (tally.served > 9 * tally.failed) return;
  world_.Problem(fmt::format("overload outlasts its cause: {} of {} requests succeed after {} s",
                             tally.served, tally.served + tally.failed, kRecoveryLimit.count()));
}

Crowd& Overloads::AddCrowd(const Crowd::Habits& habits) {
  return crowds_.emplace_back(world_, *cluster_.proxies().front(), habits);
}

Pipeliner& Overloads::AddPipeliner(const std::vector<uint64_t>& gids) {
  return pipeliners_.emplace_back(world_, *cluster_.proxies().front(), gids);
}

}  // namespace kdb::sim
