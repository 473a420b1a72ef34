// The command with which a proxy answers CLUSTER COUNTKEYSINSLOT and GETKEYSINSLOT.
#pragma once

#include "pkg/redis/table/row.h"

namespace kdb::redis {

inline constexpr int64_t kClusterSlots = 16384;

// `key` only routes the command: it is any key of the shard slot that contains `cluster-slot`.
// Returns up to `count` keys, or without `count` the number of keys.
inline constexpr Command kKdbSlotKeys =
    kInternal.Read("kdb.slotkeys", -3, Key(1, kRO))
        .Level(kStreamLevel)
        .Doc("", "key cluster-slot [count]", "Counts or lists the keys of a Redis Cluster slot");

}  // namespace kdb::redis
