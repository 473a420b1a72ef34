// Converts the times in records that pass between two groups whose log times differ, in a loan, a
// move or a restore. FORMAT.md has the rules.
//
// Only heads and the records of open copies change. The times in a tree's pages keep their bytes,
// because the head gets a map for them. So the work does not grow with the size of a value.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "pkg/exec/keyspace/expiry_hold.h"
#include "pkg/exec/keyspace/expiry_pad.h"
#include "pkg/exec/time_map.h"
#include "pkg/wire/import.h"

namespace kdb::kv {

// Groups exchange records while their wall times are this close. A log time may be a second off the
// clocks either way, and a calendar a quarter of a second.
inline constexpr int64_t kMaxWallSkewMs = 2500;

// A value.
struct TimeCrossing {
  exec::TimeMap map = {};
  int64_t edge_ms = 0;       // the first group's keys have expired up to this time
  exec::ExpiryPad pad = {};  // for the heads among changes; it has the second group's times

  bool identity() const { return map.identity() && pad.ms == 0; }
  TimeCrossing Back() const { return {map.Inverse(), map.ApplyToEdge(edge_ms)}; }

  exec::ExpiryHold Convert(exec::ExpiryHold hold) const;
  // Returns the value of a slot's record as the second group stores it. Damaged bytes stay as they
  // are.
  std::string Convert(std::string_view key, std::string_view value) const;

  // Emits the changes that the second group makes for a change of the first. `replaced` is its own
  // record under that key; only that of a head is needed.
  //
  // Two times can become one, so the keys of the expiry indexes cannot be converted. Their changes
  // are dropped, and those of the heads bring new ones.
  using Emit = absl::FunctionRef<void(const wire::Change&)>;
  void Convert(const wire::Change& change, std::optional<std::string_view> replaced,
               Emit emit) const;
};

// Returns the start of a hold that keeps keys at `now_ms`, or 0. Two groups with holds join their
// log times there, so that both keep the same keys.
int64_t HeldSince(const exec::ExpiryHold& hold, int64_t now_ms);

// Whether only groups from kClockLevel on can read this change's value.
bool NeedsClockLevel(const wire::Change& change);

}  // namespace kdb::kv
