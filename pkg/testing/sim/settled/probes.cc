#include "pkg/testing/sim/settled/probes.h"

#include <algorithm>

namespace kdb::sim {

bool Probes::EachIsAnswered() {
  constexpr uint64_t kProgressCalls = 5;
  std::vector<uint64_t> goals;
  for (const auto& client : clients_) goals.push_back(client->successes() + kProgressCalls);
  return world_.loop.RunUntil(
      [&] {
        for (size_t i = 0; i < clients_.size(); ++i) {
          if (clients_[i]->successes() < goals[i]) return false;
        }
        return true;
      },
      kProgressLimit);
}

bool Probes::ReadFirst() {
  const testing::SimLoop::Duration end = world_.loop.Now() + kProgressLimit;
  while (!AllDo(&Client::ReadAll)) {
    if (world_.loop.Now() >= end) return false;
    world_.loop.RunFor(kLookPause);
  }
  return true;
}

bool Probes::MayStep() const {
  const Scenario& scenario = world_.scenario;
  return scenario.Has(Fault::kMembers) || scenario.Has(Fault::kLostDisk) ||
         scenario.Has(Fault::kClock);
}

// Through each proxy, one after the other: it may be stuck where others are not.
bool Probes::AllDo(Use use) {
  const size_t first = log_.calls().size();
  const auto per_proxy = static_cast<size_t>(world_.scenario.clients_per_proxy);
  for (size_t i = 0; i < clients_.size(); i += per_proxy) {
    Client& client = *clients_[i];
    (client.*use)();
    if (!world_.loop.RunUntil([&] { return client.under_way() == 0; }, kProgressLimit))
      return false;
  }
  return std::all_of(log_.calls().begin() + static_cast<ptrdiff_t>(first), log_.calls().end(),
                     [](const Call& call) { return call.outcome == Outcome::kDone; });
}

}  // namespace kdb::sim
