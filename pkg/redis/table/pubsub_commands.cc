#include "pkg/redis/table/rows.h"

namespace kdb::redis {
namespace {

constexpr Command kPubsubSubcommands[] = {
    kChannels.Other("pubsub|channels", -2)
        .Level(kTransactionLevel)
        .Flags(kPubSub | kLoading | kStale)
        .Doc("2.8.0", "[pattern]", "Returns the channels that have subscribers, by default all",
             "O(N) with N the number of channels"),
    kChannels.Other("pubsub|help", 2)
        .Level(kTransactionLevel)
        .Flags(kLoading | kStale)
        .Doc("6.2.0", "", "Describes the subcommands"),
    kChannels.Other("pubsub|numpat", 2)
        .Level(kTransactionLevel)
        .Flags(kPubSub | kLoading | kStale)
        .Doc("2.8.0", "", "Counts the patterns that have subscribers"),
    kChannels.Other("pubsub|numsub", -2)
        .Level(kTransactionLevel)
        .Flags(kPubSub | kLoading | kStale)
        .Doc("2.8.0", "[channel [channel ...]]", "Counts the subscribers of channels",
             "O(N) with N the number of channels asked for"),
    kChannels.Other("pubsub|shardchannels", -2)
        .Level(kTransactionLevel)
        .Flags(kPubSub | kLoading | kStale)
        .Doc("7.0.0", "[pattern]",
             "Returns the shard channels that have subscribers, by default all",
             "O(N) with N the number of shard channels"),
    kChannels.Other("pubsub|shardnumsub", -2)
        .Level(kTransactionLevel)
        .Flags(kPubSub | kLoading | kStale)
        .Doc("7.0.0", "[shardchannel [shardchannel ...]]",
             "Counts the subscribers of shard channels",
             "O(N) with N the number of shard channels asked for"),
};

constexpr Command kPubsubCommands[] = {
    kChannels.Other("psubscribe", -2)
        .Level(kTransactionLevel)
        .Is(kNamesChannels | kNamesPatterns)
        .Flags(kPubSub | kNoScript | kLoading | kStale)
        .Doc("2.0.0", "pattern [pattern ...]", "Subscribes to all channels that match globs",
             "O(N) with N the number of patterns"),
    kChannels.Other("publish", 3)
        .Level(kTransactionLevel)
        .Is(kNamesChannels)
        .Fast()
        .Flags(kPubSub | kLoading | kStale)
        .Routed(Route::kSingle)
        .MayWrite()
        .Is(kAnyGroup)
        .Replayed(Replay::kSkip)
        .Doc("2.0.0", "channel message", "Sends a message to the subscribers of a channel",
             "O(N+M) with N the number of subscribers and M the number of all patterns"),
    kChannels.Other("pubsub", -2)
        .Level(kTransactionLevel)
        .With(kPubsubSubcommands)
        .Doc("2.8.0", "", "Commands about channels and their subscribers",
             "Depends on the subcommand"),
    kChannels.Other("punsubscribe", -1)
        .Level(kTransactionLevel)
        .Flags(kPubSub | kNoScript | kLoading | kStale)
        .Doc("2.0.0", "[pattern [pattern ...]]", "Ends subscriptions to globs, by default all",
             "O(N) with N the number of patterns"),
    kChannels.Other("spublish", 3, Key(1, kNotKey))
        .Level(kTransactionLevel)
        .Is(kNamesChannels)
        .Fast()
        .Flags(kPubSub | kLoading | kStale)
        .Routed(Route::kSingle)
        .MayWrite()
        .Replayed(Replay::kSkip)
        .Doc("7.0.0", "shardchannel message",
             "Sends a message to the subscribers of a shard channel",
             "O(N) with N the number of subscribers"),
    kChannels.Other("ssubscribe", -2, Keys(1, -1, kNotKey))
        .Level(kTransactionLevel)
        .Is(kNamesChannels)
        .Flags(kPubSub | kNoScript | kLoading | kStale)
        .Doc("7.0.0", "shardchannel [shardchannel ...]", "Subscribes to shard channels",
             "O(N) with N the number of shard channels"),
    kChannels.Other("subscribe", -2)
        .Level(kTransactionLevel)
        .Is(kNamesChannels)
        .Flags(kPubSub | kNoScript | kLoading | kStale)
        .Doc("2.0.0", "channel [channel ...]", "Subscribes to channels",
             "O(N) with N the number of channels"),
    kChannels.Other("sunsubscribe", -1, Keys(1, -1, kNotKey))
        .Level(kTransactionLevel)
        .Flags(kPubSub | kNoScript | kLoading | kStale)
        .Doc("7.0.0", "[shardchannel [shardchannel ...]]",
             "Ends subscriptions to shard channels, by default all",
             "O(N) with N the number of shard channels"),
    kChannels.Other("unsubscribe", -1)
        .Level(kTransactionLevel)
        .Flags(kPubSub | kNoScript | kLoading | kStale)
        .Doc("2.0.0", "[channel [channel ...]]", "Ends subscriptions to channels, by default all",
             "O(N) with N the number of channels"),
};

}  // namespace

Subcommands PubsubCommands() { return kPubsubCommands; }

}  // namespace kdb::redis
