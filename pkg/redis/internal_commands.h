// Commands that proxies send to shards and clients cannot name: FindCommand does not know them.
#pragma once

#include <cstdint>

#include "pkg/redis/command.h"

namespace kdb::redis {

inline constexpr Command kKdbKeyspace{.name = "kdb.keyspace",
                                      .arity = 1,
                                      .flags = kReadonly,
                                      .route = Route::kAllGroups,
                                      .group = "internal",
                                      .summary = "The numbers of keys and of keys with an expiry"};

// Keys in a page of kdb.scan: a shard returns no more, whatever is asked for.
inline constexpr uint32_t kMaxScanLimit = 10000;

inline constexpr Command kKdbScan{.name = "kdb.scan",
                                  .arity = 6,
                                  .flags = kReadonly,
                                  .route = Route::kAllGroups,
                                  .group = "internal",
                                  .summary = "A page of strings in the order of their keys",
                                  .syntax = "start end limit reverse keys_only"};

// For WATCH: the versions that EXEC gives back, one for each key (pkg/exec/watch.h).
inline constexpr Command kKdbWatch{.name = "kdb.watch",
                                   .arity = -2,
                                   .flags = kReadonly | kFast,
                                   .first_key = 1,
                                   .last_key = -1,
                                   .key_step = 1,
                                   .route = Route::kSingle,
                                   .group = "internal",
                                   .summary = "The versions of keys that a client watches",
                                   .syntax = "key [key ...]",
                                   .level = 1};

// EXPIRETIME or PEXPIRETIME in a transaction that is logged while log time is ahead of the clocks:
// the leader adds from when on it is right (pkg/kv/wall_times.h).
inline constexpr Command kKdbExpireTime{.name = "kdb.expiretime",
                                        .arity = 4,
                                        .flags = kReadonly | kFast,
                                        .first_key = 1,
                                        .last_key = 1,
                                        .key_step = 1,
                                        .route = Route::kSingle,
                                        .group = "internal",
                                        .summary = "When a key expires, in wall time",
                                        .syntax = "key command right_from_ms",
                                        .level = 1};

// The letters of notify-keyspace-events, which each shard group keeps; Null: it was never told any.
inline constexpr Command kKdbEvents{.name = "kdb.events",
                                    .arity = 1,
                                    .flags = kReadonly | kFast,
                                    .route = Route::kAllGroups,
                                    .group = "internal",
                                    .summary = "Which events of keys are published",
                                    .level = 1};
inline constexpr Command kKdbSetEvents{.name = "kdb.setevents",
                                       .arity = 2,
                                       .flags = kWrite | kFast,
                                       .route = Route::kAllGroups,
                                       .merge = Merge::kAllOk,
                                       .group = "internal",
                                       .summary = "Sets which events of keys are published",
                                       .syntax = "letters",
                                       .level = 1};

// The apply level that brings moves (design 5).
inline constexpr uint32_t kMoveLevel = 3;

// The apply level that brings budgets for log entries and transactions (pkg/kv/FORMAT.md).
inline constexpr uint32_t kBudgetLevel = 4;

// Both bring slots into a group, and their argument is a wire::Import. A group without room refuses
// kdb.import. It takes kdb.own all the same, because nobody serves those slots meanwhile.
inline constexpr Command kKdbImport{.name = "kdb.import",
                                    .arity = 2,
                                    .flags = kWrite | kDenyOom,
                                    .route = Route::kSingle,
                                    .group = "internal",
                                    .summary = "Begins, continues or seals the import of slots",
                                    .syntax = "op",
                                    .level = kMoveLevel};
inline constexpr Command kKdbOwn{.name = "kdb.own",
                                 .arity = 2,
                                 .flags = kWrite,
                                 .route = Route::kSingle,
                                 .group = "internal",
                                 .summary = "Makes the group the owner of imported slots",
                                 .syntax = "op",
                                 .level = kMoveLevel};

}  // namespace kdb::redis
