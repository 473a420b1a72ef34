// The command table: one row per command. Routing, arity errors, COMMAND, executors and
// documentation read it.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "pkg/base/apply_levels.h"
#include "pkg/redis/event_classes.h"

namespace kdb::redis {

// As COMMAND INFO shows them (Redis documentation, "command flags").
enum Flag : uint32_t {
  kWrite = 1u << 0,
  kReadonly = 1u << 1,
  kDenyOom = 1u << 2,
  kAdmin = 1u << 3,
  kFast = 1u << 4,
  kNoAuth = 1u << 5,
  kLoading = 1u << 6,
  kStale = 1u << 7,
  kSkipMonitor = 1u << 8,
  kNoScript = 1u << 9,
  kMovableKeys = 1u << 10,
  kSkipSlowlog = 1u << 11,
  kAllowBusy = 1u << 12,
  kNoAsyncLoading = 1u << 13,
  kNoMulti = 1u << 14,
  kNoMandatoryKeys = 1u << 15,
  kPubSub = 1u << 16,
  kBlocking = 1u << 17,
};

// Facts about a command that only we need.
enum Trait : uint64_t {
  kProxiesOnly = 1u << 0,          // no client or script can name it
  kQuick = 1u << 1,                // its work in the log is bounded by its arguments
  kQuickWithoutOptions = 1u << 2,  // the same if it has the fewest arguments
  kCreatesKey = 1u << 3,           // although it lacks kDenyOom
  kAnyGroup = 1u << 4,             // in a transaction, any shard group can run it
  kNeedsSavepoint = 1u << 5,       // it may reach a limit after it has written
  kNotifiesExpiry = 1u << 6,       // the event "expire" follows its own if the key has an expiry
  kReplacesAsNew = 1u << 7,        // a key that it replaces gets the event "new"
  kAboutScripts = 1u << 8,
  kEvaluates = 1u << 9,  // it runs a script, which may use keys that the arguments do not name
  kByDigest = 1u << 10,  // it names that script by its SHA-1
  kLoadsScript = 1u << 11,
  kFlushesScripts = 1u << 12,
  kControlsTransaction = 1u << 13,
  kUsesCounts = 1u << 14,  // it reads or resets the proxy's counts of commands
  kSelects = 1u << 15,
  kDerivesKeys = 1u << 16,  // it may read keys that the arguments do not name: SORT
  kAboutFunctions = 1u << 17,
  kCallsFunction = 1u << 18,
  kChangesFunctions = 1u << 19,
  kHasSecrets = 1u << 20,     // MONITOR and SLOWLOG do not show its arguments
  kNamesChannels = 1u << 21,  // it publishes or subscribes, so a user needs its channels
  kNamesPatterns = 1u << 22,  // those channels are patterns
  // The reply shows whether the first key changed. Client caches with NOLOOP need that.
  kAlwaysChanges = 1u << 24,      // it changed unless the reply is an error or a null
  kChangesUnlessZero = 1u << 25,  // the same, and a reply of 0 means no change
  // Outside transactions and scripts, these take several log entries for a large key.
  kCopiesInSteps = 1u << 26,   // only the last step changes a key
  kRemovesInSteps = 1u << 27,  // each step changes the key
  kTrimsStream = 1u << 28,     // it is not kQuick with the option DELREF or ACKED
  // It changes a list or a stream at its ends, so scripts pay less for a key that they just used.
  kWorksAtEnds = 1u << 29,
  // It can add an element to a list, a sorted set or a stream, and so wake a blocked client.
  kPushes = 1u << 30,
  kExpiresKey = 1u << 31,  // it only sets or removes the expiry of its key
  // It reads a slot of database 0, whichever database is selected.
  kReadsClusterSlot = 1ull << 32,
  kTracksKeys = 1ull << 33,  // with the option BCAST, it reveals key names of all databases
  // It removes the keys or elements that it names, as a client does to release a lock or to
  // acknowledge a job. Pops, trims and changes of expiry lack this trait.
  kDeletes = 1ull << 34,
};

// ACL categories, in the order in which Redis lists them.
namespace acl {
enum Category : uint32_t {
  kKeyspace = 1u << 0,
  kRead = 1u << 1,
  kWrite = 1u << 2,
  kSet = 1u << 3,
  kSortedSet = 1u << 4,
  kList = 1u << 5,
  kHash = 1u << 6,
  kString = 1u << 7,
  kBitmap = 1u << 8,
  kHyperLogLog = 1u << 9,
  kGeo = 1u << 10,
  kStream = 1u << 11,
  kPubSub = 1u << 12,
  kAdmin = 1u << 13,
  kFast = 1u << 14,
  kSlow = 1u << 15,
  kBlocking = 1u << 16,
  kDangerous = 1u << 17,
  kConnection = 1u << 18,
  kTransaction = 1u << 19,
  kScripting = 1u << 20,
  kJson = 1u << 21,
};
}  // namespace acl

// How a command uses a key (Redis documentation, "key specifications"), in Redis's order.
enum KeyFlag : uint16_t {
  kRO = 1u << 0,
  kRW = 1u << 1,
  kOW = 1u << 2,
  kRM = 1u << 3,
  kAccess = 1u << 4,
  kUpdate = 1u << 5,
  kInsert = 1u << 6,
  kDelete = 1u << 7,
  kNotKey = 1u << 8,
  kVariableFlags = 1u << 9,
};

// Some of a command's keys, which it treats alike.
struct KeySpec {
  uint16_t flags = 0;  // 0: the command has no more keys
  int first = 0;       // if `counted`, the argument that says how many keys follow; 0: not known
  int last = 0;        // negative: from the end
  int step = 1;
  bool counted = false;
  // If set, the keys follow this word, which is at `first` or later. `last` counts from the first.
  std::string_view keyword = {};
  int limit = 0;                // 2: only half of the arguments after the keyword are keys
  std::string_view notes = {};  // instead of the command's key_notes
};

// Appends the positions of the keys that follow a keyword. `args` has the command's arity.
using KeyFinder = void (*)(std::span<const std::string_view> args, std::vector<int>* positions);

// Says whether a call has certain options. `args` has the command's arity.
using FormTest = bool (*)(std::span<const std::string_view> args);

// Options that are newer than the floor, in an older command. A group without them would call them
// syntax errors, so proxies tell the client about the upgrade.
// Calls that pass `test` need the apply level `level`.
struct NewerOptions {
  uint32_t level = 0;  // 0: there are none
  FormTest test = nullptr;
};

// Where a command has a Unix time, which shard groups convert to or from log time.
enum class AbsoluteTime : uint8_t {
  kNone,
  kSet,
  kGetex,
  kMsetex,
  kIncrex,
  kRestore,
  kSeconds,
  kMillis,
  kReply,
  kFieldSeconds,  // this and the following are for the fields of a hash
  kFieldMillis,
  kFieldReply,
  kHsetex,
  kHgetex,
};

// How a command's reply shows that a key was missing, for INFO's keyspace_misses.
enum class Miss : uint8_t { kUnknown, kNull, kNulls, kMinusTwo, kNone };

// The databases that a command uses (databases.h).
enum class Reach : uint8_t {
  kSelected,
  kAll,   // FLUSHALL
  kMove,  // the key also goes to the database in its second argument
  kCopy,  // the second key is in the database of the option DB
  kSwap,  // all keys of the databases in its two arguments
};

// How a command takes elements from the first of its keys that has any.
enum class Pop : uint8_t {
  kNone,
  kListHead,     // it replies with the key and one element
  kListTail,     // the same
  kListMany,     // LEFT or RIGHT follows the keys; it replies with the key and an array
  kListMove,     // the element goes to another list
  kScored,       // it replies with the key, a member and its score
  kScoredMany,   // it replies with the key and an array of pairs
  kStream,       // XREAD: it takes nothing, and reads all its keys at once
  kStreamGroup,  // XREADGROUP: its entries stay pending
};

// How a live migration treats a command in Redis's replication stream (replay.h).
enum class Replay : uint8_t {
  kAsIs,
  kSkip,            // it changes nothing that a migration keeps
  kByKey,           // its keys, each with its value if any, can be sent separately
  kWithProducer,    // XADD: with IDMP or IDMPAUTO it is a duplicate, or has an explicit id
  kRelease,         // XNACK: a target without it gets an XCLAIM
  kIfSupported,     // a target without the command does not get it
  kWholeDatabases,  // refused: it flushes or swaps databases
  kResharding,      // refused: the source is migrating slots
};

// Where a command runs and how the proxy treats its parts.
enum class Route : uint8_t {
  kProxy,      // answered by the proxy from its own state
  kSingle,     // all keys in one op to one group
  kSplitKeys,  // MGET, DEL, ...: the keys may be split over groups, the replies are merged
  kAllGroups,  // keyless on the data: DBSIZE, FLUSHALL, KEYS, RANDOMKEY, ...
  kScan,       // SCAN: the cursor says which slot
  kCatalog,    // shardgroup ...: answered by meta
};

// How replies of a command that went to several groups become one.
enum class Merge : uint8_t {
  kNone,
  kSum,         // integers are added
  kInKeyOrder,  // arrays: element i belongs to key i
  kAllOk,       // +OK when all said so, else the first error
  kConcat,      // arrays are joined
  kAnyNonNull,  // RANDOMKEY: one of the non-null replies
  kEachTrue,    // SCRIPT EXISTS: element i is 1 if it is 1 in every array
};

struct Command;

// Where a subcommand table hangs below a container (CLIENT, CONFIG, COMMAND, shardgroup).
using Subcommands = std::span<const Command>;

struct Command {
  std::string_view name;  // lower case, as in COMMAND INFO; subcommands: "client|list"
  int arity;              // with the name; negative: at least -arity
  uint32_t flags;
  int first_key = 0;  // positions in the arguments; 0: no keys
  int last_key = 0;   // negative: from the end
  int key_step = 0;
  Route route = Route::kProxy;
  Merge merge = Merge::kNone;
  uint32_t categories = 0;           // acl::Category
  std::array<KeySpec, 3> keys = {};  // the three fields above and key_count_at follow from them
  std::string_view group = {};       // documentation: "string", "generic", ...
  std::string_view since = {};       // Redis version
  std::string_view summary = {};     // own words
  std::string_view syntax = {};      // what follows the name, as documentation writes it
  std::string_view complexity = {};  // "O(1)"
  std::string_view tips = {};        // COMMAND INFO's, space-separated
  std::string_view key_notes = {};   // of the key specification, mostly none
  std::string_view deprecated_since = {};
  std::string_view replaced_by = {};
  Subcommands subcommands = {};  // by name
  // The apply level that introduces the command (pkg/kv/FORMAT.md): below it, shard groups do not
  // know it. A subcommand's is at least its container's.
  uint32_t level = 0;
  // The argument that says how many keys follow it, as EVAL has one; 0: none has.
  int key_count_at = 0;
  // It may change data, although COMMAND INFO does not call it a write: EVAL.
  bool may_write = false;
  uint64_t traits = 0;
  // The key event of a string that it stores, and the class of its events.
  std::string_view event = "set";
  EventClass event_class = kGenericEvents;
  AbsoluteTime absolute_time = AbsoluteTime::kNone;
  Miss miss = Miss::kUnknown;
  uint32_t script_steps = 0;  // a script pays these on top of the bytes that it reads
  Reach reach = Reach::kSelected;
  Pop pop = Pop::kNone;
  int timeout_at = 0;  // the argument of a blocking command; negative: from the end
  KeyFinder find_keys = nullptr;
  // Tells a client how to stay within the limits of memory and steps. Empty: use fewer elements.
  std::string_view advice = {};
  // The read that does the same if the call stores nothing: "georadius_ro".
  std::string_view read_form = {};
  NewerOptions newer_form = {};
  // If not 0, the command ends with a list of elements that it looks up one by one. Each element
  // has this many arguments.
  uint8_t element_arguments = 0;
  Replay replay = Replay::kAsIs;
  // Calls that pass this test may store a different result than Redis does.
  FormTest is_inexact = nullptr;
  // A call with at least this many arguments may give a key an expiry that the call does not state
  // as a Unix time: a relative one, or another key's. 0: no call does.
  uint8_t relative_expiry_from = 0;

  bool has_keys() const { return first_key != 0 || key_count_at != 0 || find_keys != nullptr; }
  bool is(Trait trait) const { return (traits & trait) != 0; }
};

// Whether the command goes through the raft log.
inline bool Writes(const Command& command) {
  return (command.flags & kWrite) != 0 || command.may_write;
}

// Whether the call has an option that the apply level lacks. `args` has the command's arity.
inline bool HasNewerForm(const Command& command, std::span<const std::string_view> args,
                         uint32_t level) {
  return command.newer_form.level > level && command.newer_form.test(args);
}

inline bool ReadsStreams(const Command& command) {
  return command.pop == Pop::kStream || command.pop == Pop::kStreamGroup;
}

inline bool RunsInSteps(const Command& command) {
  return command.is(kCopiesInSteps) || command.is(kRemovesInSteps);
}

// Whether a proxy may try the command's keys one after the other, and so in different groups.
inline bool PopsKeysApart(const Command& command) {
  return command.pop != Pop::kNone && command.pop != Pop::kListMove && !ReadsStreams(command);
}

// Every command, by name.
std::span<const Command* const> AllCommands();
// Case-insensitive, no allocation; nullptr when unknown. Containers: the container itself.
const Command* FindCommand(std::string_view name);
// `name` without the container's: "list" of CLIENT.
const Command* FindSubcommand(const Command& container, std::string_view name);
// As rows name themselves: "get", "client", "client|list".
const Command* FindByFullName(std::string_view name);

// OK, or Redis's own words: "ERR unknown command 'x', with args beginning with: ...",
// "ERR unknown subcommand 'x'. Try CLIENT HELP.", "ERR wrong number of arguments for 'get'
// command". On OK, and when only the number of arguments is wrong, *command is the row (the
// subcommand's, if any), else it is left as it was. `args` is not empty. Commands and subcommands
// of an apply level above `level` are unknown.
absl::Status Resolve(std::span<const std::string_view> args, const Command** command,
                     uint32_t level = UINT32_MAX);

// What Resolve says of a command that is not in the table.
absl::Status UnknownCommand(std::span<const std::string_view> args);

// The number of arguments, name included, is one that the command takes.
bool ArityMatches(const Command& command, size_t arguments);

// Whether MSET or MSETNX has a key without a value. Resolve refuses that, so that no proxy splits
// such a command. In a transaction the error must wait until EXEC, as in Redis.
bool LacksAValue(const Command& command, size_t arguments);

// Positions of the keys in `args`, instead of what `positions` held; `command` must be Resolve's.
// Counted keys are left out if their number is no number, or larger than what follows.
void KeyPositions(const Command& command, std::span<const std::string_view> args,
                  std::vector<int>* positions);

}  // namespace kdb::redis
