#include "pkg/routing/blocked_slots.h"

#include <algorithm>
#include <string_view>

namespace kdb::routing {
namespace {

// Returns the key if the op is a single command that writes the key in its first argument.
std::optional<std::string_view> WrittenKey(const ShardOp& op) {
  if (op.transaction != nullptr || op.answered() || !op.writes()) return std::nullopt;
  return op.command->first_key == 1 ? std::optional(op.args[1]) : std::nullopt;
}

}  // namespace

bool BlockedSlots::HasAnyOf(const Slots& slots) const {
  return std::ranges::any_of(slots, [this](shard::Slot slot) { return blocked_[slot]; });
}

// The resume bit lifts the block for all of the op's slots, and any op of this batch may be refused
// again. So an op may only resume if no earlier one of the batch shares a slot with it. Otherwise
// its blocked slots are lifted one by one, before the first op.
void BlockedSlots::PlanResumes(WriteBatch& batch, bool first,
                               absl::FunctionRef<bool(const ShardOp&)> must_wait) const {
  batch.resumes = false;
  batch.lifts.clear();
  for (const OpPtr& op : batch.ops) op->resumes = false;
  if (!first || !any()) return;
  std::bitset<shard::kSlots> before;
  auto taken = [&before](shard::Slot slot) -> bool { return before[slot]; };
  for (const OpPtr& op : batch.ops) {
    if (Blocks(*op) && !must_wait(*op)) {
      op->resumes = std::ranges::none_of(op->slots, taken);
      for (shard::Slot slot : op->slots) {
        if (!op->resumes() && blocked_[slot] && !before[slot]) batch.lifts.push_back(slot);
      }
      batch.resumes |= op->resumes() || !batch.lifts.empty();
    }
    for (shard::Slot slot : op->slots) before.set(slot);
  }
}

void BlockedSlots::BeginAnswer(const WriteBatch& batch, std::span<const wire::Result> of_lifts) {
  holds_batch_ = false;
  unserved_.reset();
  for (size_t i = 0; i < batch.lifts.size(); ++i) {
    const shard::Slot slot = batch.lifts[i];
    NoteSlots({&slot, 1}, of_lifts[i].code, {});
    unserved_[slot] = blocked_[slot];
  }
}

bool BlockedSlots::NoteResult(const ShardOp& op, wire::ResultCode code) {
  const bool frozen = code == wire::ResultCode::kFrozen;
  const bool follows = frozen && OnlyFollows(op);
  NoteSlots(op.slots, code, {frozen && op.has_script(), follows, /*may_throttle=*/true});
  deferring_ |= wire::HoldsSession(code);
  met_lock_ |= code == wire::ResultCode::kLocked;
  if (code == wire::ResultCode::kHeld) copied_key_ = WrittenKey(op);
  return follows;
}

bool BlockedSlots::OnlyFollows(const ShardOp& op) const {
  if (holds_batch_ || HasAnyOf(op.follows)) return true;
  auto is_unserved = [this](shard::Slot slot) { return unserved_[slot]; };
  return !op.resumes() && Blocks(op) && std::ranges::none_of(op.slots, is_unserved);
}

void BlockedSlots::NoteSlots(std::span<const shard::Slot> slots, wire::ResultCode code,
                             const wire::BlockFacts& facts) {
  const wire::Block block = wire::BlockAfter(code, facts);
  if (block == wire::Block::kSession) {
    blocked_.set();
    holds_batch_ = true;
  } else if (block == wire::Block::kSlots) {
    for (shard::Slot slot : slots) blocked_[slot] = true;
  } else if (wire::IsReply(code)) {
    // Only a reply proves that the group has lifted the block.
    for (shard::Slot slot : slots) blocked_[slot] = false;
  }
}

bool BlockedSlots::WritesCopiedKey(const ShardOp& op) const {
  return copied_key_.has_value() && copied_key_ == WrittenKey(op);
}

bool BlockedSlots::EndDeferral() {
  const bool take_turns = deferring_ || met_lock_;
  deferring_ = met_lock_ = false;
  copied_key_.reset();
  return take_turns;
}

}  // namespace kdb::routing
