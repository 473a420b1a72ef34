// The internal commands for databases with a limit.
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

}  // namespace kdb::redis
