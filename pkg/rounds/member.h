// A client's op in the hands of a coordinator, with what earlier rounds have learned about it.
#pragma once

#include <bitset>
#include <chrono>
#include <cstdint>
#include <string>
#include <vector>

#include "pkg/base/clock.h"
#include "pkg/rounds/prefix_guess.h"
#include "pkg/routing/shard_op.h"
#include "pkg/shard/key_set.h"
#include "pkg/wire/loan.h"

namespace kdb::rounds {

using SlotSet = std::bitset<shard::kSlots>;

// What a round locks, and how.
enum class Locking : uint8_t {
  kSlots,        // it asks one group after the other, waits, and runs at the highest
  kKeysInOrder,  // the same for keys
  kKeysAtOnce,   // it asks all groups at once, never waits, and runs at any of them
};

// Returns the keys of database 0 that the op names. The op is not answered.
shard::KeySet KeysOf(const routing::ShardOp& op);

// A wire::Want that owns its key.
struct OwnedWant {
  explicit OwnedWant(const wire::Want& want)
      : slot(want.slot), database(want.database), kind(want.kind), key(want.key) {}
  wire::Want view() const { return {slot, database, kind, key}; }

  shard::Slot slot;
  uint8_t database;
  wire::WantKind kind;
  std::string key;
};

struct Member {
  // After this many refusals, the op waits for its keys. A second try costs less than a round of
  // the few ops that were refused by chance.
  static constexpr uint32_t kAttemptsAtOnce = 2;
  // After this many refusals of its runs, the op no longer waits until its groups agree on which
  // keys have expired. With clocks that differ, it might wait for ever.
  static constexpr uint32_t kRefusalsForExpiry = 6;
  // An op with more keys locks slots, because each read of a lender loads the list of locked keys.
  static constexpr size_t kMaxLockedKeys = 4000;

  // The op is not answered.
  explicit Member(routing::ShardOp& op);
  void NeedSlots() { keys = {}; }
  bool WaitsForExpiry() const { return disagreements < kRefusalsForExpiry; }

  routing::ShardOp* op;
  shard::KeySet keys;             // empty: it needs locks on its slots
  uint32_t refusals = 0;          // of its keys, in rounds that did not wait
  SlotSet slots;                  // those that it names, and those that it has turned out to need
  std::vector<OwnedWant> missed;  // by its runs; the next round asks for them at once
  bool strays = false;            // it uses slots that it does not name
  uint32_t runs = 0;              // in which it has missed something
  int64_t steps = 0;              // of those runs together
  uint32_t restarts = 0;          // of rounds that could not get a slot that it had missed
  uint32_t disagreements = 0;     // refused runs that had asked for expiry in order
  size_t max_company = SIZE_MAX;  // the most ops that its next round may have
  Clock::Duration patience = std::chrono::seconds(1);  // of its next round
  Clock::Duration not_before{};
  PrefixGuess guess;
  SlotSet guessed_slots;  // those of `slots` that a guess has added
};

inline bool IsOlder(const Member& a, const Member& b) { return a.op->number < b.op->number; }

}  // namespace kdb::rounds
