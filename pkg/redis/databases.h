// Which databases and keys a command uses. Proxies route by this, and shard groups check it.
#pragma once

#include <bitset>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "pkg/redis/command.h"
#include "pkg/redis/parse.h"

namespace kdb::redis {

inline constexpr uint8_t kDatabases = 16;
using DatabaseSet = std::bitset<kDatabases>;

// The operand of SELECT, MOVE or COPY's DB, if there are `databases`.
absl::StatusOr<uint8_t> ParseDatabase(std::string_view text, uint8_t databases = kDatabases);

struct CopyOptions {
  uint8_t database = 0;
  bool replaces = false;
};
// `args` is the whole command.
absl::StatusOr<CopyOptions> ParseCopy(ArgSpan args, uint8_t selected,
                                      uint8_t databases = kDatabases);

// Calls `visit` for each key at `positions` (KeyPositions), and for the key that MOVE creates.
void ForEachKey(const Command& command, ArgSpan args, const std::vector<int>& positions,
                uint8_t selected,
                absl::FunctionRef<void(std::string_view key, uint8_t database)> visit);

// The databases of which the command may use any key. Commands about scripts count as database 0,
// because that is spread over all slots.
DatabaseSet WholeDatabases(const Command& command, ArgSpan args, uint8_t selected);

enum class Awaited : uint8_t { kSortedSet, kList, kStream };

// A leader publishes this name when the key becomes a list or a sorted set, or when a stream
// changes. Proxies then wake their blocked clients. It is a hash: a collision wakes one in vain.
std::string SignalName(uint8_t database, std::string_view key, Awaited type);

}  // namespace kdb::redis
