// One op on its way to one shard group.
#pragma once

#include <algorithm>
#include <bitset>
#include <chrono>
#include <cstdint>
#include <memory>
#include <span>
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
#include "pkg/routing/client_state.h"
#include "pkg/routing/ops/owned.h"
#include "pkg/routing/reply.h"
#include "pkg/routing/reply_room.h"
#include "pkg/routing/script_texts.h"
#include "pkg/shard/slot.h"
#include "pkg/wire/batch.h"

namespace kdb::routing {

class BlockedSlots;
class DeadlineList;
class GroupSession;
class HeldReads;
class LiveOps;
class OpPlaces;
class OpQueue;
class Refusals;
class Router;
class SplitCall;
class ValidatedReads;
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
  // It is empty before.
  void Assign(std::span<const std::string_view> args) {
    size_t bytes = 0;
    for (const std::string_view arg : args) bytes += arg.size();
    Reserve(args.size(), bytes);
    for (const std::string_view arg : args) Add(arg);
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

// Says why an op waits. A -TIMEOUT names the reason.
enum class Awaited : uint8_t {
  kCatalog,      // none known yet
  kUsers,        // no catalog has told the proxy who they are
  kAnyOwner,     // of no slot: the command is for all groups, and none owns any
  kOwner,        // of its slot
  kFormerOwner,  // the slot moved; its former group has yet to answer older commands
  kTransfer,     // the owner refuses the slot: frozen, or not its own yet
  kAdmission,    // room in its database, or the copy of its slot
  kLeader,       // of its group
  kCopy,         // a RENAME, COPY or MOVE of a key that it writes
  kLoan,         // the return of its slot
  kEntry,        // room in a log entry
  kRoom,         // for its reply in the proxy
  kMemory,       // for itself in the proxy
  kRoundLeader,  // of a group of its round
  kRoundSlots,   // that its round has found lent or frozen
  kRounds,       // of other ops
  kRuns,         // of its own round
  kTurn,         // answers to older commands of its connection
  kAnswer,       // sent, or about to be
};

// Says what stopped an op's last attempt, if that affects how the op is routed next.
enum class Setback : uint8_t {
  kNone,
  kKeyIsCopied,     // the op pauses, and then goes into the log alone
  kSlotIsLocked,    // a read that is refused repeatedly claims the slot
  kNoRoomForReply,  // the read has already queued for room, and does not queue again
  kMissedData,      // a run lacked data from other groups, which the script's hints record
  kThrottled,       // its database or its migrating slot takes writes too fast
};

// Whether a question for all groups fails while one of them is abandoned, or leaves that one out.
enum class Coverage : uint8_t { kAllGroups, kLiveGroups };

// How an op deals with several groups.
enum class Crossing : uint8_t {
  kAsNeeded,
  kStrays,  // in a round at the highest group: it needs slots that it does not name
  kBurst,   // in a round, only because that is faster (scripts/bursts.h)
  kDirect,  // in no round that it can do without: its keys are cut by group
  kInner,   // the same, and it serves a validated read instead of the client
};

// Limits where an op's commands may run.
enum class Reach : uint8_t {
  kAny,
  kProven,    // its scripts' texts prove that they use only its slots; the group checks that
  kOneGroup,  // no round can run it
};

// The router sends this with one slot to learn the slot's state, or to resume it. The reply does
// not matter: it is a cheap command without keys.
inline constexpr redis::Command kSlotProbe{
    .name = "dbsize", .arity = 1, .flags = redis::kReadonly, .route = redis::Route::kSingle};

// Its slots are empty if it has a `target`, or has no keys while no slot has an owner.
// The order of the fields leaves no padding, because cost() counts the size.
struct ShardOp : Ticket {
  ShardOp() = default;
  ShardOp(const ShardOp&) = delete;
  ShardOp& operator=(const ShardOp&) = delete;
  // A client may outlive its router.
  ~ShardOp() {
    if (order != nullptr && place != Place::kNew) order->End(*this);
  }

  // --- The request. The op's maker fills these in.
  // Where the answer goes: a client's command as a whole, or part `part` of a split one.
  ReplyDone done;
  std::shared_ptr<SplitCall> call;  // shared by the parts, the last of which ends it
  ClientRef client;                 // may be null
  ClientOrder* order = nullptr;     // the client's; null: nothing orders the op
  const redis::Command* command = nullptr;
  OwnedArgs args;
  std::unique_ptr<Transaction> transaction;  // instead of `args`
  // For its EVALSHAs, by their places in the transaction. They are sent if the group lacks one.
  std::vector<std::pair<size_t, ScriptTexts::Text>> script_texts;
  ScriptUser user;
  // For a validated read: the group reads its keys only if they have these versions.
  std::vector<uint64_t> versions;
  std::weak_ptr<void> served;  // Crossing::kInner: its validated read
  uint64_t writer = 0;         // from ClientMode
  uint32_t part = 0;
  uint8_t resp_version = 2;
  uint8_t database = 0;  // a transaction's commands and watches have their own
  Reach reach = Reach::kAny;

  // --- Rests after a refusal.
  Owned<uint8_t, Refusals> refusals;  // how often it had to rest; saturates
  // This group refused it, and gets it again only after a pause. 0: it does not rest.
  Owned<uint64_t, Refusals> refused_by;
  Owned<Clock::Duration, Refusals> probes_until;  // of its slots; zero: none were sent

  // --- The route.
  Owned<uint64_t, Router> target;     // it is for this group, whichever slots that has
  Owned<uint64_t, Router> script_id;  // from ScriptIdOf
  // Where the next step begins, once the group has answered `unfinished`.
  Owned<std::string, Router> cursor;
  Owned<Coverage, Router> coverage;
  // Its command has more keys than the group can write at once, so it is cut into steps. Each step
  // waits for the one before it, so that other clients' commands come in between.
  Owned<bool, Router> step;
  // A read that was sent in vain. It does not ride the log, and is not tried again.
  Owned<bool, Router> retried_read;

  // --- The present attempt. The router, the session or the round that has the op writes these.
  Crossing crossing = Crossing::kAsNeeded;
  Setback setback = Setback::kNone;
  // Only for the text of a -TIMEOUT, if neither the op's place nor `setback` shows the reason.
  Awaited timeout_reason = Awaited::kAnswer;
  // A read-only script has called TIME, which its group must store. The op now counts as a write.
  bool needs_log = false;
  bool in_doubt = false;                 // a round may have executed it
  Slots follows;                         // from ClientOrder::Chain, when it joined its batch
  ReplyRoom::Claim claim;                // for a large reply; that of a part is in `call`
  Owned<Clock::Duration, ShardOp> sent;  // for the first time; see NoteSent

  // --- The deadline and the answer.
  Owned<Clock::Duration, LiveOps> submitted;
  Owned<Clock::Duration, LiveOps> deadline;
  Owned<size_t, LiveOps> accounted;  // cost() when it came
  // Its client has the answer, or is gone. A batch or a round that has the op keeps it to its end.
  Owned<bool, LiveOps> answered;
  // It came behind many unanswered ops of its client (LiveOps::ExtendDeadline).
  Owned<bool, LiveOps> in_long_pipeline;

  // --- Notes and links of the classes that keep ops.
  Owned<bool, BlockedSlots> resumes;  // it was last encoded with the resume bit
  Owned<uint8_t, ValidatedReads> failed_validations;
  Owned<uint32_t, OpPlaces> kept_at;
  Owned<size_t, GroupSession> room;      // its share of its queue; a full batch has max_batch_bytes
  Owned<WriteBatch*, WriteBatch> batch;  // while it is in one that was sent
  Owned<size_t, HeldReads> claimed_bytes;  // this op's share of the claim
  Owned<ShardOp*, DeadlineList> older;
  Owned<ShardOp*, DeadlineList> newer;
  Owned<std::unique_ptr<ShardOp>, OpQueue> next;

  void NoteSent(Clock::Duration now) {
    if (!was_sent()) sent = now;
  }
  bool was_sent() const { return sent() != Clock::Duration::zero(); }
  // An op that changes no key may safely run again.
  bool changes_keys() const { return redis::Writes(*command); }
  bool writes() const { return changes_keys() || needs_log; }
  bool tries() const { return place == Place::kReading && writes(); }
  bool rides() const { return place == Place::kRiding; }
  bool is_probe() const { return command == &kSlotProbe; }
  bool splits() const { return command->route == redis::Route::kSplitKeys; }
  bool overtakes() const { return order != nullptr && order->Overtakes(*this); }
  bool answers_client() const { return client && crossing != Crossing::kInner; }
  // Earlier steps have changed its key, so no error may say that nothing was executed.
  bool partly_executed() const { return !cursor().empty() && command->is(redis::kRemovesInSteps); }
  // It may walk over all keys, or is a script that did not fit its batch: nobody else should wait
  // behind it.
  bool walks() const {
    if (retried_read() && has_command(redis::IsEval)) return true;
    if (for_all_groups()) return !command->is(redis::kAboutScripts);
    if (slots.empty()) return command->is(redis::kProxiesOnly);  // a round's fetch is short
    return slots.size() == shard::kSlots || command->route == redis::Route::kScan;
  }
  bool has_command(bool (*is)(const redis::Command&)) const {
    if (transaction == nullptr) return is(*command);
    return std::any_of(transaction->commands.begin(), transaction->commands.end(),
                       [is](const QueuedCommand& queued) { return is(*queued.command); });
  }
  // It runs a script that may write, or a SORT, and so may use slots that it does not name.
  bool has_script() const { return has_command(redis::WritesWithUnnamedKeys); }
  template <typename Visit>
  void ForEachCommand(Visit visit) const {
    if (transaction == nullptr) return visit(*command, args, database);
    for (const QueuedCommand& queued : transaction->commands) {
      visit(*queued.command, queued.args, queued.database);
    }
  }
  bool for_all_groups() const { return command->route == redis::Route::kAllGroups; }
  void AddSlot(shard::Slot slot) {
    if (slots.empty() || slots.back() < slot) return slots.push_back(slot);
    auto it = std::lower_bound(slots.begin(), slots.end(), slot);
    if (*it != slot) slots.insert(it, slot);
  }
  // Many keys are sorted by a bit set first: the thread's other clients wait meanwhile.
  template <typename KeyOf>
  void AddSlotsOfKeys(size_t count, KeyOf key_of) {
    constexpr size_t kFew = 100;
    if (count <= kFew) {
      for (size_t i = 0; i < count; ++i) AddSlot(shard::SlotOf(key_of(i)));
      return;
    }
    std::bitset<shard::kSlots> found;
    for (size_t i = 0; i < count; ++i) found.set(shard::SlotOf(key_of(i)));
    for (shard::Slot slot = 0; slot < shard::kSlots; ++slot) {
      if (found[slot]) AddSlot(slot);
    }
  }
  // It need not be sent: it was answered or withdrawn, or its client is gone and it is a read. A
  // write whose client is gone is executed, as Redis does, unless the client had a deadline for its
  // answer.
  bool unwanted() const {
    if (answered() || !client) return answered();
    if (crossing == Crossing::kInner) return served.expired();
    if (client->withdrawn) return true;
    return client->gone && (!writes() || client->deadline != ClientHandle::kNoDeadline);
  }
  size_t bytes() const {
    const size_t rules = user == nullptr ? 0 : user->size();
    if (transaction != nullptr) return rules + transaction->bytes;
    const size_t named = for_all_groups() ? slots.size() * sizeof(shard::Slot) : 0;
    return rules + args.bytes() + named + cursor().size();
  }
  size_t cost() const {
    constexpr size_t kIndexedSlotBytes = 64;  // in a TicketSet
    return sizeof(ShardOp) + bytes() + slots.size() * kIndexedSlotBytes;
  }
};

using OpPtr = std::unique_ptr<ShardOp>;

// All tickets of a router are ops.
inline ShardOp& OpOf(Ticket& ticket) { return static_cast<ShardOp&>(ticket); }

}  // namespace kdb::routing
