// Ops that a group did not execute because a slot is frozen, has moved, or has not arrived yet,
// because their log entry was full, or because a large key takes steps. README.md has the rules.
#include <algorithm>
#include <utility>

#include "pkg/routing/router.h"
#include "pkg/wire/limits.h"

namespace kdb::routing {
namespace {

// A freeze lasts a few log entries. An op that is refused for longer waits for an election or a
// repair, and each attempt of a write costs an entry.
constexpr auto kQuickRetry = std::chrono::milliseconds(5);
constexpr auto kSlowRetry = std::chrono::milliseconds(20);
constexpr uint8_t kQuickRetries = 20;
// A loan ends after two entries. A read that keeps meeting loans claims its slots.
constexpr uint8_t kRetriesBeforeClaim = 2;
// Probes for other ops may keep a group busy for ever.
constexpr auto kProbePatience = std::chrono::seconds(1);

// A script or a SORT is also refused for keys that it did not name, and a transaction may hold one.
bool NamesTheCause(const ShardOp& op) {
  return op.slots.size() == 1 && !op.command->may_write && !op.command->is(redis::kDerivesKeys) &&
         op.transaction == nullptr;
}

}  // namespace

void Router::OnRefused(OpPtr op, const wire::Result& result) {
  const bool moved = result.code == wire::ResultCode::kMoved;
  (moved ? metrics_.moved : metrics_.refused).Increment();
  if (op->answered || op->slots.empty()) {  // a group never refuses an op without slots
    LeaveGroup(*op);
    return AnswerHere(std::move(op), kRefusedReply);
  }
  if (moved && op->slots.size() == 1) LearnOwner(op->slots.front(), {result.gid, result.epoch});
  if (moved && op->slots.size() > 1) Probe(*op);
  // `moved` says where the slot is, but only a catalog has the addresses of that group.
  const bool lost =
      moved ? table_->group(result.gid) == nullptr : result.code == wire::ResultCode::kNotOwner;
  if (lost) WantCatalog();
  if (op->state == OpState::kLogged) CloseSlots(*op, /*pause=*/NamesTheCause(*op));
  if (op->refusals <= kQuickRetries) ++op->refusals;
  op->met_loan = result.lent && *result.lent < shard::kSlots;
  if (op->met_loan && op->refusals <= kRetriesBeforeClaim) {
    Rest(*op, std::chrono::milliseconds(op->refusals));
  } else {
    Rest(*op, op->refusals <= kQuickRetries ? kQuickRetry : kSlowRetry);
  }
  const bool starves = !op->writes() && op->refusals >= kRetriesBeforeClaim;
  if (op->met_loan && starves && cross_group_ != nullptr) {
    ShardOp::Slots slots = op->slots;
    slots.push_back(*result.lent);
    op->claims = true;
    cross_group_->Claim(*op, op->gid, slots);
  }
  TakeBack(std::move(op));
}

void Router::Rest(ShardOp& op, Clock::Duration pause) {
  op.refused_by = op.gid;
  ArmRefusedTimer(pause);
}

void Router::OnBlocked(OpPtr op) {
  metrics_.refused.Increment();
  if (op->answered) return Drop(std::move(op));
  CloseSlots(*op, /*pause=*/false);
  TakeBack(std::move(op));
}

void Router::OnDeferred(OpPtr op, bool first) {
  if (op->answered) return Drop(std::move(op));
  if (first) AddScriptTexts(*op);  // a missing one may be the cause
  op->deferred = true;
  CloseSlots(*op, /*pause=*/false);
  // It also rests if it only followed another such op. Otherwise each would cost all clients a
  // trip.
  if (op->met_copy) Rest(*op, kSlowRetry);
  TakeBack(std::move(op));
}

// Each step gets the whole deadline, so a key of any size can be finished.
void Router::OnUnfinished(OpPtr op, std::string_view cursor) {
  if (op->answered) return Drop(std::move(op));
  op->cursor = cursor;
  op->met_copy = false;
  if (op->bytes() > wire::kMaxRequestBytes) {
    return OnReply(std::move(op), {.code = wire::ResultCode::kFailed, .reply = kLongCursorReply});
  }
  deadlines_.Remove(*op);
  op->deadline = clock_.Monotonic() + options_.deadline;
  deadlines_.Insert(*op);
  NoteTurn(*op);
  OnDeferred(std::move(op), /*first=*/false);
}

void Router::NoteTurn(const ShardOp& op) {
  if (op.client != nullptr) op.client->last_turn = ++turns_;
}

void Router::CloseSlots(const ShardOp& op, bool pause) {
  bool reopen = false;
  for (shard::Slot slot : op.slots) {
    SlotRoute& route = routes_[slot];
    if (route.owner.gid != op.gid) continue;  // it drains
    route.refused = true;
    route.paused |= pause;
    reopen |= !route.paused;
  }
  if (reopen) GroupOf(op.gid).session->HoldForResume();
}

// The catalog would tell, too, but later, and not while meta is down.
void Router::Probe(const ShardOp& op) {
  const bool known = !routes_.HaveOneOwner(op.slots) || routes_[op.slots[0]].owner.gid != op.gid;
  if (known || GroupOf(op.gid).probes > 0) return;
  for (shard::Slot slot : op.slots) SendProbe(slot);
}

void Router::SendProbe(shard::Slot slot) {
  OpPtr probe = NewOp(kSlotProbe, resp::Version::kResp2, ClientRef());
  probe->probe = true;
  probe->done = [](const std::string& /*reply*/) {};
  probe->args.Add(kSlotProbe.name);
  probe->slots.push_back(slot);
  probe->gid = routes_[slot].owner.gid;
  Register(*probe);
  Dispatch(std::move(probe));
}

// `moved` tells of one slot. The op's other slots may have moved together with it.
bool Router::AwaitsProbes(ShardOp& op) {
  auto ahead = [this](shard::Slot s) { return routes_[s].owner.epoch > table_->owner(s).epoch; };
  auto asked = [this](shard::Slot slot) {
    return routes_[slot].owner.gid != 0 && GroupOf(routes_[slot].owner.gid).probes > 0;
  };
  if (std::none_of(op.slots.begin(), op.slots.end(), ahead)) return false;
  if (!std::exchange(op.probed, true)) {
    op.probed_at = clock_.Monotonic();
    for (shard::Slot slot : op.slots) {
      if (!ahead(slot) && routes_[slot].owner.gid != 0) SendProbe(slot);
    }
  }
  const bool patient = clock_.Monotonic() - op.probed_at < kProbePatience;
  if (!patient || std::none_of(op.slots.begin(), op.slots.end(), asked)) return false;
  ArmRefusedTimer(kQuickRetry);
  return true;
}

// Each part of SCRIPT FLUSH empties its whole group. An earlier EVALSHA that another group refuses
// could otherwise get there after it.
bool Router::AwaitsEarlierScripts(const ShardOp& op) {
  if (!op.command->is(redis::kFlushesScripts) || op.client == nullptr || op.call != nullptr)
    return false;
  if (op.client->lanes.empty() && op.client->first_parked >= op.number) return false;
  ArmRefusedTimer(kQuickRetry);
  return true;
}

void Router::OnProbed(OpPtr probe, const wire::Result& result) {
  const shard::Slot slot = probe->slots.front();
  Drop(std::move(probe));
  if (result.code == wire::ResultCode::kMoved) LearnOwner(slot, {result.gid, result.epoch});
}

void Router::ArmRefusedTimer(Clock::Duration pause) {
  if (std::exchange(refused_armed_, true)) return;
  executor_.PostAfter(pause, [self = self_] {
    if (*self != nullptr) (*self)->RetryRefused();
  });
}

void Router::RetryRefused() {
  refused_armed_ = false;
  routes_.Wake();
  WantUnpark();
  for (shard::Slot slot = 0; slot < shard::kSlots; ++slot) {
    const SlotRoute& route = routes_[slot];
    if (!route.refused) continue;
    if (route.draining != 0) {
      ArmRefusedTimer(kSlowRetry);
    } else {
      GroupOf(route.owner.gid).session->HoldForResume();
    }
  }
}

void Router::OnReadyToResume(uint64_t gid) {
  for (shard::Slot slot = 0; slot < shard::kSlots; ++slot) {
    SlotRoute& route = routes_[slot];
    if (!route.refused || route.paused || route.owner.gid != gid) continue;
    if (route.draining == 0) {
      route.refused = false;
    } else {  // the slot was elsewhere meanwhile, and ops still are
      ArmRefusedTimer(kQuickRetry);
    }
  }
  Unpark();
}

}  // namespace kdb::routing
