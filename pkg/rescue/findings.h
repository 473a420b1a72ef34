// Holds a rescue's findings beyond the catalog's report: damaged copies, and transactions that may
// be there only in part. Meta does not store them.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "pkg/shard/slot.h"

namespace kdb::rescue {

struct Damage {
  std::string unusable;            // why nothing can be taken; empty: something can
  std::vector<shard::Slot> slots;  // that cannot be read, ascending
  bool cut_short = false;          // the end of its log could not be applied
  std::vector<std::string> lacks;  // records of the whole group, such as "the functions"

  bool any() const { return !unusable.empty() || !slots.empty() || cut_short || !lacks.empty(); }
};

struct Key {
  uint8_t database = 0;
  std::string name;

  friend auto operator<=>(const Key&, const Key&) = default;
};

// A transaction or script across groups that `done_in` has executed, and `missing_in` has lost.
struct HalfTransaction {
  uint64_t done_in = 0;
  uint64_t missing_in = 0;
  std::set<Key> keys;
  bool all_keys = true;  // false: only those that it changed in `done_in` are known

  friend auto operator<=>(const HalfTransaction&, const HalfTransaction&) = default;
};

// The maps are by a member's description, such as "member 3 of group 2 at HOST:PORT".
struct Findings {
  static constexpr size_t kMaxHalfTransactions = 1000;

  std::map<std::string, Damage> damaged;
  std::map<std::string, std::vector<shard::Slot>> stand_ins;  // they supply damaged slots
  std::set<HalfTransaction> half_transactions;
  bool more_half_transactions = false;
};

// One line, without a line break.
std::string Describe(const std::string& member, const Damage& damage);
// Quoted and escaped, and cut if it is long.
std::string Describe(const Key& key);
// Several lines, each with a line break. Empty if nothing was found.
std::string FormatFindings(const Findings& findings);

}  // namespace kdb::rescue
