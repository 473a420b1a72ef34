#include "pkg/redis/table/rows.h"

namespace kdb::redis {
namespace {

constexpr Command kGenericCommands[] = {
    kGeneric.Write("del", -2, Keys(1, -1, kRM | kDelete))
        .Level(kFirstLevel)
        .Routed(Route::kSplitKeys, Merge::kSum)
        .Tips("request_policy:multi_shard response_policy:agg_sum")
        .Is(kChangesUnlessZero | kDeletes)
        .Replayed(Replay::kByKey)
        .Doc("1.0.0", "key [key ...]", "Deletes keys; atomic per shard group",
             "O(N) with N the number of keys"),
    kGeneric.Read("exists", -2, Keys(1, -1, kRO))
        .Level(kFirstLevel)
        .Fast()
        .Routed(Route::kSplitKeys, Merge::kSum)
        .Tips("request_policy:multi_shard response_policy:agg_sum")
        .Doc("1.0.0", "key [key ...]", "Counts the keys that exist",
             "O(N) with N the number of keys"),
    kGeneric.Write("expire", -3, Key(1, kRW | kUpdate))
        .Level(kFirstLevel)
        .Fast()
        .Is(kChangesUnlessZero | kExpiresKey)
        .RelativeExpiry()
        .Doc("1.0.0", "key seconds [NX | XX | GT | LT]",
             "Sets the expiry of a key, in seconds from now"),
    kGeneric.Write("expireat", -3, Key(1, kRW | kUpdate))
        .Level(kFirstLevel)
        .Fast()
        .Time(AbsoluteTime::kSeconds)
        .Is(kExpiresKey)
        .Doc("1.2.0", "key unix-time-seconds [NX | XX | GT | LT]",
             "Sets the expiry of a key, as a Unix time in seconds"),
    kGeneric.Read("expiretime", 2, Key(1, kRO | kAccess))
        .Level(kFirstLevel)
        .Fast()
        .Time(AbsoluteTime::kReply)
        .Misses(Miss::kMinusTwo)
        .Doc("7.0.0", "key", "Returns the expiry of a key as a Unix time in seconds"),
    kGeneric.Read("keys", 2)
        .Level(kFirstLevel)
        .Routed(Route::kAllGroups, Merge::kConcat)
        .ScriptSteps(500'000)
        .Acl(acl::kDangerous)
        .Tips("request_policy:all_shards nondeterministic_output_order")
        .Doc("1.0.0", "pattern", "Returns the keys that match a glob",
             "O(N) with N the number of keys that start with the pattern's fixed prefix"),
    kGeneric.Write("persist", 2, Key(1, kRW | kUpdate))
        .Level(kFirstLevel)
        .Fast()
        .Is(kChangesUnlessZero | kExpiresKey)
        .Doc("2.2.0", "key", "Removes the expiry of a key"),
    kGeneric.Write("pexpire", -3, Key(1, kRW | kUpdate))
        .Level(kFirstLevel)
        .Fast()
        .Is(kChangesUnlessZero | kExpiresKey)
        .RelativeExpiry()
        .Doc("2.6.0", "key milliseconds [NX | XX | GT | LT]",
             "Sets the expiry of a key, in milliseconds from now"),
    kGeneric.Write("pexpireat", -3, Key(1, kRW | kUpdate))
        .Level(kFirstLevel)
        .Fast()
        .Time(AbsoluteTime::kMillis)
        .Is(kExpiresKey)
        .Doc("2.6.0", "key unix-time-milliseconds [NX | XX | GT | LT]",
             "Sets the expiry of a key, as a Unix time in milliseconds"),
    kGeneric.Read("pexpiretime", 2, Key(1, kRO | kAccess))
        .Level(kFirstLevel)
        .Fast()
        .Time(AbsoluteTime::kReply)
        .Misses(Miss::kMinusTwo)
        .Doc("7.0.0", "key", "Returns the expiry of a key as a Unix time in milliseconds"),
    kGeneric.Read("pttl", 2, Key(1, kRO | kAccess))
        .Level(kFirstLevel)
        .Fast()
        .Is(kQuick)  // each try of a blocking pop takes one into the log
        .Misses(Miss::kMinusTwo)
        .Tips("nondeterministic_output")
        .Doc("2.6.0", "key", "Returns the time until a key expires, in milliseconds"),
    kGeneric.Read("randomkey", 1)
        .Level(kFirstLevel)
        .Routed(Route::kAllGroups, Merge::kAnyNonNull)
        .Tips("request_policy:all_shards nondeterministic_output")
        .Doc("1.0.0", "", "Returns a random key"),
    kGeneric.Read("scan", -2)
        .Level(kFirstLevel)
        .Routed(Route::kScan)
        .Tips("nondeterministic_output request_policy:special")
        .Doc("2.8.0", "cursor [MATCH pattern] [COUNT count] [TYPE type]",
             "Iterates over the keys, one page per call", "O(N) with N the count"),
    kGeneric.Read("touch", -2, Keys(1, -1, kRO))
        .Level(kFirstLevel)
        .Fast()
        .Routed(Route::kSplitKeys, Merge::kSum)
        .Tips("request_policy:multi_shard response_policy:agg_sum")
        .Doc("3.2.1", "key [key ...]", "Counts the keys that exist",
             "O(N) with N the number of keys"),
    kGeneric.Read("ttl", 2, Key(1, kRO | kAccess))
        .Level(kFirstLevel)
        .Fast()
        .Misses(Miss::kMinusTwo)
        .Tips("nondeterministic_output")
        .Doc("1.0.0", "key", "Returns the time until a key expires, in seconds"),
    kGeneric.Read("type", 2, Key(1, kRO))
        .Level(kFirstLevel)
        .Fast()
        .Misses(Miss::kNone)
        .Doc("1.0.0", "key", "Returns the type of a key's value"),
    kGeneric.Write("unlink", -2, Keys(1, -1, kRM | kDelete))
        .Level(kFirstLevel)
        .Fast()
        .Routed(Route::kSplitKeys, Merge::kSum)
        .Tips("request_policy:multi_shard response_policy:agg_sum")
        .Is(kChangesUnlessZero | kDeletes)
        .Replayed(Replay::kByKey)
        .Doc("4.0.0", "key [key ...]", "Deletes keys; the same as DEL",
             "O(N) with N the number of keys"),
    kGeneric.Other("wait", 3)
        .Level(kFirstLevel)
        .Flags(kNoScript)
        .OnlyAcl(acl::kConnection)
        .Tips("request_policy:all_shards response_policy:agg_min")
        .Doc("3.0.0", "numreplicas timeout",
             "Returns how many replicas have this connection's writes"),
    kGeneric.Other("waitaof", 4)
        .Level(kMoveLevel)
        .Flags(kNoScript)
        .OnlyAcl(acl::kConnection)
        .Tips("request_policy:all_shards response_policy:agg_min")
        .Doc("7.2.0", "numlocal numreplicas timeout",
             "Returns how many servers have synced this connection's writes"),
};

}  // namespace

Subcommands GenericCommands() { return kGenericCommands; }

}  // namespace kdb::redis
