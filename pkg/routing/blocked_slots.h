// Keeps track of the slots that a group blocks for one session (wire/block_rule.h), and plans how a
// batch resumes them. It remembers a slot after its ops have timed out or the slot has left, so a
// slot that returns is resumed.
//
// No result says what the group blocks, so the two sides can differ. That never affects the order.
// A slot too many costs a needless resume bit. A missing slot costs its next op one refusal.
//   Too many: an op resumed its slots, but got `late`, `failed` or `by_index`. Or a script is
//     frozen after the lift of its slot was refused, so the group counts it as a follower.
//   Missing: such a slot makes a frozen script look like a follower. Or a transaction with a script
//     timed out in flight, and has lost its commands. Or answers came out of order, or not at all.
#pragma once

#include <bitset>
#include <optional>
#include <span>
#include <string>

#include "absl/functional/function_ref.h"
#include "pkg/routing/write_window.h"
#include "pkg/wire/block_rule.h"

namespace kdb::routing {

// Not thread-safe. It does no I/O.
class BlockedSlots {
 public:
  bool any() const { return blocked_.any(); }
  // Whether the group refuses the op unless a slot is resumed.
  bool Blocks(const ShardOp& op) const { return HasAnyOf(op.slots); }
  // The session has ended.
  void Clear() { blocked_.reset(); }

  // Sets the ops' resume bits and the batch's lifts. Only the `first` batch resumes, before which
  // none is unanswered: all refused ops are back by then. An op that `must_wait` resumes nothing.
  void PlanResumes(WriteBatch& batch, bool first,
                   absl::FunctionRef<bool(const ShardOp&)> must_wait) const;

  // Takes the results of an executed batch's lifts. NoteResult then takes each op's, in order.
  void BeginAnswer(const WriteBatch& batch, std::span<const wire::Result> of_lifts);
  // Returns whether the op got `frozen` only because an earlier op was refused or deferred.
  bool NoteResult(const ShardOp& op, wire::ResultCode code);

  // Whether the group has left an op for a later entry since the last EndDeferral.
  bool deferring() const { return deferring_; }
  // Whether the op writes the key that has got `held`, and so would get `held` too.
  bool WritesCopiedKey(const ShardOp& op) const;
  // Call it before the first batch takes ops. True: an op was deferred or met a lock since the last
  // call, so the clients take turns.
  bool EndDeferral();

 private:
  bool HasAnyOf(const Slots& slots) const;
  bool OnlyFollows(const ShardOp& op) const;
  void NoteSlots(std::span<const shard::Slot> slots, wire::ResultCode code,
                 const wire::BlockFacts& facts);

  std::bitset<shard::kSlots> blocked_;

  // Since the last EndDeferral.
  bool deferring_ = false;
  bool met_lock_ = false;
  std::optional<std::string> copied_key_;

  // BeginAnswer resets these fields for each answer.
  bool holds_batch_ = false;  // the group has refused all the rest
  // Their lifts were refused, so an op on one of these slots is refused for a reason of its own.
  std::bitset<shard::kSlots> unserved_;
};

}  // namespace kdb::routing
