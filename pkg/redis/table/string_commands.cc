#include "pkg/redis/table/rows.h"

namespace kdb::redis {
namespace {

constexpr Command kStringCommands[] = {
    kStrings.Write("append", 3, Key(1, kRW | kInsert))
        .Level(kFirstLevel)
        .Fast()
        .Grows()
        .Event("append")
        .Doc("2.0.0", "key value",
             "Appends bytes to a string; creates it if the key does not exist",
             "O(N) with N the length of the string"),
    kStrings.Write("decr", 2, Key(1, kRW | kAccess | kUpdate))
        .Level(kFirstLevel)
        .Fast()
        .Grows()
        .Event("incrby")
        .Is(kAlwaysChanges)
        .Doc("1.0.0", "key", "Subtracts one from an integer"),
    kStrings.Write("decrby", 3, Key(1, kRW | kAccess | kUpdate))
        .Level(kFirstLevel)
        .Fast()
        .Grows()
        .Event("incrby")
        .Is(kAlwaysChanges)
        .Doc("1.0.0", "key decrement", "Subtracts a number from an integer"),
    kStrings.Read("get", 2, Key(1, kRO | kAccess))
        .Level(kFirstLevel)
        .Fast()
        .Misses(Miss::kNull)
        .Doc("1.0.0", "key", "Returns a string"),
    kStrings.Write("getdel", 2, Key(1, kRW | kAccess | kDelete))
        .Level(kFirstLevel)
        .Fast()
        .Is(kDeletes)
        .Misses(Miss::kNull)
        .Doc("6.2.0", "key", "Returns a string and deletes its key"),
    kStrings.Write("getex", -2, Key(1, kRW | kAccess | kUpdate))
        .Level(kFirstLevel)
        .Fast()
        .Time(AbsoluteTime::kGetex)
        .Misses(Miss::kNull)
        .KeyNotes("RW and UPDATE because it changes the TTL")
        .RelativeExpiry()
        .Doc("6.2.0",
             "key [EX seconds | PX milliseconds | EXAT unix-time-seconds | PXAT "
             "unix-time-milliseconds | PERSIST]",
             "Returns a string and changes its expiry"),
    kStrings.Read("getrange", 4, Key(1, kRO | kAccess))
        .Level(kFirstLevel)
        .Doc("2.4.0", "key start end", "Returns a part of a string",
             "O(N) with N the length of the string"),
    kStrings.Write("getset", 3, Key(1, kRW | kAccess | kUpdate))
        .Level(kFirstLevel)
        .Fast()
        .Grows()
        .Misses(Miss::kNull)
        .Deprecated("6.2.0", "`SET` with the `GET` argument")
        .Doc("1.0.0", "key value", "Sets a string and returns the previous one"),
    kStrings.Write("incr", 2, Key(1, kRW | kAccess | kUpdate))
        .Level(kFirstLevel)
        .Fast()
        .Grows()
        .Event("incrby")
        .Is(kAlwaysChanges)
        .Doc("1.0.0", "key", "Adds one to an integer"),
    kStrings.Write("incrby", 3, Key(1, kRW | kAccess | kUpdate))
        .Level(kFirstLevel)
        .Fast()
        .Grows()
        .Event("incrby")
        .Is(kAlwaysChanges)
        .Doc("1.0.0", "key increment", "Adds a number to an integer"),
    kStrings.Write("incrbyfloat", 3, Key(1, kRW | kAccess | kUpdate))
        .Level(kFirstLevel)
        .Fast()
        .Grows()
        .Event("incrbyfloat")
        .Doc("2.6.0", "key increment", "Adds a number to a floating-point value"),
    kStrings.Write("increx", -2, Key(1, kRW | kAccess | kUpdate))
        .Level(kQueueLevel)
        .Fast()
        .Grows()
        .Time(AbsoluteTime::kIncrex)
        .RelativeExpiry()
        .Doc("8.8.0",
             "key [BYFLOAT increment | BYINT increment] [SATURATE] [LBOUND lower] [UBOUND upper] "
             "[EX seconds | PX milliseconds | EXAT unix-time-seconds | "
             "PXAT unix-time-milliseconds | PERSIST] [ENX]",
             "Adds to a number within bounds, and sets its expiry"),
    kStrings.Read("mget", -2, Keys(1, -1, kRO | kAccess))
        .Level(kFirstLevel)
        .Fast()
        .Routed(Route::kSplitKeys, Merge::kInKeyOrder)
        .Misses(Miss::kNulls)
        .Tips("request_policy:multi_shard")
        .Doc("1.0.0", "key [key ...]", "Returns several strings", "O(N) with N the number of keys"),
    kStrings.Write("mset", -3, Keys(1, -1, kOW | kUpdate, 2))
        .Level(kFirstLevel)
        .Grows()
        .Routed(Route::kSplitKeys, Merge::kAllOk)
        .Tips("request_policy:multi_shard response_policy:all_succeeded")
        .Replayed(Replay::kByKey)
        .Doc("1.0.1", "key value [key value ...]", "Sets several strings; atomic per shard group",
             "O(N) with N the number of keys"),
    kStrings.Write("msetex", -4, CountedKeys(1, kOW | kUpdate, 2))
        .Level(kHoldLevel)
        .Grows()
        .Is(kNotifiesExpiry)
        .Time(AbsoluteTime::kMsetex)
        .Tips("request_policy:multi_shard response_policy:all_succeeded")
        .Advice("set fewer keys at once")
        .Doc("8.4.0",
             "numkeys key value [key value ...] [NX | XX] [EX seconds | PX milliseconds | EXAT "
             "unix-time-seconds | PXAT unix-time-milliseconds | KEEPTTL]",
             "Sets several strings and their expiry, all or none",
             "O(N) with N the number of keys"),
    kStrings.Write("msetnx", -3, Keys(1, -1, kOW | kInsert, 2))
        .Level(kFirstLevel)
        .Grows()
        .Tips("request_policy:multi_shard response_policy:agg_min")
        .Replayed(Replay::kByKey)
        .Doc("1.0.1", "key value [key value ...]",
             "Sets several strings of one slot if none of the keys exists",
             "O(N) with N the number of keys"),
    kStrings.Write("psetex", 4, Key(1, kOW | kUpdate))
        .Level(kFirstLevel)
        .Grows()
        .Is(kNotifiesExpiry | kAlwaysChanges)
        .RelativeExpiry()
        .Doc("2.6.0", "key milliseconds value",
             "Sets a string and its expiry, in milliseconds from now"),
    kStrings.Write("set", -3, Key(1, kRW | kAccess | kUpdate | kVariableFlags))
        .Level(kFirstLevel)
        .Grows()
        .Is(kNotifiesExpiry | kAlwaysChanges)
        .Time(AbsoluteTime::kSet)
        .KeyNotes("RW and ACCESS due to the optional `GET` argument")
        .RelativeExpiry(/*from=*/5)
        .Doc("1.0.0",
             "key value [NX | XX | IFEQ value | IFNE value | IFDEQ digest | IFDNE digest] [GET] "
             "[EX seconds | PX milliseconds | EXAT unix-time-seconds | PXAT unix-time-milliseconds "
             "| KEEPTTL]",
             "Sets a string"),
    kStrings.Write("setex", 4, Key(1, kOW | kUpdate))
        .Level(kFirstLevel)
        .Grows()
        .Is(kNotifiesExpiry | kAlwaysChanges)
        .RelativeExpiry()
        .Doc("2.0.0", "key seconds value", "Sets a string and its expiry, in seconds from now"),
    kStrings.Write("setnx", 3, Key(1, kOW | kInsert))
        .Level(kFirstLevel)
        .Fast()
        .Grows()
        .Is(kChangesUnlessZero)
        .Doc("1.0.0", "key value", "Sets a string if its key does not exist"),
    kStrings.Write("setrange", 4, Key(1, kRW | kUpdate))
        .Level(kFirstLevel)
        .Grows()
        .Event("setrange")
        .Doc("2.2.0", "key offset value",
             "Overwrites a part of a string, padding it with zero bytes",
             "O(N) with N the length of the string"),
    kStrings.Read("strlen", 2, Key(1, kRO))
        .Level(kFirstLevel)
        .Fast()
        .Doc("2.2.0", "key", "Returns the length of a string"),
    kStrings.Read("substr", 4, Key(1, kRO | kAccess))
        .Level(kFirstLevel)
        .Deprecated("2.0.0", "`GETRANGE`")
        .Doc("1.0.0", "key start end", "Returns a part of a string",
             "O(N) with N the length of the string"),
};

}  // namespace

Subcommands StringCommands() { return kStringCommands; }

}  // namespace kdb::redis
