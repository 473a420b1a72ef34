#include "pkg/testing/sim/scaler.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "pkg/meta/moves/move_plans.h"
#include "pkg/meta/slot_owners.h"
#include "pkg/testing/sim/client.h"
#include "pkg/testing/sim/copies/copier.h"

namespace kdb::sim {

Scaler::Scaler(World& world, Cluster& cluster)
    : world_(world), cluster_(cluster), random_(~world.scenario.seed) {
  for (const std::string& key : Client::Keys(world.scenario)) {
    busy_slots_.push_back(shard::SlotOf(key));
  }
}

void Scaler::Start() {
  for (const auto& calls : cluster_.operators()) calls->Stop();
  started_ = world_.loop.Now();
  Repeat();
}

void Scaler::Repeat() {
  const auto mean = static_cast<uint64_t>(world_.scenario.move_gap.count());
  world_.loop.After(std::chrono::milliseconds(1 + random_.Uniform(2 * mean)), [this] {
    DismantleRetired();
    Act();
    Repeat();
  });
}

void Scaler::Act() {
  if (stopped_) {
    return Call("list the moves", [](meta::Operations& meta, SteadyTime deadline) {
      metapb::ListMovesReply reply;
      return meta.ListMoves({}, deadline, &reply);
    });
  }
  const uint64_t kind = random_.Uniform(8);
  if (kind == 0) {
    Rebalance();
  } else if (kind <= 2 && last_source_ != 0) {
    Move(last_source_, std::vector(last_slots_));
  } else {
    MoveSome();
  }
  if (!random_.OneIn(4)) return;
  // A source hears of a move within 150 ms, so the cancel meets it at any step.
  world_.loop.After(std::chrono::milliseconds(random_.Uniform(300)), [this] { Cancel(); });
}

void Scaler::MoveSome() {
  std::set<uint32_t> slots;
  for (uint64_t n = 1 + random_.Uniform(16); n > 0; --n) {
    slots.insert(busy_slots_[random_.Uniform(busy_slots_.size())]);
  }
  const auto first = static_cast<uint32_t>(random_.Uniform(shard::kSlots));
  const auto end = std::min<uint64_t>(first + random_.Uniform(40), shard::kSlots);
  for (uint32_t slot = first; slot < end; ++slot) slots.insert(slot);
  if (world_.scenario.copies && random_.OneIn(2)) {
    for (const std::string& name : CopiedSet(world_.scenario).names) {
      slots.insert(shard::SlotOf(name));
    }
  }
  // One slot that is moving would get the whole call refused.
  const bool careless = random_.OneIn(8);
  for (const catalog::Move& move : world_.catalog.moves()) {
    for (uint32_t slot : move.slots()) {
      if (!careless) slots.erase(slot);
    }
  }
  const std::vector<uint64_t> groups = Groups();
  if (!slots.empty()) Move(groups[random_.Uniform(groups.size())], {slots.begin(), slots.end()});
}

void Scaler::Move(uint64_t gid, const std::vector<uint32_t>& slots) {
  const meta::Owners owners = meta::OwnersOf(world_.catalog);
  for (uint32_t slot : slots) {
    if (owners[slot].gid != gid) last_source_ = owners[slot].gid;
  }
  last_slots_ = slots;
  metapb::MoveRequest request;
  request.set_gid(gid);
  request.mutable_slots()->Assign(slots.begin(), slots.end());
  Call(fmt::format("move {} to group {}", shard::FormatSlots({slots.begin(), slots.end()}), gid),
       [request](auto& meta, SteadyTime deadline) { return meta.Move(request, deadline); });
}

// Nothing moves once a single group is left, so the last but one leaves only late in the run.
void Scaler::Rebalance() {
  std::vector<uint64_t> gids = Groups();
  // A run with rollbacks needs two groups after its finalization.
  const bool late = !world_.scenario.rollbacks &&
                    world_.loop.Now() - started_ > world_.scenario.fault_time * 3 / 4;
  if (gids.size() > (late ? 1u : 2u) && random_.OneIn(2)) {
    gids.erase(gids.begin() + static_cast<ptrdiff_t>(random_.Uniform(gids.size())));
  }
  SetGroups(gids);
}

void Scaler::SetGroups(const std::vector<uint64_t>& gids) {
  metapb::SetGroupsRequest request;
  request.mutable_gids()->Assign(gids.begin(), gids.end());
  Call(fmt::format("spread over {}", fmt::join(gids, ",")),
       [request](auto& meta, SteadyTime deadline) { return meta.SetGroups(request, deadline); });
}

void Scaler::Cancel() {
  const auto& moves = world_.catalog.moves();
  if (stopped_ || moves.empty()) return;
  metapb::CancelMovesRequest request;
  if (random_.OneIn(2)) request.set_index(moves.rbegin()->index());
  Call(fmt::format("cancel {}", request.index()), [this, request](auto& meta, SteadyTime deadline) {
    metapb::CancelMovesReply reply;
    absl::Status status = meta.CancelMoves(request, deadline, &reply);
    cancels_ += reply.cancelled();
    return status;
  });
}

void Scaler::Call(const std::string& what, const MetaCall& call) {
  world_.trace.Note("scaler", "{}", what);
  CallMeta(world_, kDesk, world_.meta_seeds, call, [this, what](const absl::Status& status) {
    if (status.ok()) ++done_;
    if (MayRepeat(status)) return;
    world_.trace.Note("scaler", "{}: {}", what, status.ToString());
    // It may meet slots that move, or a group that leaves or has left.
    if (status.ok() || absl::IsFailedPrecondition(status) || absl::IsNotFound(status)) return;
    world_.Problem(fmt::format("meta refuses to {}: {}", what, status.ToString()));
  });
}

void Scaler::DismantleRetired() {
  for (uint64_t gid : world_.catalog.retired()) {
    if (!dismantled_.insert(gid).second) continue;
    world_.trace.Note("scaler", "group {} is retired", gid);
    // Without faults no message may be lost, so proxies first get time to see the new catalog.
    world_.loop.After(std::chrono::milliseconds(stopped_ ? 500 : 0), [this, gid] {
      for (const auto& server : cluster_.groups()[gid]->servers()) server->Dismantle();
    });
  }
}

std::vector<uint64_t> Scaler::Groups() const {
  std::vector<uint64_t> gids;
  for (const catalog::Group& group : world_.catalog.groups()) gids.push_back(group.gid());
  return gids;
}

std::vector<uint64_t> Scaler::AnyGroups() {
  std::vector<uint64_t> gids = Groups();
  while (gids.size() > 1 && random_.OneIn(2)) {
    gids.erase(gids.begin() + static_cast<ptrdiff_t>(random_.Uniform(gids.size())));
  }
  return gids;
}

bool Scaler::NoMoveIsLeft() const {
  return world_.catalog.moves().empty() && !world_.catalog.plan_due();
}

bool Scaler::IsSpreadOver(const std::vector<uint64_t>& gids) const {
  if (!NoMoveIsLeft() || Groups() != gids) return false;
  metalog::State state;
  *state.mutable_catalog() = world_.catalog;
  return meta::SpreadPlan(state, gids).steps().empty();
}

bool Scaler::Spread(std::vector<uint64_t> gids, testing::SimLoop::Duration limit,
                    const std::function<void()>& on_look) {
  constexpr std::chrono::milliseconds kLookEvery{100};
  constexpr int kLooksPerCall = 10;
  const testing::SimLoop::Duration end = world_.loop.Now() + limit;
  for (int look = 0; world_.loop.Now() < end; ++look) {
    std::erase_if(gids, [this](uint64_t gid) { return world_.IsRetired(gid); });
    if (gids.empty()) gids = Groups();
    if (look % kLooksPerCall == 0) SetGroups(gids);
    world_.loop.RunFor(kLookEvery);
    if (on_look) on_look();
    if (IsSpreadOver(gids)) return true;
  }
  return false;
}

}  // namespace kdb::sim
