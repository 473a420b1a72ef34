// The messages of ops across shard groups: one group runs the op, and borrows the others' keys or
// slots.
// FORMAT.md has the bytes, and pkg/rounds/README.md the protocol.
#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "pkg/wire/batch.h"

namespace kdb::wire {

// Each travels as an op without slots. Its result's reply is the encoded answer, not RESP.
inline constexpr std::string_view kLoanCommand = "kdb.loan";    // LoanOp; LoanAnswer
inline constexpr std::string_view kFetchCommand = "kdb.fetch";  // a read: LoanOp; LoanAnswer
inline constexpr std::string_view kRunCommand = "kdb.run";      // Run, then a Batch; RunAnswer

// Limits the commands and parcels of a run, and also its changes. Op-memory may be lower.
inline constexpr size_t kMaxRunBytes = 32 << 20;

// The first apply level that knows Run::expires_in_order.
inline constexpr uint32_t kExpiryOrderLevel = 15;

// Names one attempt of a round.
struct LoanId {
  uint64_t home = 0;        // the group that runs it
  int64_t deadline_ms = 0;  // in the home's log time; it never runs later
  uint64_t high = 0;        // these two are random
  uint64_t low = 0;

  friend auto operator<=>(const LoanId&, const LoanId&) = default;
};

// Waits for locked keys or slots. The earliest deadline goes first.
struct Claimant {
  uint64_t id = 0;          // a session, or a random number; 0: it claims nothing
  int64_t deadline_ms = 0;  // of its oldest client, in the log time of the group that gets it
};

enum class WantKind : uint8_t {
  kKey = 0,     // a user's key, with the parts of its value that most commands read
  kRecord = 1,  // an engine's key, which comes from a Miss
  // The following need kOrderLevel at the lender and at the home.
  kName = 2,   // a user's key, with only enough to list, delete or replace it
  kNames = 3,  // the same for all keys of the slot and database that begin with Want::key
  kKeys = 4,   // as kKey, for all those keys
  // As kNames, for the keys that match the pattern Want::key. It needs kPatternLevel.
  kMatches = 5,
};

// Only a fetch serves such a want, so no log entry walks over a lender's keys.
inline bool IsPrefix(WantKind kind) { return kind >= WantKind::kNames; }

// A prefix is cut to this length, because each slot has a want of its own. A longer pattern is
// replaced by its prefix.
inline constexpr size_t kMaxPrefixBytes = 256;

// Something that the home needs from a lender.
struct Want {
  uint16_t slot = 0;
  uint8_t database = 0;
  WantKind kind = WantKind::kKey;
  std::string_view key = {};
};

struct SlotTotals {
  uint16_t slot = 0;
  uint64_t keys = 0;
  uint64_t expires = 0;
  uint64_t deletion = 0;  // the newest rev of a deletion

  friend bool operator==(const SlotTotals&, const SlotTotals&) = default;
};

// The part of a parcel that needs kOrderLevel.
struct Listing {
  std::string_view stubs = {};      // as Parcel::records: heads without their values
  std::vector<Want> prefixes = {};  // this parcel and the earlier ones have all of their keys
};

// Makes a lend, a claim or a run lock keys instead of slots. It needs kKeyLockLevel.
struct KeyRequest {
  std::vector<uint64_t> ids = {};  // shard::KeyId, ascending
  // True: the group takes all keys or none, and claims them if it takes none. False: it takes those
  // that are free.
  bool waits = false;
};

// Records on their way from a lender to the home. Proxies pass it on as bytes.
struct Parcel {
  LoanId id;
  uint64_t lender = 0;
  uint32_t level = 0;  // of the records; these four and `slots` are empty in the answer to a fetch
  uint64_t rev = 0;
  int64_t log_time_ms = 0;
  bool no_room = false;  // its disks are nearly full
  std::vector<SlotTotals> slots = {};
  std::string_view records = {};  // as ChangesBuilder encodes them; a deletion means "absent"
  // Of the lender's calendar; 0: its log time is right. With it, the home may convert times.
  std::optional<int64_t> right_from_ms = std::nullopt;
  std::optional<Listing> listing = std::nullopt;
  // For a loan of keys: the lender has reserved this many generations. The last one is `rev`.
  std::optional<uint64_t> generations = std::nullopt;
  // The last TIME of the lender's scripts, or 0. It needs kRisingTimeLevel at both groups.
  std::optional<int64_t> script_time_us = std::nullopt;
};

// Holds a committed run's changes to one lender's slots. Proxies pass it on as bytes.
//
// The slots of a loan of keys change meanwhile. So its totals count differences, modulo 2^64, and
// its garbage records are numbered as if the slot had none.
struct Outcome {
  LoanId id;
  uint64_t rev = 0;  // the lender's rev and log time become at least these
  int64_t log_time_ms = 0;
  std::vector<SlotTotals> slots = {};  // those whose totals have changed
  std::string_view changes = {};       // as ChangesBuilder encodes them, without ranges
  // The last TIME of the home's scripts. Only a lender whose parcel has such a time gets it.
  std::optional<int64_t> script_time_us = std::nullopt;
};

enum class LoanKind : uint8_t {
  kLend = 1,     // id, claimant, slots or keys, wants: begins a loan, or extends one of slots
  kFetch = 2,    // id, wants: more records of a loan; only with kFetchCommand
  kReturn = 3,   // id, outcome: ends the loan; without an outcome it changes nothing
  kAsk = 4,      // id, lender: at the home, for that lender's outcome
  kForget = 5,   // settled: at the home; every lender has answered its return
  kClaim = 6,    // claimant, slots or keys: for a read, which is not in the log itself
  kRelease = 7,  // claimant, slots or keys: ends those claims
};

struct LoanOp {
  LoanKind kind = LoanKind::kForget;
  LoanId id = {};
  Claimant claimant = {};
  bool no_room = false;  // the lender's leader sets it before the log
  uint64_t lender = 0;
  std::vector<uint16_t> slots = {};
  std::vector<Want> wants = {};
  std::string_view outcome = {};  // an encoded Outcome
  std::vector<LoanId> settled = {};
  // For kLend from kClockLevel on. If the home has that level too, the parcel gets a calendar.
  std::optional<uint32_t> home_level = std::nullopt;
  // For kFetch: the first want is a prefix, and goes on at this Progress::next.
  std::optional<std::string_view> from = std::nullopt;
  std::optional<KeyRequest> keys = std::nullopt;
};

// Any code but kDone and kNeeds means that nothing has changed, except for claims.
enum class LoanCode : uint8_t {
  kDone = 0,
  kBusy = 1,       // a key or a slot is frozen, locked or claimed; for kAsk: no verdict yet
  kMoved = 2,      // `moved` lists slots that are not here; a home may also have no slot at all
  kGone = 3,       // the run is late, the loan has ended, or for kAsk: the attempt is aborted
  kMalformed = 4,  // also a parcel or an outcome with a wrong checksum or a damaged record
  kNeeds = 5,      // the run lacks records. The home holds its keys or slots for the next run
  kTooLarge = 6,   // the run's input or its changes pass the limit
  kLevel = 7,      // the groups differ in their apply levels, or in what has expired
  kSkew = 8,       // a lender's time is too far from the home's
};

struct MovedSlot {
  uint16_t slot = 0;
  uint64_t gid = 0;  // 0: the group does not know where it is
  uint64_t epoch = 0;
};

// How far a fetch has come with its prefixes.
struct Progress {
  uint64_t keys = 0;           // that it has found, and a part of those that it has passed
  std::string_view next = {};  // where the first unserved want goes on; empty: at its start
};

struct LoanAnswer {
  LoanCode code = LoanCode::kDone;
  std::vector<MovedSlot> moved = {};
  uint64_t served = 0;              // the parcel answers this many wants from the front
  std::string_view body = {};       // an encoded Parcel; for kAsk an encoded Outcome
  std::vector<uint16_t> busy = {};  // kBusy: the slots that are frozen or lent
  std::optional<Progress> progress = std::nullopt;
  // kBusy: the keys that are frozen or locked. kDone: those that the loan lacks.
  std::vector<uint64_t> refused = {};
};

struct Run {
  LoanId id = {};
  Claimant claimant = {};
  int64_t patience_ms = 0;           // the attempt began at most this long before its deadline
  bool no_room = false;              // the home's leader sets it before the log
  std::vector<uint16_t> slots = {};  // the home's
  std::vector<std::string_view> parcels = {};
  std::vector<uint16_t> barred = {};  // the ops find these slots lent
  // For each op, the steps of its earlier runs, which count towards its limit. It needs
  // kGuardLevel. Empty: each op has all of its steps.
  std::vector<int64_t> steps = {};
  // It needs kOrderLevel. If the proxy knows that level too, misses may be of any kind.
  std::optional<uint32_t> proxy_level = std::nullopt;
  std::optional<KeyRequest> keys = std::nullopt;  // the home's
  // With `keys`: a number for each op's client. After an op that is not executed, only the later
  // ops of that client get kFrozen.
  std::vector<uint32_t> clients = {};
  // The run is refused with kLevel if an op would see a key that another of its groups would hide.
  // It needs kExpiryOrderLevel.
  bool expires_in_order = false;
};

struct Miss {
  uint64_t op = 0;  // its place in the run's batch
  Want want = {};
};

struct LenderOutcome {
  uint64_t lender = 0;
  std::string_view outcome = {};
};

// In RunAnswer::steps: the op has passed its limit, and nothing of it is kept.
inline constexpr int64_t kOutOfSteps = INT64_MAX;

struct RunAnswer {
  LoanCode code = LoanCode::kDone;
  std::vector<MovedSlot> moved = {};
  std::vector<Miss> misses = {};             // kNeeds
  std::string_view results = {};             // kDone: a BatchReply with one result for each op
  std::vector<LenderOutcome> outcomes = {};  // kDone: one for each lender
  std::vector<uint16_t> busy = {};           // as in LoanAnswer
  std::vector<int64_t> steps = {};           // kDone, kNeeds: Run::steps plus those of this run
  std::vector<uint64_t> refused = {};        // kBusy: as in LoanAnswer
  // kNeeds: the places of the ops that have missed something that no loan of keys can bring.
  std::vector<uint64_t> need_slots = {};
};

// For the six messages above: Parcel, Outcome, LoanOp, LoanAnswer, Run and RunAnswer. The bytes
// never begin with '-', so a reply that does is the router's error.
template <typename Message>
std::string EncodeLoanMessage(const Message& message);
// Views point into `bytes`. INVALID_ARGUMENT: no encoder wrote this, or the checksum is wrong.
template <typename Message>
absl::StatusOr<Message> DecodeLoanMessage(std::string_view bytes);

// Whether the op has the shape of one of the three commands.
inline bool IsLoanOp(const Op& op, std::string_view command) {
  return op.slots.empty() && op.kind == OpKind::kSingle && op.commands.size() == 1 &&
         op.commands[0][0] == command && op.commands[0].size() == (command == kRunCommand ? 3 : 2);
}

}  // namespace kdb::wire
