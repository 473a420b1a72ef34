// The replies with which a round fails an op. After each of them nothing was executed.
#pragma once

#include <string_view>

namespace kdb::rounds {

inline constexpr std::string_view kTooLargeReply =
    "-ERR nothing was executed: a cross-shard transaction may read or change at most 32 MiB in the "
    "other groups; split the work, or give the keys the same {hash tag}\r\n";
inline constexpr std::string_view kTooManyRunsReply =
    "-ERR nothing was executed: the command still accessed new keys in other shard groups after "
    "100 tries; declare them as keys, call EXISTS on all of them before using their values, or "
    "give them a prefix of their own or the same {hash tag}\r\n";
inline constexpr std::string_view kTooManyNamesReply =
    "-ERR nothing was executed: KEYS, SCAN and RANDOMKEY in a script or transaction may list at "
    "most 200,000 keys or 32 MiB of other shard groups; begin the pattern with a longer prefix, "
    "or call it outside the script or transaction\r\n";
inline constexpr std::string_view kTooManyStepsReply =
    "-ERR nothing was executed: the command was retried to fetch keys from other shard groups, and "
    "exceeded its instruction budget (200 million steps); declare its keys, give them the same "
    "{hash tag}, or split its work over several calls\r\n";
inline constexpr std::string_view kSkewReply =
    "-ERR nothing was executed: the clocks of two shard groups are too far apart; synchronize "
    "the clocks of all kv servers\r\n";
inline constexpr std::string_view kDamagedReply =
    "-ERR nothing was executed: records that one shard group sent to another were damaged\r\n";

}  // namespace kdb::rounds
