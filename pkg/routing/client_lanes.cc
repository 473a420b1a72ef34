#include "pkg/routing/client_lanes.h"

#include <algorithm>
#include <utility>

#include "pkg/base/mutant.h"

namespace kdb::routing {
namespace {

bool Touches(const Lane& lane, const ShardOp& op) {
  if (lane.riding.empty()) return false;
  if (op.slots.empty() || op.has_script()) return true;
  return std::any_of(op.slots.begin(), op.slots.end(), [&lane](shard::Slot slot) {
    return std::find(lane.riding.begin(), lane.riding.end(), slot) != lane.riding.end();
  });
}

// If the group refuses an earlier op, a script can still reach its slots by keys that it does not
// name. Earlier scripts are safe: after one is refused, the group refuses the whole session.
bool GuardsBehindCommand(const Lane& lane, const ShardOp& op) {
  if (!op.guards || lane.logged == 0) return false;
  size_t unsent_guards = 1;
  const ShardOp* other = lane.waiting.empty() ? nullptr : &lane.waiting.front();
  for (; other != nullptr; other = other->next.get()) {
    if (other != &op && other->guards) ++unsent_guards;
  }
  return lane.logged + unsent_guards > lane.guards;
}

// A script may not ride: with a reply too large for the log it fails, where other reads are done
// again. Nor may SORT_RO, because a later write to a key that it derives would not wait for it.
bool MayRide(const ShardOp& op) {
  return !op.rode && op.slots.size() == 1 && !op.walks() && op.transaction == nullptr &&
         !op.command->is(redis::kAboutScripts) && !op.command->is(redis::kDerivesKeys);
}

}  // namespace

ClientRef::ClientRef(ClientState* state) : state_(state) {
  if (state_ != nullptr) ++state_->references;
}

ClientRef::~ClientRef() {
  if (state_ != nullptr && --state_->references == 0) delete state_;
}

ClientOrder::ClientOrder(Clock::Duration deadline) : state_(new ClientState) {
  state_->deadline = deadline;
}

void ClientOrder::Abandon() {
  if (state_.get() != nullptr) state_->gone = true;
  state_ = ClientRef();
}

void ClientOrder::Withdraw() { state()->withdrawn = true; }

void ClientOrder::ReportScriptKeys(ScriptKeysListener listener) {
  state()->script_keys = std::move(listener);
}

bool ClientOrder::idle() const {
  return state_.get() == nullptr || (state_->lanes.empty() && state_->parked == 0);
}

const ClientRef& ClientOrder::state() {
  if (state_.get() == nullptr) state_ = ClientRef(new ClientState);
  return state_;
}

bool ShardOp::unwanted() const {
  if (answered || (client != nullptr && client->withdrawn)) return true;
  if (client == nullptr || !client->gone) return false;
  return !writes() || client->deadline != ClientOrder::kNoDeadline;
}

OpState Lane::NextState(const ShardOp& op, uint64_t forming) const {
  if (!waiting.empty() && waiting.front().number < op.number) return OpState::kTurn;
  if (alone > 0 || (op.step && logged > 0)) return OpState::kTurn;
  if (GuardsBehindCommand(*this, op)) return OpState::kTurn;
  if (op.writes()) {
    const bool waits = (reads > 0 || Touches(*this, op)) && !KDB_MUTANT(write_overtakes_read);
    return waits ? OpState::kTurn : OpState::kLogged;
  }
  if (logged > 0) {
    // A ride must not overtake reads that are under way outside the log.
    return MayRide(op) && reads == 0 ? OpState::kLogged : OpState::kTurn;
  }
  return reads == 0 || read_batch == forming ? OpState::kReading : OpState::kTurn;
}

bool Lane::ReadsAtOnce(uint64_t forming) const {
  if (logged > 0 && !KDB_MUTANT(try_overtakes_write)) return false;
  return waiting.empty() && (reads == 0 || read_batch == forming);
}

void Lane::Enter(ShardOp& op, OpState state, uint64_t forming) {
  op.state = state;
  if (state == OpState::kReading) {
    ++reads;
    read_batch = forming;
    return;
  }
  ++logged;
  op.alone = op.met_copy || !op.cursor.empty();
  if (op.alone) ++alone;
  if (op.rides()) riding.push_back(op.slots.front());
}

void Lane::Leave(const ShardOp& op) {
  if (op.state == OpState::kReading) {
    --reads;
    return;
  }
  --logged;
  if (op.alone) --alone;
  if (!op.rides()) return;
  auto it = std::find(riding.begin(), riding.end(), op.slots.front());
  *it = riding.back();
  riding.pop_back();
}

bool Lane::IsOvertaken(const ShardOp& op) const {
  if (waiting.empty()) return false;
  const ShardOp* older = &waiting.front();
  for (; older != nullptr && older->number < op.number; older = older->next.get()) {
    if (!older->slots.empty() && older->slots.front() == op.slots.front()) return true;
  }
  return false;
}

bool Lane::FollowsFailedTry(const ShardOp& op) const {
  if (waiting.empty() || KDB_MUTANT(read_overtakes_failed_try)) return false;
  const ShardOp* older = &waiting.front();
  for (; older != nullptr && older->number < op.number; older = older->next.get()) {
    if (older->tried_as != 0) return true;
  }
  return false;
}

void Lane::PushWaiting(OpPtr op) {
  op->state = OpState::kTurn;
  op->hold = ClientRef();
  waiting.InsertByNumber(std::move(op));
}

OpPtr Lane::PopWaiting() {
  OpPtr op = waiting.PopFront();
  op->hold = ClientRef(op->client);
  return op;
}

Lane* ClientState::Find(uint64_t gid) {
  for (Lane& lane : lanes) {
    if (lane.gid == gid) return &lane;
  }
  return nullptr;
}

Lane& ClientState::FindOrAdd(uint64_t gid) {
  if (Lane* lane = Find(gid)) return *lane;
  Lane& lane = lanes.emplace_back();
  lane.gid = gid;
  return lane;
}

void ClientState::EraseIfIdle(uint64_t gid) {
  auto it = std::find_if(lanes.begin(), lanes.end(), [gid](const Lane& l) { return l.gid == gid; });
  if (it == lanes.end() || !it->idle()) return;
  if (it != lanes.end() - 1) *it = std::move(lanes.back());
  lanes.pop_back();
  if (!lanes.empty()) return;
  if (!script_parked) {
    sent_slots.reset();
    last_guards.clear();
  }
  sent_unnamed = false;
}

void ClientState::NoteSent(const ShardOp& op, Lane& lane) {
  for (const shard::Slot slot : op.slots) sent_slots[slot] = true;
  sent_unnamed |=
      op.command->route == redis::Route::kScan || op.has_command(redis::UsesUnnamedKeys);
  last_sent = std::max(last_sent, op.number);
  if (!op.guards) return;
  lane.first_guard = lane.guards++ == 0 ? op.number : std::min(lane.first_guard, op.number);
  for (auto& [gid, number] : last_guards) {
    if (gid != lane.gid) continue;
    number = std::max(number, op.number);
    return;
  }
  last_guards.emplace_back(lane.gid, op.number);
}

bool ClientState::SentGuardAfter(const ShardOp& op) const {
  return std::ranges::any_of(last_guards, [&op](const auto& guard) {
    return guard.first != op.gid && guard.second > op.number;
  });
}

bool ClientState::MayHaveSent(const ShardOp& op) const {
  if (lanes.empty()) return false;
  return sent_unnamed || op.is_barrier() ||
         std::ranges::any_of(op.slots, [this](shard::Slot slot) { return sent_slots[slot]; });
}

bool ClientState::HasGuardBefore(const ShardOp& op, uint64_t gid) const {
  return std::ranges::any_of(lanes, [&](const Lane& lane) {
    return lane.guards > 0 && lane.gid != gid && lane.first_guard < op.number;
  });
}

}  // namespace kdb::routing
