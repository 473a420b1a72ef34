// Proves from a script's text which keys it can use. ../README.md lists the forms that it knows.
#pragma once

#include <cstddef>
#include <string_view>

namespace kdb::script {

// Holds for every run of the script, with any arguments. The defaults promise nothing.
struct TextFootprint {
  bool named_keys = false;    // each key that it uses is one of KEYS, in the selected database
  bool own_database = false;  // it cannot reach another database
  bool announces = true;      // it may publish, or call a command with redis::kPushes
  bool deletes = true;        // it may call a command with redis::kDeletes
};

// Bounds the memory of a proof. Longer texts get the defaults.
inline constexpr size_t kMaxProvenBytes = 256 << 10;

// Accepts any bytes, and takes linear time. Thread-safe. A later release may prove more, so the
// result of a log entry must not depend on it.
TextFootprint FootprintOf(std::string_view source);

}  // namespace kdb::script
