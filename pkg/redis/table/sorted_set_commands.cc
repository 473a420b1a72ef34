// In complexities, N is the number of elements that the key has.
#include "pkg/redis/table/rows.h"

namespace kdb::redis {
namespace {

constexpr std::string_view kScoredStoreAdvice = "build the result in parts with ZSCAN and ZADD";
constexpr std::string_view kScoredReadAdvice =
    "read the keys with ZSCAN and combine them in the client";

constexpr Command kSortedSetCommands[] = {
    kSortedSets.Write("bzmpop", -5, CountedKeys(2, kRW | kAccess | kDelete))
        .Level(kCollectionLevel)
        .Blocks(1)
        .Pops(Pop::kScoredMany)
        .Doc("7.0.0", "timeout numkeys key [key ...] MIN | MAX [COUNT count]",
             "ZMPOP that waits for a member", "O(M log N) for M elements"),
    kSortedSets.Write("bzpopmax", -3, Keys(1, -2, kRW | kAccess | kDelete))
        .Level(kCollectionLevel)
        .Fast()
        .Is(kQuick)
        .Blocks(-1)
        .Pops(Pop::kScored)
        .Doc("5.0.0", "key [key ...] timeout",
             "Takes the highest member of the first key that has one, or waits", "O(log N)"),
    kSortedSets.Write("bzpopmin", -3, Keys(1, -2, kRW | kAccess | kDelete))
        .Level(kCollectionLevel)
        .Fast()
        .Is(kQuick)
        .Blocks(-1)
        .Pops(Pop::kScored)
        .Doc("5.0.0", "key [key ...] timeout",
             "Takes the lowest member of the first key that has one, or waits", "O(log N)"),
    kSortedSets.Write("zadd", -4, Key(1, kRW | kUpdate))
        .Level(kCollectionLevel)
        .Fast()
        .Grows()
        .Is(kQuick | kChangesUnlessZero | kPushes)
        .ElementArguments(2)
        .Doc("1.2.0", "key [NX | XX] [GT | LT] [CH] [INCR] score member [score member ...]",
             "Adds members, or changes their scores", "O(M log N) for M arguments"),
    kSortedSets.Read("zcard", 2, Key(1, kRO))
        .Level(kCollectionLevel)
        .Fast()
        .Doc("1.2.0", "key", "Counts the members"),
    kSortedSets.Read("zcount", 4, Key(1, kRO | kAccess))
        .Level(kCollectionLevel)
        .Fast()
        .Doc("2.0.0", "key min max", "Counts the members between two scores", "O(log N)"),
    kSortedSets.Read("zdiff", -3, CountedKeys(1, kRO | kAccess))
        .Level(kCollectionLevel)
        .Advice(kScoredReadAdvice)
        .Doc("6.2.0", "numkeys key [key ...] [WITHSCORES]",
             "Returns the members that only the first key has",
             "O(N log N) with N the elements of all keys"),
    kSortedSets.Write("zdiffstore", -4, Key(1, kOW | kUpdate), CountedKeys(2, kRO | kAccess))
        .Level(kCollectionLevel)
        .Grows()
        .Advice(kScoredStoreAdvice)
        .Is(kPushes)
        .Doc("6.2.0", "destination numkeys key [key ...]", "Stores the result of ZDIFF",
             "O(N log N) with N the elements of all keys"),
    kSortedSets.Write("zincrby", 4, Key(1, kRW | kAccess | kUpdate))
        .Level(kCollectionLevel)
        .Fast()
        .Grows()
        .Is(kQuick | kPushes)
        .Doc("1.2.0", "key increment member", "Adds to a member's score", "O(log N)"),
    kSortedSets.Read("zinter", -3, CountedKeys(1, kRO | kAccess))
        .Level(kCollectionLevel)
        .Advice(kScoredReadAdvice)
        .Doc("6.2.0",
             "numkeys key [key ...] [WEIGHTS weight [weight ...]] [AGGREGATE SUM | MIN | MAX | "
             "COUNT] [WITHSCORES]",
             "Returns the members that all keys have",
             "O(N log N) with N the elements of all keys"),
    kSortedSets.Read("zintercard", -3, CountedKeys(1, kRO | kAccess))
        .Level(kCollectionLevel)
        .Advice("name fewer keys at once")
        .Doc("7.0.0", "numkeys key [key ...] [LIMIT limit]",
             "Counts the members that all keys have", "O(N log N) with N the elements of all keys"),
    kSortedSets.Write("zinterstore", -4, Key(1, kOW | kUpdate), CountedKeys(2, kRO | kAccess))
        .Level(kCollectionLevel)
        .Grows()
        .Advice(kScoredStoreAdvice)
        .Is(kPushes)
        .Doc("2.0.0",
             "destination numkeys key [key ...] [WEIGHTS weight [weight ...]] [AGGREGATE SUM | MIN "
             "| MAX | COUNT]",
             "Stores the result of ZINTER", "O(N log N) with N the elements of all keys"),
    kSortedSets.Read("zlexcount", 4, Key(1, kRO | kAccess))
        .Level(kCollectionLevel)
        .Fast()
        .Doc("2.8.9", "key min max", "Counts the members between two strings", "O(log N)"),
    kSortedSets.Write("zmpop", -4, CountedKeys(1, kRW | kAccess | kDelete))
        .Level(kCollectionLevel)
        .Pops(Pop::kScoredMany)
        .Doc("7.0.0", "numkeys key [key ...] MIN | MAX [COUNT count]",
             "Takes members from the first key that has any", "O(M log N) for M elements"),
    kSortedSets.Read("zmscore", -3, Key(1, kRO | kAccess))
        .Level(kCollectionLevel)
        .Fast()
        .ElementArguments(1)
        .Doc("6.2.0", "key member [member ...]", "Returns the scores of several members",
             "O(M log N) for M arguments"),
    kSortedSets.Write("zpopmax", -2, Key(1, kRW | kAccess | kDelete))
        .Level(kCollectionLevel)
        .Fast()
        .Is(kQuickWithoutOptions)
        .Doc("5.0.0", "key [count]", "Takes the members with the highest scores",
             "O(M log N) for M elements"),
    kSortedSets.Write("zpopmin", -2, Key(1, kRW | kAccess | kDelete))
        .Level(kCollectionLevel)
        .Fast()
        .Is(kQuickWithoutOptions)
        .Doc("5.0.0", "key [count]", "Takes the members with the lowest scores",
             "O(M log N) for M elements"),
    kSortedSets.Read("zrandmember", -2, Key(1, kRO | kAccess))
        .Level(kCollectionLevel)
        .Tips("nondeterministic_output")
        .Doc("6.2.0", "key [count [WITHSCORES]]", "Returns random members",
             "O(M log N) for M elements"),
    kSortedSets.Read("zrange", -4, Key(1, kRO | kAccess))
        .Level(kCollectionLevel)
        .Doc("1.2.0", "key start stop [BYSCORE | BYLEX] [REV] [LIMIT offset count] [WITHSCORES]",
             "Returns the members between two ranks, scores or strings",
             "O(log N + M) for M elements returned"),
    kSortedSets.Read("zrangebylex", -4, Key(1, kRO | kAccess))
        .Level(kCollectionLevel)
        .Deprecated("6.2.0", "`ZRANGE`")
        .Doc("2.8.9", "key min max [LIMIT offset count]", "Returns the members between two strings",
             "O(log N + M) for M elements returned"),
    kSortedSets.Read("zrangebyscore", -4, Key(1, kRO | kAccess))
        .Level(kCollectionLevel)
        .Deprecated("6.2.0", "`ZRANGE`")
        .Doc("1.0.5", "key min max [WITHSCORES] [LIMIT offset count]",
             "Returns the members between two scores", "O(log N + M) for M elements returned"),
    kSortedSets.Write("zrangestore", -5, Key(1, kOW | kUpdate), Key(2, kRO | kAccess))
        .Level(kCollectionLevel)
        .Grows()
        .Advice("copy the range in parts with ZRANGE and ZADD")
        .Is(kPushes)
        .Doc("6.2.0", "dst src min max [BYSCORE | BYLEX] [REV] [LIMIT offset count]",
             "Stores the result of ZRANGE", "O(M log N) for M elements"),
    kSortedSets.Read("zrank", -3, Key(1, kRO | kAccess))
        .Level(kCollectionLevel)
        .Misses(Miss::kNull)
        .Fast()
        .Doc("2.0.0", "key member [WITHSCORE]",
             "Returns a member's rank, counted from the lowest score", "O(log N)"),
    kSortedSets.Write("zrem", -3, Key(1, kRW | kDelete))
        .Level(kCollectionLevel)
        .Fast()
        .Is(kQuick | kChangesUnlessZero | kDeletes)
        .ElementArguments(1)
        .Doc("1.2.0", "key member [member ...]", "Removes members", "O(M log N) for M arguments"),
    kSortedSets.Write("zremrangebylex", 4, Key(1, kRW | kDelete))
        .Level(kCollectionLevel)
        .Is(kRemovesInSteps)
        .Doc("2.8.9", "key min max", "Removes the members between two strings",
             "O(M log N) for M elements"),
    kSortedSets.Write("zremrangebyrank", 4, Key(1, kRW | kDelete))
        .Level(kCollectionLevel)
        .Is(kRemovesInSteps)
        .Doc("2.0.0", "key start stop", "Removes the members between two ranks",
             "O(M log N) for M elements"),
    kSortedSets.Write("zremrangebyscore", 4, Key(1, kRW | kDelete))
        .Level(kCollectionLevel)
        .Is(kRemovesInSteps)
        .Doc("1.2.0", "key min max", "Removes the members between two scores",
             "O(M log N) for M elements"),
    kSortedSets.Read("zrevrange", -4, Key(1, kRO | kAccess))
        .Level(kCollectionLevel)
        .Deprecated("6.2.0", "`ZRANGE`")
        .Doc("1.2.0", "key start stop [WITHSCORES]",
             "Returns the members between two ranks, highest first",
             "O(log N + M) for M elements returned"),
    kSortedSets.Read("zrevrangebylex", -4, Key(1, kRO | kAccess))
        .Level(kCollectionLevel)
        .Deprecated("6.2.0", "`ZRANGE`")
        .Doc("2.8.9", "key max min [LIMIT offset count]", "ZRANGEBYLEX, highest first",
             "O(log N + M) for M elements returned"),
    kSortedSets.Read("zrevrangebyscore", -4, Key(1, kRO | kAccess))
        .Level(kCollectionLevel)
        .Deprecated("6.2.0", "`ZRANGE`")
        .Doc("2.2.0", "key max min [WITHSCORES] [LIMIT offset count]",
             "ZRANGEBYSCORE, highest first", "O(log N + M) for M elements returned"),
    kSortedSets.Read("zrevrank", -3, Key(1, kRO | kAccess))
        .Level(kCollectionLevel)
        .Misses(Miss::kNull)
        .Fast()
        .Doc("2.0.0", "key member [WITHSCORE]",
             "Returns a member's rank, counted from the highest score", "O(log N)"),
    kSortedSets.Read("zscan", -3, Key(1, kRO | kAccess))
        .Level(kCollectionLevel)
        .Tips("nondeterministic_output")
        .Doc("2.8.0", "key cursor [MATCH pattern] [COUNT count]",
             "Returns a page of members, and the cursor of the next",
             "O(log N + M) for M elements returned"),
    kSortedSets.Read("zscore", 3, Key(1, kRO | kAccess))
        .Level(kCollectionLevel)
        .Fast()
        .Doc("1.2.0", "key member", "Returns a member's score", "O(log N)"),
    kSortedSets.Read("zunion", -3, CountedKeys(1, kRO | kAccess))
        .Level(kCollectionLevel)
        .Advice(kScoredReadAdvice)
        .Doc("6.2.0",
             "numkeys key [key ...] [WEIGHTS weight [weight ...]] [AGGREGATE SUM | MIN | MAX | "
             "COUNT] [WITHSCORES]",
             "Returns the members that any key has", "O(N log N) with N the elements of all keys"),
    kSortedSets.Write("zunionstore", -4, Key(1, kOW | kUpdate), CountedKeys(2, kRO | kAccess))
        .Level(kCollectionLevel)
        .Grows()
        .Advice(kScoredStoreAdvice)
        .Is(kPushes)
        .Doc("2.0.0",
             "destination numkeys key [key ...] [WEIGHTS weight [weight ...]] [AGGREGATE SUM | MIN "
             "| MAX | COUNT]",
             "Stores the result of ZUNION", "O(N log N) with N the elements of all keys"),
};

}  // namespace

Subcommands SortedSetCommands() { return kSortedSetCommands; }

}  // namespace kdb::redis
