// Executes commands on a shard's records. Deterministic: time is log time, randomness comes from
// rev; the same commands on the same records give the same records and replies on every replica.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "pkg/base/siphash.h"
#include "pkg/exec/keyspace/expiry_bounds.h"
#include "pkg/exec/keyspace/expiry_hold.h"
#include "pkg/exec/keyspace/key_event.h"
#include "pkg/exec/keyspace/page_pool.h"
#include "pkg/exec/limits/growth.h"
#include "pkg/exec/log_calendar.h"
#include "pkg/exec/slot_access.h"
#include "pkg/exec/stop.h"
#include "pkg/redis/command.h"
#include "pkg/redis/databases.h"
#include "pkg/resp/reply_writer.h"
#include "pkg/shard/slot.h"
#include "pkg/storage/engine.h"
#include "pkg/storage/overlay.h"

namespace kdb::redis {
class Receivers;
}  // namespace kdb::redis

namespace kdb::exec {

class CommandPrices;  // command_prices.h
class GroupTimes;     // group_times.h
class Lenders;        // lenders.h
class Outbox;         // outbox.h
class ScriptRunner;   // script_runner.h
class UsedKeys;       // used_keys.h
struct Step;          // steps.h

// Exact numbers of keys per slot, kept by the shard (design 2: DBSIZE is cheap and exact). A key
// whose time has come counts until it is deleted.
class KeyCounts {
 public:
  virtual ~KeyCounts() = default;
  virtual uint64_t Keys(shard::Slot slot) const = 0;
  virtual uint64_t Expires(shard::Slot slot) const = 0;  // of them: keys with an expiry
  virtual void AddKeys(shard::Slot slot, int64_t delta) = 0;
  virtual void AddExpires(shard::Slot slot, int64_t delta) = 0;
  // The newest rev of a deletion in the slot, for keys that are watched while they are absent
  // (watch.h). A key that had expired is deleted as of when it was last written.
  virtual uint64_t Deletion(shard::Slot slot) const = 0;
  virtual void NoteDeletion(shard::Slot slot, uint64_t rev) = 0;
};

// For a caller that only reads or prefetches named keys, which needs no counts.
class NoCounts final : public KeyCounts {
 public:
  uint64_t Keys(shard::Slot) const override { return 0; }
  uint64_t Expires(shard::Slot) const override { return 0; }
  void AddKeys(shard::Slot, int64_t) override {}
  void AddExpires(shard::Slot, int64_t) override {}
  uint64_t Deletion(shard::Slot) const override { return 0; }
  void NoteDeletion(shard::Slot, uint64_t) override {}
};

// They decide results, so they are the same on every replica and change with the apply level alone
// (pkg/kv/FORMAT.md): no setting.
struct Limits {
  size_t max_value_bytes = 16 << 20;      // that APPEND and SETRANGE may make
  size_t max_readable_bytes = 512 << 20;  // bits can be read this far, as in Redis
  // A command whose reply would be larger gets an error, and writes nothing.
  size_t max_reply_bytes = 128 << 20;
  // A string above this lies apart from its head (value_chunks.h), in records of `chunk_bytes`: to
  // change these is to change the format.
  size_t max_head_value_bytes = 64 << 10;
  size_t chunk_bytes = 16 << 10;
  // A page of a tree is split when it is larger.
  size_t page_bytes = 1 << 10;
  // A command that runs in steps ends a step after this much work (work.h): 200 pages of a copy.
  int64_t work_per_step = 64'000;
  // A removal of up to this many elements takes one step, unless they are huge. This also scales
  // the largest copy that takes one step.
  uint64_t elements_at_once = 10'000;
  // A copy lapses this long after its last step. That outlasts an election.
  int64_t copy_lease_ms = 3'000;
  // From kWideWriteLevel on, an expiry step deletes keys until their records have this much memory.
  // It lists keys until their names have a quarter of that.
  size_t expiry_step_bytes = 16 << 20;
};
inline constexpr Limits kDefaultLimits;

// Counts what the ops of one batch have used so far (budget.h).
struct Usage {
  int64_t steps = 0;           // by the op that runs
  size_t published_bytes = 0;  // by all ops
  size_t bytes_before_op = 0;  // BatchBytes when the op began
  uint64_t random_draws = 0;
  int64_t work = 0;  // steps that the last command spent on collections (work.h)
  // The scripts and libraries whose preparation the batch has paid (scripting/prepared_scripts.h).
  std::vector<std::string> prepared = {};
  size_t prepared_bytes = 0;
  Growth growth = {};
};

// Set while a group runs ops on slots that other groups have lent (pkg/kv/loans). Then all slots
// count as owned, except for the group's frozen ones.
struct Borrowing {
  uint64_t random_seed = 0;    // the same in every run of an op, unlike rev
  Lenders* lenders = nullptr;  // null if the group or the proxy is below kOrderLevel
  // Set if only keys are borrowed. Their owner creates values in the same slots meanwhile.
  std::optional<absl::FunctionRef<uint64_t(shard::Slot)>> new_generation = {};
  const GroupTimes* times = nullptr;  // null below kOwnTimeLevel: all keys expire by now_ms
  // With `times`: lowered to the earliest expiry time of the keys and fields that were not hidden.
  int64_t earliest_shown_ms = INT64_MAX;
};

// A reader of borrowed records returns this for one that it lacks. The command then replies null,
// and its op goes on, to find what else it lacks. Nothing of it is kept.
inline absl::Status MissedRecord() { return absl::NotFoundError("the record is at its lender"); }

// See Environment::memory_only.
inline absl::Status DrewInMemory() { return absl::OutOfRangeError("a random draw"); }

// For callers outside the log, which see all that this release knows.
inline constexpr uint32_t kNewestLevel = UINT32_MAX;

// These fields apply to one op. kv::OpRunner builds a new scope for each op.
struct OpScope {
  // The name and the rules of the user that scripts run as (wire::Op). Empty: it has all rights.
  std::string_view user = {};
  // The op may be sent again in a later entry, and its proxy then adds the texts of its scripts.
  // A read may be sent again through the log.
  bool may_defer = false;
  bool has_script_texts = false;
  UsedKeys* used_keys = nullptr;  // set if the op's proxy asks which keys its scripts use
  Step* step = nullptr;           // set if its command may leave work for a later entry
  // Set if a script that may write is tried as a read: the steps that it may take. It stops as
  // soon as it needs more, or anything that only the log can do.
  std::optional<int64_t> try_steps = {};
};
inline constexpr OpScope kNoOp;

// These fields apply to one redis.call. ScriptHost builds them anew for each call.
struct ScriptCall {
  CommandPrices* prices;                // set if they count for pages and searches (work.h)
  absl::FunctionRef<bool()> must_stop;  // replaces Environment::is_late, and charges the script
};

// Where a command runs. The fields are grouped by who may change them.
struct Environment {
  // Fixed for a log entry or a read.
  const storage::Reader& reader;             // for writes: the overlay itself
  storage::Overlay* const writer = nullptr;  // nullptr: reads only
  const SipKey hash_seed = {};
  const SlotAccess& slots;
  Borrowing* const borrowing = nullptr;
  KeyCounts& counts;
  const Limits& limits = kDefaultLimits;
  // Memory for one op (budget.h). For a write it comes from the log entry. It has no default.
  const size_t max_op_bytes;
  uint64_t* const rev = nullptr;  // the group's counter: incremented per mutating command
  // When set: raised to the latest expiry time of the keys that were hidden because their time has
  // come. A read that hides a key which was there by applied log time must not be answered yet
  // (design 4), so its caller asks.
  int64_t* const newest_hidden_ms = nullptr;
  // What expires later than this is not hidden yet, even if it has expired by now_ms.
  const int64_t hide_until_ms = INT64_MAX;
  ExpiryBounds* const expiries = nullptr;  // for writes
  Outbox* const outbox = nullptr;          // for messages to subscribers; nullptr: nobody listens
  ScriptRunner* const scripts = nullptr;   // nullptr: scripts do not run here
  // Returns redis::SubscriberCounts for scripts. Unset: the log entry does not have them.
  const std::optional<absl::FunctionRef<std::string()>> subscribers = {};
  redis::Receivers* const receivers = nullptr;  // for PUBLISH; nullptr: their number is not known
  // A background step runs. No limit interrupts it; it stops between items.
  const bool background = false;
  // Others wait for this read: what takes long is OUT_OF_RANGE.
  const bool quick = false;
  // The read is repeated if it needs the disk. Random draws would then favour cached records, so a
  // command that draws is OUT_OF_RANGE.
  const bool memory_only = false;
  // Whether nobody waits for the reply any more; reads that may walk for long ask.
  const std::optional<absl::FunctionRef<bool()>> is_late = {};

  // Copies of the group's state. pkg/kv updates them between ops.
  // This feature version is in force (pkg/kv/FORMAT.md). Commands use no feature of a later one.
  uint32_t level = kNewestLevel;
  int64_t now_ms = 0;  // log time: what expires by it is hidden from readers and deleted by writers
  ExpiryHold hold = {};  // a command that changes the record changes this too
  // For writes: the databases with an event stream. It must be exact, because a needless read would
  // cost a script more on one replica. A command that changes a rule changes this too.
  redis::DatabaseSet streamed = {};

  // Only their builders can change the fields of these two.
  const OpScope* op = &kNoOp;
  const ScriptCall* script_call = nullptr;

  // The caller of Execute sets these for the next command.
  uint8_t database = 0;
  int64_t max_work = INT64_MAX;  // steps that it may spend on collections
  size_t max_reply_bytes = limits.max_reply_bytes;
  // For scripts, and for reads that tell when a key expires. The leader has converted the times in
  // a batch's own commands before the log.
  LogCalendar calendar = {};
  // For writes: the databases with a limit. Commands read no record to learn that there is none.
  redis::DatabaseSet limited = {};

  // Commands add to these.
  Usage usage = {};
  PagePool pages = {};
  KeyEvents events = {};  // of those in `streamed`; empty between commands

  // A script pays for what its commands read, so they may not skip a read.
  bool in_script() const { return script_call != nullptr; }
};

// Returns a generation that no other value of the slot has ever had.
inline uint64_t NewGeneration(const Environment& env, shard::Slot slot) {
  const bool reserved = env.borrowing != nullptr && env.borrowing->new_generation;
  return reserved ? (*env.borrowing->new_generation)(slot) : ++*env.rev;
}

// Runs one resolved command (redis::Resolve) and appends exactly one reply to `reply`. Errors of
// the command are RESP errors in the reply; a non-OK status is the engine's, and nothing may be
// kept then. A command that sets Step::next has no reply yet.
absl::StatusOr<Stop> Execute(const redis::Command& command, std::span<const std::string_view> args,
                             Environment& env, resp::ReplyWriter& reply);

struct DueKey {
  std::string key;
  uint8_t database;
};
// Gets the keys of an expiry step before the step reads them.
using OnDueKeys = absl::FunctionRef<void(std::span<const DueKey>)>;

// Deletes up to `limit` keys whose time has come, by the expiry index of the owned slots, starting
// at *slot and leaving there where to go on. Then deletes up to as many fields of hashes.
// Returns the sum, which is below `limit` only if nothing more is due. A logged background step.
// From kDigestLevel on, it stops after the field that brings the fields' memory to `budget_bytes`.
// Once the keys' events have that much, keys of databases with an event stream wait for a later
// step, and the result is at least `limit`. The same holds for all keys at expiry_step_bytes.
absl::StatusOr<size_t> DeleteExpired(Environment& env, size_t limit, size_t budget_bytes,
                                     shard::Slot* slot, OnDueKeys on_due);

}  // namespace kdb::exec
