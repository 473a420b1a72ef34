// The internal commands behind the parameter expiry-hold.
#pragma once

#include <cstdint>

#include "pkg/redis/table/row.h"

namespace kdb::redis {

// A forgotten hold fills the disks, so it ends after a week at most.
inline constexpr int64_t kMaxHoldSeconds = int64_t{7} * 24 * 3600;

// Replies with the hold's start and the milliseconds left. Both are 0 without a hold.
inline constexpr Command kKdbHold = kInternal.Read("kdb.hold", 1)
                                        .Level(kHoldLevel)
                                        .Fast()
                                        .Routed(Route::kAllGroups)
                                        .Doc("", "", "Returns the group's hold on expiry");

// `for` begins a hold or sets its end, and 0 seconds release it. `from` moves the start of a hold
// to a later log time. The reply is that of kdb.hold.
inline constexpr Command kKdbSetHold =
    kInternal.Write("kdb.sethold", 3)
        .Level(kHoldLevel)
        .Fast()
        .Routed(Route::kAllGroups)
        .Doc("", "for seconds | from ms", "Changes the group's hold on expiry");

}  // namespace kdb::redis
