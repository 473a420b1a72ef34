// Scans, random members and removal, which hashes, sets and sorted sets share.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "pkg/exec/call.h"
#include "pkg/exec/types/collection.h"

namespace kdb::exec {

// Appends the value or the score of the member at `rank` to the reply.
using WriteValue = absl::FunctionRef<void(uint64_t rank)>;

// HSCAN, SSCAN and ZSCAN. Redis judges the cursor first, then the key, then the options.
absl::StatusOr<uint64_t> ParseCursor(const Call& call);
enum class ScanValues : uint8_t { kNever, kAlways, kUnlessRefused };
absl::Status ReplyScan(Call& call, Dictionary& members, uint64_t cursor, ScanValues values,
                       WriteValue write_value);

// HRANDFIELD, SRANDMEMBER and ZRANDMEMBER.
struct RandomDraw {
  std::optional<int64_t> count;  // negative: members may repeat
  bool with_values = false;
};
// `option` asks for values. Sets have none.
absl::StatusOr<RandomDraw> ParseRandomDraw(const Call& call, std::string_view option = {});
absl::Status ReplyRandom(Call& call, Dictionary& members, const RandomDraw& draw,
                         WriteValue write_value);
// Returns `count` different ranks below `size`, in random order.
std::vector<uint64_t> RandomRanks(Call& call, uint64_t size, uint64_t count);

// HDEL, SREM and ZREM.
absl::Status RemoveMembers(Call& call, Dictionary& members, std::string_view event);

}  // namespace kdb::exec
