#include "pkg/redis/table/rows.h"

namespace kdb::redis {
namespace {

constexpr Command kClientSubcommands[] = {
    kConnection.Other("client|caching", 3)
        .Level(kMoveLevel)
        .Flags(kNoScript | kLoading | kStale)
        .Doc("6.0.0", "YES | NO", "Sets whether the keys of the next command are tracked"),
    kConnection.Other("client|getname", 2)
        .Level(kFirstLevel)
        .Flags(kNoScript | kLoading | kStale)
        .Doc("2.6.9", "", "Returns the name of this connection"),
    kConnection.Other("client|getredir", 2)
        .Level(kMoveLevel)
        .Flags(kNoScript | kLoading | kStale)
        .Doc("6.0.0", "", "Returns the id of the client that gets the invalidations"),
    kConnection.Other("client|help", 2)
        .Level(kFirstLevel)
        .Flags(kLoading | kStale)
        .Doc("5.0.0", "", "Describes the subcommands"),
    kConnection.Other("client|id", 2)
        .Level(kFirstLevel)
        .Flags(kNoScript | kLoading | kStale)
        .Doc("5.0.0", "", "Returns the id of this connection"),
    kConnection.Other("client|info", 2)
        .Level(kFirstLevel)
        .Flags(kNoScript | kLoading | kStale)
        .Tips("nondeterministic_output")
        .Doc("6.2.0", "", "Describes this connection"),
    kConnection.Other("client|kill", -3)
        .Level(kMoveLevel)
        .Flags(kAdmin | kNoScript | kLoading | kStale)
        .Doc("2.4.0",
             "ip:port | [ID client-id] [TYPE NORMAL | MASTER | REPLICA | PUBSUB] [USER username] "
             "[ADDR ip:port] [LADDR ip:port] [SKIPME YES | NO] [MAXAGE seconds]",
             "Closes connections at any proxy", "O(N) with N the number of connections"),
    kConnection.Other("client|list", -2)
        .Level(kFirstLevel)
        .Flags(kAdmin | kNoScript | kLoading | kStale)
        .Tips("nondeterministic_output")
        .Doc("2.4.0", "[TYPE NORMAL | MASTER | REPLICA | PUBSUB] [ID client-id [client-id ...]]",
             "Describes the connections of all proxies", "O(N) with N the number of connections"),
    kConnection.Other("client|no-evict", 3)
        .Level(kFirstLevel)
        .Flags(kAdmin | kNoScript | kLoading | kStale)
        .Doc("7.0.0", "ON | OFF", "Accepted; connections are not evicted for memory"),
    kConnection.Other("client|no-touch", 3)
        .Level(kFirstLevel)
        .Flags(kNoScript | kLoading | kStale)
        .Doc("7.2.0", "ON | OFF", "Accepted; reads never change a key"),
    kConnection.Other("client|pause", -3)
        .Level(kMoveLevel)
        .Flags(kAdmin | kNoScript | kLoading | kStale)
        .Doc("2.9.50", "timeout [WRITE | ALL]", "Holds back the commands of all proxies' clients"),
    kConnection.Other("client|reply", 3)
        .Level(kFirstLevel)
        .Flags(kNoScript | kLoading | kStale)
        .Doc("3.2.0", "ON | OFF | SKIP", "Sets whether commands get replies"),
    kConnection.Other("client|setinfo", 4)
        .Level(kFirstLevel)
        .Flags(kNoScript | kLoading | kStale)
        .Doc("7.2.0", "LIB-NAME libname | LIB-VER libver",
             "Sets the client library's name or version"),
    kConnection.Other("client|setname", 3)
        .Level(kFirstLevel)
        .Flags(kNoScript | kLoading | kStale)
        .Doc("2.6.9", "connection-name", "Names this connection"),
    kConnection.Other("client|tracking", -3)
        .Level(kMoveLevel)
        .Flags(kNoScript | kLoading | kStale)
        .Is(kTracksKeys)
        .Doc("6.0.0",
             "ON | OFF [REDIRECT client-id] [PREFIX prefix [PREFIX prefix ...]] [BCAST] [OPTIN] "
             "[OPTOUT] [NOLOOP]",
             "Sets whether the client learns of changes to the keys that it caches"),
    kConnection.Other("client|trackinginfo", 2)
        .Level(kMoveLevel)
        .Flags(kNoScript | kLoading | kStale)
        .Doc("6.2.0", "", "Describes the tracking of this connection"),
    kConnection.Other("client|unblock", -3)
        .Level(kMoveLevel)
        .Flags(kAdmin | kNoScript | kLoading | kStale)
        .Doc("5.0.0", "client-id [TIMEOUT | ERROR]",
             "Ends the blocking command of a client at any proxy"),
    kConnection.Other("client|unpause", 2)
        .Level(kMoveLevel)
        .Flags(kAdmin | kNoScript | kLoading | kStale)
        .Doc("6.2.0", "", "Ends CLIENT PAUSE"),
};

constexpr Command kConnectionCommands[] = {
    kConnection.Other("auth", -2)
        .Level(kFirstLevel)
        .Fast()
        .Flags(kNoScript | kLoading | kStale | kNoAuth | kAllowBusy)
        .Is(kHasSecrets)
        .Doc("1.0.0", "[username] password", "Authenticates the connection"),
    kConnection.Other("client", -2)
        .Level(kFirstLevel)
        .OnlyAcl(0)
        .With(kClientSubcommands)
        .Doc("2.4.0", "", "Commands about connections", "Depends on the subcommand"),
    kConnection.Other("echo", 2)
        .Level(kFirstLevel)
        .Fast()
        .Flags(kLoading | kStale)
        .Doc("1.0.0", "message", "Returns its argument"),
    kConnection.Other("hello", -1)
        .Level(kFirstLevel)
        .Fast()
        .Flags(kNoScript | kLoading | kStale | kNoAuth | kAllowBusy)
        .Is(kHasSecrets)
        .Doc("6.0.0", "[protover [AUTH username password] [SETNAME clientname]]",
             "Chooses the protocol version and describes the server"),
    kConnection.Other("ping", -1)
        .Level(kFirstLevel)
        .Fast()
        .Tips("request_policy:all_shards response_policy:all_succeeded")
        .Replayed(Replay::kSkip)
        .Doc("1.0.0", "[message]", "Returns PONG, or its argument"),
    kConnection.Other("quit", -1)
        .Level(kFirstLevel)
        .Fast()
        .Flags(kNoScript | kLoading | kStale | kNoAuth | kAllowBusy)
        .Doc("1.0.0", "", "Closes the connection"),
    kConnection.Other("reset", 1)
        .Level(kFirstLevel)
        .Fast()
        .Flags(kNoScript | kLoading | kStale | kNoAuth | kAllowBusy)
        .Doc("6.2.0", "", "Resets the connection to its initial state"),
    kConnection.Other("select", 2)
        .Level(kFirstLevel)
        .Fast()
        .Flags(kLoading | kStale)
        .Is(kSelects)
        .Doc("1.0.0", "index", "Selects one of the databases 0 to 15"),
};

}  // namespace

Subcommands ConnectionCommands() { return kConnectionCommands; }

}  // namespace kdb::redis
