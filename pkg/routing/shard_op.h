// One op on its way to one shard group, and the queues it waits in.
#pragma once

#include <algorithm>
#include <bitset>
#include <chrono>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/container/inlined_vector.h"
#include "absl/functional/any_invocable.h"
#include "pkg/base/clock.h"
#include "pkg/base/free_memory.h"
#include "pkg/redis/command.h"
#include "pkg/redis/runs_script.h"
#include "pkg/routing/client_order.h"
#include "pkg/routing/reply_room.h"
#include "pkg/routing/script_texts.h"
#include "pkg/shard/slot.h"
#include "pkg/wire/batch.h"

namespace kdb::routing {

class SplitCall;
struct WriteBatch;

// The arguments of a command as one block: the client's buffer is gone by the time they are
// encoded.
class OwnedArgs {
 public:
  void Reserve(size_t count, size_t bytes) {
    ends_.reserve(count);
    bytes_.reserve(bytes);
  }
  void Add(std::string_view arg) {
    bytes_.append(arg);
    ends_.push_back(static_cast<uint32_t>(bytes_.size()));
  }
  void Clear() {
    FreeCapacity(bytes_);
    ends_.clear();
  }
  size_t size() const { return ends_.size(); }
  // What they take, here and encoded: also empty ones count.
  size_t bytes() const { return bytes_.size() + ends_.size() * sizeof(uint32_t); }
  std::string_view operator[](size_t i) const {
    uint32_t begin = i == 0 ? 0 : ends_[i - 1];
    return std::string_view(bytes_).substr(begin, ends_[i] - begin);
  }
  void Views(std::vector<std::string_view>* out) const {
    out->clear();
    for (size_t i = 0; i < size(); ++i) out->push_back((*this)[i]);
  }

 private:
  std::string bytes_;
  absl::InlinedVector<uint32_t, 6> ends_;  // of each argument
};

// wire::Op::user; null: the user has all rights. All ops of a user share it.
using ScriptUser = std::shared_ptr<const std::string>;

// A command of a transaction, as its client sent it.
struct QueuedCommand {
  const redis::Command* command = nullptr;
  OwnedArgs args;
  uint8_t database = 0;
};
// A key that must not have changed since kdb.watch told this version of it.
struct WatchedKey {
  std::string key;
  uint64_t version;
  uint8_t database = 0;
  uint64_t gid = 0;  // the group that told the version; 0: not known
};
struct Transaction {
  std::vector<QueuedCommand> commands;
  std::vector<WatchedKey> watches;
  size_t bytes = 0;  // at least what it takes when it is encoded
};

// Where an op is; README.md shows the way. Its client may have the answer before the way ends.
enum class OpState : uint8_t {
  kParked,   // at no group: none takes its slots now (slot_routes.h)
  kTurn,     // at its group, behind earlier commands of its client (client_lanes.h)
  kLogged,   // at its group, on its way through the log: writes, and reads that ride behind them
  kReading,  // at its group, outside the log: reads, and scripts that are tried as reads
};

struct ShardOp {
  using Slots = absl::InlinedVector<shard::Slot, 2>;

  const redis::Command* command = nullptr;
  OwnedArgs args;
  std::unique_ptr<Transaction> transaction;  // instead of `args`
  // For its EVALSHAs, by their places in the transaction. They are sent if the group lacks one.
  std::vector<std::pair<size_t, ScriptTexts::Text>> script_texts;
  ScriptUser user;
  // Where the next step begins, once the group has answered `unfinished`.
  std::string cursor;
  // Sorted. Empty for an op of SubmitToGroup, and for a keyless one while no slot has an owner.
  Slots slots;
  OpState state = OpState::kParked;
  uint64_t gid = 0;  // its group; 0 exactly if it is parked
  uint8_t resp_version = 2;
  uint8_t database = 0;  // a transaction's commands and watches have their own
  // Its client has the answer, or is gone. No state: a batch that was sent keeps its ops until the
  // group has answered, and other ops wait for that.
  bool answered = false;
  // One of several for a command with many keys: each waits for the one before it, so that other
  // clients' commands come in between.
  bool step = false;
  // A read that rode the log in vain: too large, or there was no room. It does not ride again.
  bool rode = false;
  // The group left it for a later entry. No later op of its client may pass it, on any slot.
  bool deferred = false;
  bool met_copy = false;  // it has waited for a key that is being copied; it rests between tries
  bool alone = false;     // while it is in the log, its client's later ops wait in their lane
  bool resumes = false;   // it was last encoded with the resume bit
  bool probe = false;     // no client's command: it asks whether its slot has moved
  bool probed = false;    // probes have asked whether its slots are really apart
  bool counted = false;   // in its group's unresolved ops
  bool was_held = false;  // it has waited for room for its reply
  bool met_loan = false;  // it was refused because a slot is lent
  bool claims = false;    // a read that has claimed lent slots
  // It is for all groups, but can do without the slots of abandoned ones.
  bool skips_abandoned = false;
  // These are for ops across groups (cross_group.h).
  bool whole_database = false;  // it uses all keys of a database, which no round can borrow
  bool guards = false;          // ScriptPlan::kGuarded
  bool strays = false;          // it needs a slot of another group that it does not name
  bool in_round = false;        // CrossGroup has it; it stays parked meanwhile
  bool in_doubt = false;        // a round may have executed it
  uint8_t refusals = 0;         // how often it had to rest; saturates
  // This group refused it, and gets it again only after a pause. 0: it does not rest.
  uint64_t refused_by = 0;
  // In the order submitted. Parts share the command's number, but its steps count up from there.
  uint64_t number = 0;
  uint64_t script_id = 0;  // for CrossGroup
  uint64_t tried_as = 0;   // its script's id in ScriptTries; 0: it was never tried as a read
  // Slots that later ops of its client may have reached before it strayed. Null: none.
  std::unique_ptr<std::bitset<shard::kSlots>> overtaken;
  size_t accounted = 0;  // cost() when it came
  Clock::Duration submitted{};
  Clock::Duration sent{};
  Clock::Duration deadline{};
  Clock::Duration probed_at{};
  WriteBatch* batch = nullptr;  // while it is in one that was sent

  // Where the answer goes: a client's command as a whole, or part `part` of a split one.
  absl::AnyInvocable<void(std::string)> done;
  std::shared_ptr<SplitCall> call;  // shared by the parts, the last of which ends it
  uint32_t part = 0;
  ClientState* client = nullptr;  // nullptr: none, nothing orders the op
  ClientRef hold;  // on `client`; none while it waits in one of the client's own lanes

  ReplyRoom::Claim claim;    // for a large reply; that of a part is in `call`
  size_t claimed_bytes = 0;  // this op's share of the claim

  // Ops that are not answered, by deadline.
  ShardOp* older = nullptr;
  ShardOp* newer = nullptr;
  // The queue it is in.
  std::unique_ptr<ShardOp> next;

  bool writes() const { return redis::Writes(*command); }
  bool tries() const { return state == OpState::kReading && tried_as != 0; }
  bool rides() const { return state == OpState::kLogged && !writes(); }
  // Earlier steps have changed its key, so no error may say that nothing was executed.
  bool partly_executed() const { return !cursor.empty() && command->is(redis::kRemovesInSteps); }
  // It may walk over all keys, or is a script that did not fit its batch: nobody else should wait
  // behind it.
  bool walks() const {
    if (rode && has_command(redis::IsEval)) return true;
    if (for_all_groups()) return !command->is(redis::kAboutScripts);
    if (slots.empty()) return command->level < kLoanLevel;  // a round's fetch is short
    return slots.size() == shard::kSlots || command->route == redis::Route::kScan;
  }
  bool has_command(bool (*is)(const redis::Command&)) const {
    if (transaction == nullptr) return is(*command);
    return std::any_of(transaction->commands.begin(), transaction->commands.end(),
                       [is](const QueuedCommand& queued) { return is(*queued.command); });
  }
  // It runs a script that may write, or a SORT, and so may use slots that it does not name.
  bool has_script() const { return has_command(redis::WritesWithUnnamedKeys); }
  // It keeps its place among all ops of its client, not only among those of its slots.
  bool is_barrier() const { return deferred || has_command(redis::UsesUnnamedKeys); }
  bool for_all_groups() const { return command->route == redis::Route::kAllGroups; }
  void AddSlot(shard::Slot slot) {
    if (slots.empty() || slots.back() < slot) return slots.push_back(slot);
    auto it = std::lower_bound(slots.begin(), slots.end(), slot);
    if (*it != slot) slots.insert(it, slot);
  }
  // It need not be sent: it was answered or withdrawn, or its client is gone and it is a read. A
  // write whose client is gone is executed, as Redis does, unless the client had a deadline for its
  // answer.
  bool unwanted() const;  // client_lanes.cc
  size_t bytes() const {
    const size_t rules = user == nullptr ? 0 : user->size();
    if (transaction != nullptr) return rules + transaction->bytes;
    const size_t named = for_all_groups() ? slots.size() * sizeof(shard::Slot) : 0;
    return rules + args.bytes() + named + cursor.size();
  }
  size_t cost() const { return sizeof(ShardOp) + bytes(); }
};

using OpPtr = std::unique_ptr<ShardOp>;

// The router sends this with one slot to learn the slot's state, or to resume it. The reply does
// not matter: it is a cheap command without keys that every release knows.
inline constexpr redis::Command kSlotProbe{
    .name = "dbsize", .arity = 1, .flags = redis::kReadonly, .route = redis::Route::kSingle};

// First in, first out, without allocating.
class OpQueue {
 public:
  OpQueue() = default;
  OpQueue(OpQueue&& other) noexcept
      : head_(std::move(other.head_)),
        tail_(std::exchange(other.tail_, nullptr)),
        size_(std::exchange(other.size_, 0)) {}
  OpQueue& operator=(OpQueue&& other) noexcept {
    Clear();
    head_ = std::move(other.head_);
    tail_ = std::exchange(other.tail_, nullptr);
    size_ = std::exchange(other.size_, 0);
    return *this;
  }
  ~OpQueue() { Clear(); }

  bool empty() const { return head_ == nullptr; }
  size_t size() const { return size_; }
  ShardOp& front() { return *head_; }
  const ShardOp& front() const { return *head_; }
  void PushBack(OpPtr op) {
    ShardOp* raw = op.get();
    (tail_ == nullptr ? head_ : tail_->next) = std::move(op);
    tail_ = raw;
    ++size_;
  }
  // Behind those with smaller numbers; the queue is in the order of numbers.
  void InsertByNumber(OpPtr op) {
    if (empty() || tail_->number <= op->number) return PushBack(std::move(op));
    OpPtr* at = &head_;
    while ((*at)->number <= op->number) at = &(*at)->next;
    op->next = std::move(*at);
    *at = std::move(op);
    ++size_;
  }
  OpPtr PopFront() {
    OpPtr op = std::move(head_);
    head_ = std::move(op->next);
    if (head_ == nullptr) tail_ = nullptr;
    --size_;
    return op;
  }
  // All, in the order submitted.
  std::vector<OpPtr> TakeInOrder() {
    std::vector<OpPtr> ops;
    ops.reserve(size_);
    while (!empty()) ops.push_back(PopFront());
    auto older = [](const OpPtr& a, const OpPtr& b) { return a->number < b->number; };
    if (!std::is_sorted(ops.begin(), ops.end(), older)) {
      std::stable_sort(ops.begin(), ops.end(), older);
    }
    return ops;
  }

 private:
  void Clear() {  // not by recursion along `next`
    while (!empty()) PopFront();
  }

  OpPtr head_;
  ShardOp* tail_ = nullptr;
  size_t size_ = 0;
};

}  // namespace kdb::routing
