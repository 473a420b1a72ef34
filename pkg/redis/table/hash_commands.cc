// In complexities, N is the number of elements that the key has.
#include "pkg/redis/table/rows.h"

namespace kdb::redis {
namespace {

constexpr Command kHashCommands[] = {
    kHashes.Write("hdel", -3, Key(1, kRW | kDelete))
        .Level(kCollectionLevel)
        .Fast()
        .Is(kQuick | kChangesUnlessZero | kDeletes)
        .ElementArguments(1)
        .Doc("2.0.0", "key field [field ...]", "Removes fields", "O(M log N) for M arguments"),
    kHashes.Read("hexists", 3, Key(1, kRO))
        .Level(kCollectionLevel)
        .Fast()
        .Doc("2.0.0", "key field", "Tells whether a hash has a field", "O(log N)"),
    kHashes.Read("hget", 3, Key(1, kRO | kAccess))
        .Level(kCollectionLevel)
        .Fast()
        .Doc("2.0.0", "key field", "Returns the value of a field", "O(log N)"),
    kHashes.Read("hgetall", 2, Key(1, kRO | kAccess))
        .Level(kCollectionLevel)
        .Tips("nondeterministic_output_order")
        .Advice("use HSCAN")
        .Doc("2.0.0", "key", "Returns all fields with their values", "O(N)"),
    kHashes.Write("hgetdel", -5, Key(1, kRW | kAccess | kDelete))
        .Level(kHoldLevel)
        .Fast()
        .Is(kQuick | kDeletes)
        .Advice("ask for fewer fields at once")
        .Doc("8.0.0", "key FIELDS numfields field [field ...]",
             "Returns the values of fields and removes them", "O(M log N) for M arguments"),
    kHashes.Write("hincrby", 4, Key(1, kRW | kAccess | kUpdate))
        .Level(kCollectionLevel)
        .Fast()
        .Grows()
        .Is(kQuick | kAlwaysChanges)
        .Doc("2.0.0", "key field increment", "Adds an integer to a field", "O(log N)"),
    kHashes.Write("hincrbyfloat", 4, Key(1, kRW | kAccess | kUpdate))
        .Level(kCollectionLevel)
        .Fast()
        .Grows()
        .Is(kQuick)
        .Doc("2.6.0", "key field increment", "Adds a floating-point number to a field", "O(log N)"),
    kHashes.Read("hkeys", 2, Key(1, kRO | kAccess))
        .Level(kCollectionLevel)
        .Tips("nondeterministic_output_order")
        .Advice("use HSCAN")
        .Doc("2.0.0", "key", "Returns all fields", "O(N)"),
    kHashes.Read("hlen", 2, Key(1, kRO))
        .Level(kCollectionLevel)
        .Fast()
        .Doc("2.0.0", "key", "Counts the fields"),
    kHashes.Read("hmget", -3, Key(1, kRO | kAccess))
        .Level(kCollectionLevel)
        .Fast()
        .ElementArguments(1)
        .Doc("2.0.0", "key field [field ...]", "Returns the values of several fields",
             "O(M log N) for M arguments"),
    kHashes.Write("hmset", -4, Key(1, kRW | kUpdate))
        .Level(kCollectionLevel)
        .Fast()
        .Grows()
        .Is(kQuick | kAlwaysChanges)
        .Deprecated("4.0.0", "`HSET`")
        .ElementArguments(2)
        .Doc("2.0.0", "key field value [field value ...]", "Sets fields, and replies OK",
             "O(M log N) for M arguments"),
    kHashes.Read("hrandfield", -2, Key(1, kRO | kAccess))
        .Level(kCollectionLevel)
        .Tips("nondeterministic_output")
        .Doc("6.2.0", "key [count [WITHVALUES]]", "Returns random fields",
             "O(M log N) for M elements"),
    kHashes.Read("hscan", -3, Key(1, kRO | kAccess))
        .Level(kCollectionLevel)
        .Tips("nondeterministic_output")
        .Doc("2.8.0", "key cursor [MATCH pattern] [COUNT count] [NOVALUES]",
             "Returns a page of fields, and the cursor of the next",
             "O(log N + M) for M elements returned"),
    kHashes.Write("hset", -4, Key(1, kRW | kUpdate))
        .Level(kCollectionLevel)
        .Fast()
        .Grows()
        .Is(kQuick | kAlwaysChanges)
        .ElementArguments(2)
        .Doc("2.0.0", "key field value [field value ...]", "Sets fields, and counts the new ones",
             "O(M log N) for M arguments"),
    kHashes.Write("hsetnx", 4, Key(1, kRW | kInsert))
        .Level(kCollectionLevel)
        .Fast()
        .Grows()
        .Is(kQuick | kChangesUnlessZero)
        .Doc("2.0.0", "key field value", "Sets a field unless it exists", "O(log N)"),
    kHashes.Read("hstrlen", 3, Key(1, kRO))
        .Level(kCollectionLevel)
        .Fast()
        .Doc("3.2.0", "key field", "Returns the length of a field's value", "O(log N)"),
    kHashes.Read("hvals", 2, Key(1, kRO | kAccess))
        .Level(kCollectionLevel)
        .Tips("nondeterministic_output_order")
        .Advice("use HSCAN")
        .Doc("2.0.0", "key", "Returns all values", "O(N)"),
};

}  // namespace

Subcommands HashCommands() { return kHashCommands; }

}  // namespace kdb::redis
