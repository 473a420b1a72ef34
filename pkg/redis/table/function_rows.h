// Commands with which proxies copy the libraries of functions between shard groups. Clients cannot
// name them. pkg/exec/FORMAT.md describes stamps and library sets.
#pragma once

#include "pkg/redis/table/row.h"

namespace kdb::redis {

// The stamp is empty if the group has never had a library. A greater stamp is newer.
inline constexpr Command kKdbFunctionStamp =
    kInternal.Read("kdb.functionstamp", 1)
        .Level(kStreamLevel)
        .Fast()
        .Doc("", "", "Returns the stamp of the group's libraries");
inline constexpr Command kKdbFunctions =
    kInternal.Read("kdb.functions", 1)
        .Level(kStreamLevel)
        .Is(kAboutScripts | kAboutFunctions)
        .Doc("", "", "Returns the group's libraries with their stamp");
// A group with full disks takes it, too: it may bring a deletion, and its size is bounded.
inline constexpr Command kKdbSetFunctions =
    kInternal.Write("kdb.setfunctions", 2)
        .Level(kStreamLevel)
        .Routed(Route::kAllGroups, Merge::kAllOk)
        .Is(kAboutScripts)
        .Doc("", "libraries", "Replaces the group's libraries if these are newer");

}  // namespace kdb::redis
