// One command or transaction of the workload, and what its reply showed.
#pragma once

#include <bitset>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "pkg/testing/sim/order/keys.h"

namespace kdb::order {

// A family's state is the call that set it, or one of these.
inline constexpr size_t kAbsent = SIZE_MAX;
inline constexpr size_t kPresent = SIZE_MAX - 1;

inline constexpr size_t kNever = SIZE_MAX;

// One use of a log or a family. It has one part of the reply.
struct Access {
  enum Kind : uint8_t {
    kAppend,
    kLength,
    kContent,
    kSet,         // MSET
    kRemove,      // DEL, UNLINK
    kValues,      // MGET
    kCount,       // EXISTS
    kNames,       // KEYS, or a whole scan, in a script or transaction
    kPage,        // one SCAN in a transaction
    kPlainPage,   // a plain SCAN that starts just before the family's first key
    kAllStrings,  // a plain KEYS; it has no object
    kRelease      // a delete of a key that never exists; its object is a place
  };
  bool on_log() const { return kind <= kContent; }
  bool on_family() const { return !on_log() && kind < kAllStrings; }
  bool writes() const {
    return kind == kAppend || kind == kSet || kind == kRemove || kind == kRelease;
  }

  Kind kind;
  size_t object = 0;
  // The log's number of entries or the family's state, before the call's own write.
  std::optional<size_t> seen = {};
  std::vector<size_t> content = {};  // for kContent: the writers
};

enum class Outcome : uint8_t { kUnanswered, kDone, kRefused, kUnknown };

// The WATCH before a transaction.
struct Watch {
  size_t log = 0;
  size_t call = 0;
  bool absent = false;  // the log did not exist yet
};

// Calls are numbered in the order sent, and these numbers also serve as the time.
struct Call {
  std::vector<Words> commands = {};  // several make a transaction
  std::vector<Access> accesses = {};
  bool listed = false;  // the reply is an array with one element for each access
  uint8_t database = 0;
  std::bitset<kPlaces> places = {};  // named or not
  bool is_data = false;              // later pushes must wait for it
  bool pushes = false;
  bool deletes = false;
  bool multi_key = false;   // a plain MSET, DEL, UNLINK, MGET or EXISTS
  bool walks = false;       // a script or transaction with KEYS or SCAN
  bool plain_read = false;  // its outcome is never unknown
  std::optional<Watch> watch = {};

  size_t connection = 0;
  Outcome outcome = Outcome::kUnanswered;
  size_t ended = kNever;    // it took effect before this call was sent
  size_t stored = kNever;   // the first log entry that stored its token, counted over all groups
  size_t aborted = kNever;  // it got a null before this call was sent
  std::string reply = {};   // shortened
};

}  // namespace kdb::order
