#include "pkg/rounds/script_history.h"

#include <functional>
#include <string_view>

#include "pkg/base/random.h"

namespace kdb::rounds {
namespace {

// Identifies the op's scripts by their texts, digests or names. It is 0 for a SORT, whose patterns
// differ from call to call.
uint64_t ScriptIdOf(const routing::ShardOp& op) {
  if (op.has_command([](const redis::Command& c) { return c.is(redis::kDerivesKeys); })) return 0;
  const std::hash<std::string_view> hash;
  if (op.transaction == nullptr) return hash(op.args[1]) | 1;
  uint64_t id = 0, last = 0;
  for (const routing::QueuedCommand& queued : op.transaction->commands) {
    if (!redis::IsEval(*queued.command)) continue;
    // A pipeline repeats a script any number of times.
    const uint64_t script = hash(queued.args[1]);
    if (script != std::exchange(last, script)) id = Random(id ^ script).Next();
  }
  return id | 1;
}

}  // namespace

// The same script may serve one queue with a hash tag, and another without. So a call with one slot
// speaks only for that slot.
ScriptHistory::Use ScriptHistory::UseOf(const routing::ShardOp& op) {
  return {op.script_id, op.slots.size() == 1 ? op.slots.front() : shard::kSlots};
}

routing::ScriptPlan ScriptHistory::Plan(routing::ShardOp& op) const {
  op.script_id = ScriptIdOf(op);
  const auto stays = stays_.find(op.script_id);
  if (stays == stays_.end() || stays->second < kCallsForTrust) return routing::ScriptPlan::kGuarded;
  if (stays->second != kStrayed) return routing::ScriptPlan::kTrusted;
  return borrowing_.contains(UseOf(op)) ? routing::ScriptPlan::kBorrows
                                        : routing::ScriptPlan::kGuarded;
}

void ScriptHistory::NoteStayed(const routing::ShardOp& op, bool in_its_slots) {
  if (op.script_id == 0) return;
  MakeRoom();
  uint32_t& stays = stays_[op.script_id];
  if (!in_its_slots) stays = kStrayed;
  if (stays < kCallsForTrust) ++stays;
}

void ScriptHistory::NoteStrayed(const routing::ShardOp& op) {
  if (op.script_id == 0) return;
  MakeRoom();
  stays_[op.script_id] = kStrayed;
  borrowing_.insert(UseOf(op));
}

void ScriptHistory::MakeRoom() {
  if (stays_.size() >= kMaxEntries) stays_.clear();
  if (borrowing_.size() >= kMaxEntries) borrowing_.clear();
}

}  // namespace kdb::rounds
