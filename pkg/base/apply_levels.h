// The apply levels of a shard group. A level names what log entries do, and never changes after a
// release. pkg/kv/FORMAT.md has the details. Meta has levels of its own.
#pragma once

#include <cstdint>

namespace kdb {

// Strings and the generic commands.
inline constexpr uint32_t kFirstLevel = 0;
// Transactions, and with them the slots' deletions.
inline constexpr uint32_t kTransactionLevel = 1;
// Large strings in chunks. An older value stays in its head until the head is written again.
inline constexpr uint32_t kChunkLevel = 2;
// Moves of slots (design 5).
inline constexpr uint32_t kMoveLevel = 3;
// Budgets for log entries and transactions.
inline constexpr uint32_t kBudgetLevel = 4;
// Hashes, lists, sets, sorted sets and databases.
inline constexpr uint32_t kCollectionLevel = 5;
// Streams, the expiry of fields, and the other commands of Redis 7.4.
inline constexpr uint32_t kStreamLevel = 6;
// The commands of a script are checked against its user's rules.
inline constexpr uint32_t kUserLevel = 7;
// The running digest. Each entry has its own meter, and an expiry step carries its budget.
inline constexpr uint32_t kDigestLevel = 8;
// Large keys are copied and shortened in steps. Streams trim by bytes, and take ids from the clock.
inline constexpr uint32_t kStepLevel = 9;
// Groups lend slots to each other, for ops whose keys lie in several groups.
inline constexpr uint32_t kLoanLevel = 10;
// The hold on expiry, and the commands that Redis 8 and Valkey 9 have added.
inline constexpr uint32_t kHoldLevel = 11;
// A script's steps follow its cost in CPU, and a function does not pay for its library.
inline constexpr uint32_t kPriceLevel = 12;
// Scripts pay for refused calls and for ACL patterns, and SCAN's cursors fit a double.
inline constexpr uint32_t kGuardLevel = 13;
// Groups whose log times differ can share rounds and move slots.
inline constexpr uint32_t kClockLevel = 13;
// An op can follow slots, or be confined to its own. Rounds can borrow keys by their prefix.
inline constexpr uint32_t kOrderLevel = 13;
// Scripts know the names HOTKEYS and CLUSTER SLOT-STATS.
inline constexpr uint32_t kWeightLevel = 13;
// Databases 1 to 15 can have a limit, at which they refuse writes or evict keys.
inline constexpr uint32_t kLimitLevel = 13;
// The leader can throttle the writes to single slots.
inline constexpr uint32_t kThrottleLevel = 14;
// A hash check covers a range of keys.
inline constexpr uint32_t kHashRangeLevel = 14;
// A cross-shard transaction can lock single keys, and can run at any of its groups.
inline constexpr uint32_t kKeyLockLevel = 14;
// Lenders select names by a whole pattern.
inline constexpr uint32_t kPatternLevel = 14;
// A full database admits the ops of workers, so that a queue can drain.
inline constexpr uint32_t kDrainLevel = 14;
// Caches choose random victims by their policy, and a group with all slots can limit database 0.
inline constexpr uint32_t kEvictionLevel = 14;
// Each run of a script reads a later TIME than the run before it.
inline constexpr uint32_t kRisingTimeLevel = 15;
// PUBLISH answers the number of receivers in scripts and transactions.
inline constexpr uint32_t kReceiverLevel = 15;
// EXEC takes conditions.
inline constexpr uint32_t kConditionLevel = 15;
// A blocked client gets a pushed element before later ops can take it, and a put-back always fits.
inline constexpr uint32_t kWaiterLevel = 15;
// RESTORE takes hashes with a template, and payloads without a checksum.
inline constexpr uint32_t kTemplateLevel = 15;
// Databases 1 to 15 can append their keyspace notifications to a stream.
inline constexpr uint32_t kEventStreamLevel = 15;
// Commands answer as Redis does, where earlier levels differed without an error.
inline constexpr uint32_t kParityLevel = 15;
// INCREX, XNACK, XREADGROUP with CLAIM, idempotent producers, and the commands of Redis 8.10.
inline constexpr uint32_t kQueueLevel = 15;
// JSON documents.
inline constexpr uint32_t kDocumentLevel = 15;
// Runs and moves lift no log time, and pad the expiries that they carry to another group.
inline constexpr uint32_t kOwnTimeLevel = 15;
// A group can be demoted, and `own` can name the attempt that it expects.
inline constexpr uint32_t kStandbyLevel = 15;
// A consumer group's count of read entries never exceeds the stream's count of added ones.
inline constexpr uint32_t kLagLevel = 16;
// The stored classes of keyspace notifications keep n beside A.
inline constexpr uint32_t kNewKeyClassLevel = 16;
// The bytes of a write with many keys are bounded, and so are those of an expiry step's keys.
inline constexpr uint32_t kWideWriteLevel = 16;

}  // namespace kdb
