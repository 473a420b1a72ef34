// The arguments of XREAD and XREADGROUP. Proxies need them to route and to wait, and shard groups
// to read.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "pkg/redis/parse.h"
#include "pkg/redis/table/row.h"

namespace kdb::redis {

struct StreamRead {
  bool has_newer_option() const { return max_count || max_bytes || min_idle_ms; }

  ArgSpan keys;
  ArgSpan ids;                      // one for each key
  uint64_t count = UINT64_MAX;      // of entries per key
  std::optional<int64_t> block_ms;  // 0: without a timeout
  std::optional<std::string_view> group;
  std::string_view consumer;
  bool acknowledges = true;  // false with NOACK
  // These need kQueueLevel. The first two bound the reply over all keys.
  std::optional<uint64_t> max_count;
  std::optional<uint64_t> max_bytes;   // MAXSIZE; the entry that passes it is the last
  std::optional<int64_t> min_idle_ms;  // CLAIM
};

// `args` is the whole command. Errors have the text of Redis's reply.
absl::StatusOr<StreamRead> ParseStreamRead(ArgSpan args, bool with_group,
                                           uint32_t level = UINT32_MAX);

// A flush is signalled like a change of the stream with this name. Blocked consumers then learn
// that their group is gone.
inline constexpr std::string_view kFlushedKey = "kdb:flushed";

// The KeyFinder of both commands. A group or a consumer may be called STREAMS.
void FindStreamKeys(ArgSpan args, std::vector<int>* positions);

// KeyPositions as an entry of this apply level sees them. Below kQueueLevel, a read with a newer
// option is a syntax error without keys.
void KeyPositionsAtLevel(const Command& command, ArgSpan args, uint32_t level,
                         std::vector<int>* positions);

// A blocked client's first XREAD. In place of null it replies with a simple string: the id after
// which each stream was empty, with spaces between them. So "$" keeps its meaning in later tries.
inline constexpr Command kKdbXread =
    kInternal.Read("kdb.xread", -4, KeysAfter("STREAMS", 1, kRO | kAccess, -1, 2))
        .Level(kStreamLevel)
        .FindsKeys(FindStreamKeys)
        .Doc("", "the arguments of XREAD", "XREAD that tells where its streams end");

}  // namespace kdb::redis
