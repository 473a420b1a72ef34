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
#include "pkg/wire/loan.h"

namespace kdb::rounds {

using SlotSet = std::bitset<shard::kSlots>;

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
  routing::ShardOp* op = nullptr;
  SlotSet slots;                  // those that it names, and those that it has turned out to need
  std::vector<OwnedWant> missed;  // by its runs; the next round asks for them at once
  bool strays = false;            // it uses slots that it does not name
  uint32_t runs = 0;              // in which it has missed something
  int64_t steps = 0;              // of those runs together
  uint32_t restarts = 0;          // of rounds that could not get a slot that it had missed
  size_t max_company = SIZE_MAX;  // the most ops that its next round may have
  Clock::Duration patience = std::chrono::seconds(1);  // of its next round
  Clock::Duration not_before{};
  PrefixGuess guess;
  SlotSet guessed_slots;  // those of `slots` that a guess has added
};

}  // namespace kdb::rounds
