#include "pkg/redis/table/rows.h"

namespace kdb::redis {
namespace {

constexpr uint32_t kAclFlags = kNoScript | kLoading | kStale;

constexpr Command kAclSubcommands[] = {
    kServer.Other("acl|cat", -2)
        .Level(kUserLevel)
        .Flags(kAclFlags)
        .Doc("6.0.0", "[category]", "Lists the categories, or the commands in one"),
    kServer.Other("acl|deluser", -3)
        .Level(kUserLevel)
        .Flags(kAdmin | kAclFlags)
        .Doc("6.0.0", "username [username ...]",
             "Deletes users, and closes their connections at all proxies",
             "O(N) with N the number of users"),
    kServer.Other("acl|dryrun", -4)
        .Level(kUserLevel)
        .Flags(kAdmin | kAclFlags)
        .Is(kHasSecrets)
        .Doc("7.0.0", "username command [arg [arg ...]]", "Tells whether a user may run a command"),
    kServer.Other("acl|genpass", -2)
        .Level(kUserLevel)
        .Flags(kAclFlags)
        .Doc("6.0.0", "[bits]", "Returns a random password"),
    kServer.Other("acl|getuser", 3)
        .Level(kUserLevel)
        .Flags(kAdmin | kAclFlags)
        .Doc("6.0.0", "username", "Returns the rules of a user", "O(N) with N the number of rules"),
    kServer.Other("acl|help", 2)
        .Level(kUserLevel)
        .Flags(kLoading | kStale)
        .Doc("6.0.0", "", "Describes the subcommands"),
    kServer.Other("acl|list", 2)
        .Level(kUserLevel)
        .Flags(kAdmin | kAclFlags)
        .Doc("6.0.0", "", "Returns all users as lines of an ACL file",
             "O(N) with N the number of users"),
    kServer.Other("acl|log", -2)
        .Level(kUserLevel)
        .Flags(kAdmin | kAclFlags)
        .Doc("6.0.0", "[count | RESET]", "Returns or forgets what this proxy has denied",
             "O(N) with N the number of entries"),
    kServer.Other("acl|save", 2)
        .Level(kUserLevel)
        .Flags(kAdmin | kAclFlags)
        .Doc("6.0.0", "", "Does nothing: every change is already durable"),
    kServer.Other("acl|setuser", -3)
        .Level(kUserLevel)
        .Flags(kAdmin | kAclFlags)
        .Is(kHasSecrets)
        .Doc("6.0.0", "username [rule [rule ...]]", "Creates or changes a user for all proxies",
             "O(N) with N the number of users"),
    kServer.Other("acl|users", 2)
        .Level(kUserLevel)
        .Flags(kAdmin | kAclFlags)
        .Doc("6.0.0", "", "Lists the names of all users", "O(N) with N the number of users"),
    kServer.Other("acl|whoami", 2)
        .Level(kUserLevel)
        .Flags(kAclFlags)
        .Doc("6.0.0", "", "Returns the user of this connection"),
};

// The level keeps the name unknown to scripts for as long as some replica may not know it.
constexpr Command kAclCommands[] = {
    kServer.Other("acl", -2)
        .Level(kUserLevel)
        .With(kAclSubcommands)
        .Doc("6.0.0", "", "Commands about users", "Depends on the subcommand"),
};

}  // namespace

Subcommands AclCommands() { return kAclCommands; }

}  // namespace kdb::redis
