#include "pkg/redis/table/rows.h"

namespace kdb::redis {
namespace {

constexpr Command kHyperLogLogCommands[] = {
    kHyperLogLogs.Write("pfadd", -2, Key(1, kRW | kInsert))
        .Level(kStreamLevel)
        .Fast()
        .Grows()
        .Is(kQuick)
        .Event("pfadd")
        .Doc("2.8.9", "key [element [element ...]]", "Adds elements to a HyperLogLog",
             "O(M) for M arguments"),
    kHyperLogLogs.Read("pfcount", -2, Keys(1, -1, kRW | kAccess))
        .Level(kStreamLevel)
        .KeyNotes("Marked RW as in Redis, although it never writes here")
        .Doc("2.8.9", "key [key ...]",
             "Estimates how many different elements were added to the keys",
             "O(M) for M arguments"),
    kHyperLogLogs.Write("pfmerge", -2, Key(1, kRW | kAccess | kInsert), Keys(2, -1, kRO | kAccess))
        .Level(kStreamLevel)
        .Grows()
        .Event("pfadd")
        .Advice("merge fewer keys at once")
        .Doc("2.8.9", "destkey [sourcekey [sourcekey ...]]", "Adds HyperLogLogs to another one",
             "O(M) for M arguments"),
};

}  // namespace

Subcommands HyperLogLogCommands() { return kHyperLogLogCommands; }

}  // namespace kdb::redis
