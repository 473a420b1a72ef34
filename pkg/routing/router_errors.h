// Every error that the router words itself. Clients read these, so they are interface: the first
// word is the code (docs/commands.md says what each means), and the rest says what was missing.
// Texts have neither '-' nor line end; constants are whole replies.
//
// -TIMEOUT and -CLUSTERDOWN promise that nothing was executed and nothing will be; -UNKNOWN
// promises nothing.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <string_view>

#include "pkg/routing/shard_op.h"

namespace kdb::routing {

// "slot 5". For a command without keys "shard group 2", or "a slot" while it is at no group.
std::string Whereabouts(const ShardOp& op, uint64_t gid);

std::string TimeoutText(Awaited awaited, std::string_view where, Clock::Duration deadline);
// The op has waited in vain for a group below the floor. It names the upgrade step.
std::string BelowFloorText(uint64_t gid, uint32_t level);
// Ends the text of an op that has waited in vain for a group with a quarantined member.
std::string DamageNote(uint64_t gid);
// The group was there, but the command came to it after its deadline.
std::string LateText(std::string_view where, uint64_t gid, Clock::Duration deadline);
// Sent, and no answer came.
std::string UnansweredText(std::string_view where, Clock::Duration deadline);
// The group does not know any more: the session is gone, or the stored reply.
std::string ForgottenText(uint64_t gid);
// A round has lost track of its run or of a return.
std::string UnsettledText(uint64_t home);
// Of several parts at several groups some were executed; `failure` is another's text.
std::string PartlyText(std::string_view failure);
// The connection to a member of the group broke twice while it had the read.
std::string SuspectReadReply(uint64_t gid);
std::string NotForShardsReply(std::string_view command);
// For a command that was meant for this group alone.
std::string RetiredReply(uint64_t gid);
// The command needs an abandoned group, which has not got it.
std::string RescueReply(uint64_t gid);
// The group was abandoned while it had the command, or a part of its round.
std::string AbandonedText(uint64_t gid, bool in_round);
// The group's `level` lacks the command, or one of its options.
std::string UpgradeReply(const redis::Command& command, uint32_t level, uint64_t gid);
std::string LongKeyReply(size_t bytes, size_t limit);
std::string LongTransactionReply(size_t bytes, size_t limit);

inline constexpr char kCrossSlotReply[] =
    "-CROSSSLOT Keys are in different shard groups; give them the same {hash tag}, or use one of "
    "the databases 1 to 15\r\n";
inline constexpr char kWholeDatabaseReply[] =
    "-CROSSSLOT A command for a whole database, or for all scripts or libraries, cannot run "
    "atomically across shard groups; send the command outside the transaction, or use databases of "
    "one group\r\n";
inline constexpr char kCrossGroupSwapReply[] =
    "-CROSSSLOT SWAPDB needs both databases in one shard group, and database 0 spans all groups; "
    "swap two databases of the same group, or use MOVE for each key\r\n";
inline constexpr char kSwapOfTwoGroupsReply[] =
    "-CROSSSLOT SWAPDB needs both databases in one shard group, and these two are in different "
    "groups; see kdbctl database list, or use MOVE for each key\r\n";
inline constexpr char kScanArityReply[] = "-ERR wrong number of arguments for 'scan' command\r\n";
inline constexpr char kDiskFullReply[] =
    "-OOM the disk of the shard group's leader is full; nothing was executed\r\n";
inline constexpr char kLargeReadReply[] =
    "-ERR the reply would be too large (setting max-output): ask for less at once\r\n";
inline constexpr char kLargeWriteText[] =
    "UNKNOWN the command was executed, but its reply is too large (setting max-output)";
inline constexpr char kLostReadText[] =
    "TIMEOUT a shard group did not answer a read across groups; nothing was executed";
inline constexpr char kHungUpText[] =
    "TIMEOUT the connection was closed while the command waited for its turn; nothing was executed";
inline constexpr char kStalledText[] =
    "TIMEOUT the shard group executes no writes, and other clients need this command's memory "
    "(setting max-input-total); nothing was executed";
inline constexpr char kMalformedReply[] =
    "-ERR the shard group does not understand this proxy's request\r\n";
inline constexpr char kRefusedReply[] = "-ERR a shard group refused a command without slots\r\n";
inline constexpr char kLongCursorReply[] =
    "-ERR the members at the ends of the range are too long to continue the removal; send the "
    "command again\r\n";

}  // namespace kdb::routing
