#include "pkg/testing/sim/rescue/loss.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "pkg/raft/conf_change.h"
#include "pkg/shard/rescues.h"
#include "pkg/testing/sim/rescue/tool_cluster.h"

namespace kdb::sim {
namespace {

constexpr std::chrono::milliseconds kMomentTry{200};
constexpr int kMomentTries = 25;

}  // namespace

Loss::Loss(World& world, Cluster& cluster, ServerGroup& group, MemberChanges& members, Cases& cases)
    : world_(world),
      cluster_(cluster),
      group_(group),
      members_(members),
      cases_(cases),
      random_(world.loop.random().Next()),
      received_(random_.OneIn(2)) {}

void Loss::Strike(LossAt at) {
  if (at == LossAt::kIsolated) Isolate();
  // Slots and loans are looked at only when an engine has written.
  auto has_come = [&, writes = uint64_t{0}]() mutable {
    return std::exchange(writes, world_.slots.writes()) != world_.slots.writes() && IsMoment(at);
  };
  bool met = at <= LossAt::kIsolated;
  for (int i = 0; i < kMomentTries && !met; ++i) {
    if (at == LossAt::kLearner || at == LossAt::kJoint) members_.Any(Random(random_.Next()));
    met = world_.loop.RunUntil(has_come, kMomentTry);
  }
  if (!met) at = LossAt::kAnyTime;
  ++cases_[fmt::format("losses at the moment {}", kLossNames[static_cast<int>(at)])];
  members_.Stop();
  MendAll();
  ChooseSurvivors(at);
  world_.trace.Note("loss", "group {} loses its majority", gid());
  for (const auto& server : group_.servers()) {
    if (std::ranges::count(survivors_, server.get()) > 0) continue;
    lost_.push_back(server.get());
    server->Dismantle();
    Cut(*server, /*from_meta_only=*/false);  // what it has sent last may be lost, too
  }
  PlanReturn(at == LossAt::kHandedOver && !received_ && !random_.OneIn(3));
}

template <typename Predicate>
bool Loss::AnyMove(Predicate holds) {
  for (const catalog::Move& move : world_.catalog.moves()) {
    if (move.from() != gid() && move.to() != gid()) continue;
    peer_ = move.from() == gid() ? move.to() : move.from();
    for (const uint32_t number : move.slots()) {
      const auto slot = static_cast<shard::Slot>(number);
      const kv::SlotState own = world_.slots.RecordOf(gid(), slot).state;
      if (holds(own, world_.slots.RecordOf(peer_, slot).state)) return true;
    }
  }
  return false;
}

bool Loss::AnyDecidedLoan(bool as_home) {
  for (const catalog::Group& lender : world_.catalog.groups()) {
    for (const auto& [id, _] : world_.slots.BookOf(lender.gid()).loans) {
      if ((as_home ? id.home : lender.gid()) != gid()) continue;
      if (world_.slots.BookOf(id.home).decisions.contains(id)) return true;
    }
  }
  return false;
}

bool Loss::IsMoment(LossAt at) {
  using enum kv::SlotState;
  const SimServer* leader = group_.leader();
  switch (at) {
    case LossAt::kAnyTime:
    case LossAt::kIsolated:
      break;
    case LossAt::kLearner:
      // The rescue finds only members that the catalog has.
      return std::ranges::any_of(world_.catalog.groups(), [this](const catalog::Group& group) {
        return group.gid() == gid() && std::ranges::count(group.members(), catalog::Member::LEARNER,
                                                          &catalog::Member::role) > 0;
      });
    case LossAt::kJoint:
      return leader != nullptr && raft::IsJoint(leader->member()->group().membership().conf);
    case LossAt::kFrozen:
      return AnyMove([](auto own, auto) { return own == kFrozen; });
    case LossAt::kHandedOver:
      return AnyMove([this](auto own, auto peer) {
        return own == kMoved && peer == (received_ ? kOwned : kImporting);
      });
    case LossAt::kImporting:
      return AnyMove([](auto own, auto) { return own == kImporting; });
    case LossAt::kReceiving:
      return AnyMove([](auto, auto peer) { return peer == kMoved; });
    case LossAt::kLent:
    case LossAt::kDecided:
      return AnyDecidedLoan(at == LossAt::kDecided);
  }
  return true;
}

// Proxies still reach it, so a leader goes on appending.
void Loss::Isolate() {
  SimServer* alone = random_.OneIn(2) ? group_.leader() : nullptr;
  if (alone == nullptr) {
    alone = group_.servers()[random_.Uniform(group_.birthplaces().size())].get();
  }
  if (group_.birthplaces().size() > 1) survivors_ = {alone};
  world_.trace.Note("loss", "{} is isolated", alone->name());
  for (const auto& other : group_.servers()) {
    cuts_.insert(cuts_.end(),
                 {{alone->endpoint(), other->endpoint()}, {other->endpoint(), alone->endpoint()}});
    world_.network.CutBoth(alone->endpoint(), other->endpoint());
  }
  world_.loop.RunFor(UpTo(std::chrono::seconds(4)));
}

void Loss::ChooseSurvivors(LossAt at) {
  std::vector<SimServer*> members;
  size_t voters = SIZE_MAX;  // the fewest that any member knows of
  for (const auto& server : group_.servers()) {
    if (server->member() == nullptr) continue;
    const raft::ConfState conf = server->member()->group().membership().conf;
    voters = std::min(voters, conf.voters.size());
    const bool learns = !raft::IsVoter(conf, server->member()->self().id);
    (learns && at == LossAt::kLearner ? survivors_ : members).push_back(server.get());
  }
  if (!survivors_.empty() || members.empty() || voters < 2) return;
  if (random_.OneIn(world_.scenario.backups ? 4 : 12)) return;
  std::swap(members.front(), members[random_.Uniform(members.size())]);
  survivors_ = {members.front()};
  if (voters >= 5 && members.size() > 1) survivors_.push_back(members.back());
}

// With `late_own`, the old leader resumes its move after the plan, and the target knows of neither.
void Loss::PlanReturn(bool late_own) {
  returns_at_ = random_.OneIn(4) ? kNever : static_cast<Stage>(random_.Uniform(kNever));
  returns_apart_ = returns_at_ != kNever && random_.OneIn(2);
  if (random_.OneIn(10)) survivors_go_at_ = random_.OneIn(2) ? kChosen : kPlanned;
  if (!late_own) return;
  returns_at_ = kPlanned;
  returns_apart_ = true;
  for (const auto& server : cluster_.groups()[peer_]->servers()) KeepUninformed(server->endpoint());
}

Loss::Stage Loss::stage() const {
  const catalog::Rescue& rescue = world_.catalog.rescue();
  if (world_.IsRetired(gid())) return kRetired;
  const catalog::LostGroup* lost = shard::FindLost(rescue, gid());
  if (lost == nullptr) return kLost;
  if (rescue.move() < rescue.abandoned_at()) return lost->has_copy() ? kChosen : kAbandoned;
  const auto filled = [&](const catalog::SlotRange& range) { return range.gid() == lost->to(); };
  return std::ranges::any_of(world_.catalog.slots(), filled) ? kFilling : kPlanned;
}

void Loss::Look() {
  if (stage() >= survivors_go_at_) LoseSurvivors();
  if (stage() < returns_at_) return;
  const Duration delay = UpTo(std::chrono::milliseconds(returns_at_ == kLost ? 4000 : 50));
  returns_at_ = kNever;
  world_.loop.After(delay, [this] { Return(); });
}

void Loss::LoseSurvivors() {
  survivors_go_at_ = kNever;
  ++cases_["losses of a chosen survivor"];
  for (SimServer* server : std::exchange(survivors_, {})) server->Dismantle();
}

void Loss::Return() {
  world_.trace.Note("loss", "the members of group {} return{}", gid(),
                    returns_apart_ ? ", cut off from meta" : "");
  ++cases_[returns_apart_ ? "returns of a majority that is cut off" : "returns of old members"];
  MendAll();
  for (SimServer* server : lost_) server->Return();
  back_ = !returns_apart_;
  if (back_) return;
  for (const SimServer* server : lost_) {
    Cut(*server, /*from_meta_only=*/true);
    KeepUninformed(server->endpoint());
  }
  // Meta still hears from this proxy, so the rescue must wait for it.
  if (random_.OneIn(2)) KeepUninformed(cluster_.proxies().back()->endpoint());
  world_.loop.After(std::chrono::seconds(2) + UpTo(std::chrono::seconds(5)), [this] {
    Heal();
    back_ = true;
  });
}

void Loss::Heal() {
  returns_apart_ = false;
  MendAll();
  for (const testing::EndpointId endpoint : std::exchange(uninformed_, {})) {
    world_.uninformed.erase(endpoint);
  }
}

bool Loss::NeedsRescue() const { return stage() != kRetired && (stage() != kLost || !back_); }

bool Loss::AllAreFenced() const {
  return !shard::IsAbandoned(world_.catalog, gid()) ||
         std::ranges::all_of(group_.servers(), [](const auto& server) {
           return server->member() == nullptr || server->fenced();
         });
}

void Loss::Cut(const SimServer& server, bool from_meta_only) {
  std::vector<testing::EndpointId> others{kRescuer};
  for (const auto& meta : cluster_.meta().servers()) others.push_back(meta->endpoint());
  for (const SimServer* other : cluster_.servers()) {
    if (!from_meta_only) others.push_back(other->endpoint());
  }
  for (const testing::EndpointId other : others) {
    cuts_.insert(cuts_.end(), {{server.endpoint(), other}, {other, server.endpoint()}});
    world_.network.CutBoth(server.endpoint(), other);
  }
}

void Loss::MendAll() {
  for (const auto& [from, to] : std::exchange(cuts_, {})) world_.network.Mend(from, to);
}

void Loss::KeepUninformed(testing::EndpointId endpoint) {
  uninformed_.push_back(endpoint);
  world_.uninformed.insert(endpoint);
}

Loss::Duration Loss::UpTo(std::chrono::milliseconds longest) {
  return Duration(random_.Uniform(static_cast<uint64_t>(Duration(longest).count())));
}

}  // namespace kdb::sim
