#include "pkg/redis/table/rows.h"

namespace kdb::redis {
namespace {

constexpr std::string_view kVaries = "nondeterministic_output";

constexpr Command kClusterSubcommands[] = {
    kCluster.Other("cluster|countkeysinslot", 3)
        .Level(kStreamLevel)
        .Flags(kStale)
        .Is(kReadsClusterSlot)
        .Doc("3.0.0", "slot", "Counts the keys of a slot", "O(N) with N the keys of 16 slots"),
    kCluster.Other("cluster|getkeysinslot", 4)
        .Level(kStreamLevel)
        .Flags(kStale)
        .Tips(kVaries)
        .Is(kReadsClusterSlot)
        .Doc("3.0.0", "slot count", "Lists keys of a slot", "O(N) with N the keys of 16 slots"),
    kCluster.Other("cluster|help", 2)
        .Level(kStreamLevel)
        .Flags(kLoading | kStale)
        .Doc("5.0.0", "", "Describes the subcommands"),
    kCluster.Other("cluster|info", 2)
        .Level(kStreamLevel)
        .Flags(kStale)
        .Tips(kVaries)
        .Doc("3.0.0", "", "Describes a cluster of one node"),
    kCluster.Other("cluster|keyslot", 3)
        .Level(kStreamLevel)
        .Flags(kStale)
        .Doc("3.0.0", "key", "Returns the slot of a key", "O(N) with N the length of the key"),
    kCluster.Other("cluster|myid", 2)
        .Level(kStreamLevel)
        .Flags(kStale)
        .Doc("3.0.0", "", "Returns the id of the node"),
    kCluster.Other("cluster|nodes", 2)
        .Level(kStreamLevel)
        .Flags(kStale)
        .Tips(kVaries)
        .Doc("3.0.0", "", "Lists the announced address as the only node"),
    kCluster.Other("cluster|replicas", 3)
        .Level(kStreamLevel)
        .Flags(kAdmin | kStale)
        .Tips(kVaries)
        .Doc("5.0.0", "node-id", "Lists no replicas: clients do not see them"),
    kCluster.Other("cluster|shards", 2)
        .Level(kStreamLevel)
        .Flags(kLoading | kStale)
        .Tips(kVaries)
        .Doc("7.0.0", "", "Lists one shard with all slots"),
    kCluster.Other("cluster|slaves", 3)
        .Level(kStreamLevel)
        .Flags(kAdmin | kStale)
        .Tips(kVaries)
        .Deprecated("5.0.0", "`CLUSTER REPLICAS`")
        .Doc("3.0.0", "node-id", "Lists no replicas: clients do not see them"),
    kCluster.Other("cluster|slot-stats", -4)
        .Level(kWeightLevel)
        .Flags(kLoading | kStale)
        .Tips("nondeterministic_output request_policy:all_shards")
        .Doc("8.2.0", "SLOTSRANGE first last | ORDERBY metric [LIMIT limit] [ASC | DESC]",
             "Returns the keys, bytes and processor time of slots",
             "O(N) with N the number of slots"),
    kCluster.Other("cluster|slots", 2)
        .Level(kStreamLevel)
        .Flags(kLoading | kStale)
        .Tips(kVaries)
        .Deprecated("7.0.0", "`CLUSTER SHARDS`")
        .Doc("3.0.0", "", "Lists the announced address as the owner of all slots"),
};

// Proxies answer all of these. The level keeps the error that a script gets for them below it.
constexpr Command kClusterCommands[] = {
    kCluster.Other("asking", 1)
        .Level(kStreamLevel)
        .Fast()
        .Acl(acl::kConnection)
        .Doc("3.0.0", "", "Changes nothing: there are no redirections"),
    kCluster.Other("cluster", -2)
        .Level(kStreamLevel)
        .With(kClusterSubcommands)
        .Replayed(Replay::kResharding)
        .Doc("3.0.0", "", "Commands for clients of Redis Cluster", "Depends on the subcommand"),
    kCluster.Other("readonly", 1)
        .Level(kStreamLevel)
        .Flags(kLoading | kStale | kFast)
        .Acl(acl::kConnection)
        .Doc("3.0.0", "", "Changes nothing: reads are never stale"),
    kCluster.Other("readwrite", 1)
        .Level(kStreamLevel)
        .Flags(kLoading | kStale | kFast)
        .Acl(acl::kConnection)
        .Doc("3.0.0", "", "Changes nothing: every connection can write"),
};

}  // namespace

Subcommands ClusterCommands() { return kClusterCommands; }

}  // namespace kdb::redis
