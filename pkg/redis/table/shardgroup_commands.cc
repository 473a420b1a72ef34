#include "pkg/redis/table/rows.h"

namespace kdb::redis {
namespace {

// Not of Redis; `since` is our own version.
constexpr uint32_t kQueryFlags = kAdmin | kNoScript | kLoading | kStale;
constexpr uint32_t kChangeFlags = kAdmin | kNoScript;

constexpr Command kShardgroupSubcommands[] = {
    kCluster.Other("shardgroup|help", 2)
        .Level(kFirstLevel)
        .Flags(kLoading | kStale)
        .Doc("0.1.0", "", "Describes the subcommands"),
    kCluster.Other("shardgroup|join", 4)
        .Level(kFirstLevel)
        .Flags(kChangeFlags)
        .Routed(Route::kCatalog)
        .Doc("0.1.0", "gid address[,address...]",
             "Forms a shard group from servers, and waits for its leader"),
    kCluster.Other("shardgroup|leave", 3)
        .Level(kFirstLevel)
        .Flags(kChangeFlags)
        .Routed(Route::kCatalog)
        .Doc("0.1.0", "gid", "Removes a shard group without slots from the cluster"),
    kCluster.Other("shardgroup|move", 4)
        .Level(kFirstLevel)
        .Flags(kChangeFlags)
        .Routed(Route::kCatalog)
        .Doc("0.1.0", "gid slots", "Moves slots to a shard group, and waits until it serves them",
             "O(N) with N the number of slots"),
    kCluster.Other("shardgroup|query", 2)
        .Level(kFirstLevel)
        .Flags(kQueryFlags)
        .Routed(Route::kCatalog)
        .Doc("0.1.0", "", "Lists the shard groups, their members and their moves",
             "O(N) with N the number of groups"),
};

constexpr Command kShardgroupCommands[] = {
    kCluster.Other("shardgroup", -2)
        .Level(kFirstLevel)
        .Routed(Route::kCatalog)
        .With(kShardgroupSubcommands)
        .Doc("0.1.0", "", "Commands about shard groups", "Depends on the subcommand"),
};

}  // namespace

Subcommands ShardgroupCommands() { return kShardgroupCommands; }

}  // namespace kdb::redis
