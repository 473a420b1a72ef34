// The internal command behind INFO's expired_keys.
#pragma once

#include "pkg/redis/table/row.h"

namespace kdb::redis {

inline constexpr Command kKdbExpired =
    kInternal.Read("kdb.expired", 1)
        .Level(kStreamLevel)
        .Fast()
        .Routed(Route::kAllGroups)
        .Doc("", "", "Counts the keys that the group has deleted because they expired");

}  // namespace kdb::redis
