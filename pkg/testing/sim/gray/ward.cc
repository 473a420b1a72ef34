#include "pkg/testing/sim/gray/ward.h"

namespace kdb::sim {
namespace {

constexpr std::chrono::milliseconds kStarvedSlice{30};

}  // namespace

void Ward::SetSick(SimServer& server, bool sick) {
  if (sick == IsSick(server)) return;
  world_.trace.Note("gray", "{}: {} {}", server.name(),
                    kAilmentNames[static_cast<int>(options_.ailment)], sick ? "begins" : "ends");
  sick ? Afflict(server) : Heal(server);
}

void Ward::SetAllSick(bool sick) {
  for (const auto& server : group_.servers()) SetSick(*server, sick);
}

void Ward::Afflict(SimServer& server) {
  bouts_[server.endpoint()] = ++last_bout_;
  SimMachine& machine = server.machine();
  switch (options_.ailment) {
    case Ailment::kSlowSyncs:
      return machine.SetSyncTime(options_.delay);
    case Ailment::kHungSync:
      return machine.StallDisk();
    case Ailment::kHungApply:
      return machine.Starve(SimMachine::kApply);
    case Ailment::kHungReads:
      return machine.HangReads();
    case Ailment::kStarved:
      return KeepStarving(server, last_bout_, /*runs=*/false);
    case Ailment::kLargeLost:
      world_.lose_entries.insert(server.endpoint());
      return;
    case Ailment::kDeaf:
    case Ailment::kMute:
      for (const auto& [from, to] : CutsOf(server)) world_.network.Cut(from, to);
  }
}

void Ward::Heal(SimServer& server) {
  bouts_.erase(server.endpoint());
  server.machine().SetSyncTime({});
  server.machine().Thaw();
  world_.lose_entries.erase(server.endpoint());
  for (const auto& [from, to] : CutsOf(server)) world_.network.Mend(from, to);
}

void Ward::KeepStarving(SimServer& server, uint64_t bout, bool runs) {
  if (!IsSick(server) || bouts_.at(server.endpoint()) != bout) return;
  runs ? server.machine().Thaw() : server.machine().Freeze();
  world_.loop.After(runs ? kStarvedSlice : options_.delay,
                    [this, &server, bout, runs] { KeepStarving(server, bout, !runs); });
}

std::vector<testing::SimNetwork::Link> Ward::CutsOf(const SimServer& server) const {
  std::vector<testing::SimNetwork::Link> links;
  for (const auto& peer : group_.servers()) {
    if (peer.get() == &server) continue;
    if (options_.ailment == Ailment::kDeaf) links.emplace_back(peer->endpoint(), server.endpoint());
    if (options_.ailment == Ailment::kMute) links.emplace_back(server.endpoint(), peer->endpoint());
  }
  return links;
}

}  // namespace kdb::sim
