// The internal commands for databases with a limit, and the put-backs that pass it.
#pragma once

#include "pkg/redis/table/row.h"

namespace kdb::redis {

// Replies for the selected database: its limit (0: none), 0 or 1 + its shard::Eviction, its bytes,
// and the keys that it has evicted. Like DBSIZE, it goes only to the groups that have the database.
inline constexpr Command kKdbLimit = kInternal.Read("kdb.limit", 1)
                                         .Level(kLimitLevel)
                                         .Fast()
                                         .Routed(Route::kAllGroups)
                                         .Doc("", "", "Returns the limit of the database");

// Runs LPUSH, RPUSH or ZADD even if the database is full. If that creates the key, it gets the time
// to live, unless that is -1.
inline constexpr Command kKdbPutBack =
    kInternal.Write("kdb.putback", -5, Key(3, kRW | kInsert))
        .Level(kLimitLevel)
        .Grows()
        .Is(kNeedsSavepoint)
        .Doc("", "ttl_ms command key argument [argument ...]",
             "Returns the elements that were popped for a client that has left");

// It works like kdb.putback, and a full disk accepts it too. `rev` is the group's rev after the
// pop, or 0 if that is not known. It does nothing and replies 0 if a flush has come since.
inline constexpr Command kKdbUnpop =
    kInternal.Write("kdb.unpop", -6, Key(4, kRW | kInsert))
        .Level(kWaiterLevel)
        .Is(kNeedsSavepoint)
        .Doc("", "rev ttl_ms command key argument [argument ...]",
             "Undoes the pop of a client that has left, unless the key was flushed");

inline bool IsPutBack(const Command& command) {
  return &command == &kKdbUnpop || &command == &kKdbPutBack;
}

}  // namespace kdb::redis
