// The keys that an op's scripts have used. A shard group reports them for clients with a cache,
// because a script may use keys that it does not declare.
#pragma once

#include <string>
#include <string_view>

#include "pkg/base/coding.h"

namespace kdb::redis {

// Both lists are key lists (changed_keys.h), but an empty one names no key.
struct ScriptKeys {
  std::string_view read = {};     // by commands that only read
  std::string_view written = {};  // by the other commands, which may have changed nothing
  bool incomplete = false;        // there were too many, or a flush: the lists do not count
};

inline std::string EncodeScriptKeys(const ScriptKeys& keys) {
  std::string out(1, keys.incomplete ? '\1' : '\0');
  AppendLengthPrefixed(out, keys.read);
  AppendLengthPrefixed(out, keys.written);
  return out;
}

// The lists point into `bytes`. Damaged bytes give an incomplete report.
inline ScriptKeys DecodeScriptKeys(std::string_view bytes) {
  ByteReader in(bytes);
  const bool incomplete = in.Little<uint8_t>() != 0;
  const ScriptKeys keys{in.LengthPrefixed(), in.LengthPrefixed()};
  return incomplete || !in.done() ? ScriptKeys{.incomplete = true} : keys;
}

}  // namespace kdb::redis
