#include "pkg/redis/table/rows.h"

namespace kdb::redis {
namespace {

constexpr Command kCommandSubcommands[] = {
    kServer.Other("command|count", 2)
        .Level(kFirstLevel)
        .Flags(kLoading | kStale)
        .Acl(acl::kConnection)
        .Doc("2.8.13", "", "Counts the commands"),
    kServer.Other("command|docs", -2)
        .Level(kFirstLevel)
        .Flags(kLoading | kStale)
        .Acl(acl::kConnection)
        .Tips("nondeterministic_output_order")
        .Doc("7.0.0", "[command-name [command-name ...]]", "Documents commands, by default all",
             "O(N) with N the number of commands"),
    kServer.Other("command|getkeys", -4)
        .Level(kFirstLevel)
        .Flags(kLoading | kStale)
        .Acl(acl::kConnection)
        .Doc("2.8.13", "command [arg [arg ...]]", "Returns the keys in a command",
             "O(N) with N the number of arguments"),
    kServer.Other("command|getkeysandflags", -4)
        .Level(kFirstLevel)
        .Flags(kLoading | kStale)
        .Acl(acl::kConnection)
        .Doc("7.0.0", "command [arg [arg ...]]",
             "Returns the keys in a command and how it uses them",
             "O(N) with N the number of arguments"),
    kServer.Other("command|help", 2)
        .Level(kFirstLevel)
        .Flags(kLoading | kStale)
        .Acl(acl::kConnection)
        .Doc("5.0.0", "", "Describes the subcommands"),
    kServer.Other("command|info", -2)
        .Level(kFirstLevel)
        .Flags(kLoading | kStale)
        .Acl(acl::kConnection)
        .Tips("nondeterministic_output_order")
        .Doc("2.8.13", "[command-name [command-name ...]]", "Describes commands, by default all",
             "O(N) with N the number of commands"),
    kServer.Other("command|list", -2)
        .Level(kFirstLevel)
        .Flags(kLoading | kStale)
        .Acl(acl::kConnection)
        .Tips("nondeterministic_output_order")
        .Doc("7.0.0", "[FILTERBY MODULE module-name | ACLCAT category | PATTERN pattern]",
             "Returns the names of commands", "O(N) with N the number of commands"),
};

constexpr Command kConfigSubcommands[] = {
    kServer.Other("config|get", -3)
        .Level(kFirstLevel)
        .Flags(kAdmin | kNoScript | kLoading | kStale)
        .Doc("2.0.0", "parameter [parameter ...]", "Returns the settings that match globs",
             "O(N) with N the number of settings"),
    kServer.Other("config|help", 2)
        .Level(kFirstLevel)
        .Flags(kLoading | kStale)
        .Doc("5.0.0", "", "Describes the subcommands"),
    kServer.Other("config|resetstat", 2)
        .Level(kFirstLevel)
        .Flags(kAdmin | kNoScript | kLoading | kStale)
        .Is(kUsesCounts)
        .Doc("2.0.0", "", "Sets the counters of INFO to zero"),
    kServer.Other("config|set", -4)
        .Level(kFirstLevel)
        .Flags(kAdmin | kNoScript | kLoading | kStale)
        .Is(kHasSecrets)
        .Tips("request_policy:all_nodes response_policy:all_succeeded")
        .Doc("2.0.0", "parameter value [parameter value ...]", "Changes settings",
             "O(N) with N the number of settings"),
};

constexpr Command kModuleSubcommands[] = {
    kServer.Other("module|help", 2)
        .Level(kStepLevel)
        .Flags(kLoading | kStale)
        .Doc("5.0.0", "", "Describes the subcommands"),
    kServer.Other("module|list", 2)
        .Level(kStepLevel)
        .Flags(kAdmin | kNoScript)
        .Tips("nondeterministic_output_order")
        .Doc("4.0.0", "", "Returns the loaded modules: there are none"),
};

constexpr Command kServerCommands[] = {
    kServer.Other("command", -1)
        .Level(kFirstLevel)
        .Flags(kLoading | kStale)
        .Acl(acl::kConnection)
        .With(kCommandSubcommands)
        .Tips("nondeterministic_output_order")
        .Doc("2.8.13", "", "Describes all commands", "O(N) with N the number of commands"),
    kServer.Other("config", -2)
        .Level(kFirstLevel)
        .With(kConfigSubcommands)
        .Doc("2.0.0", "", "Commands about the configuration", "Depends on the subcommand"),
    kServer.Read("dbsize", 1)
        .Level(kFirstLevel)
        .Fast()
        .Routed(Route::kAllGroups, Merge::kSum)
        .Acl(acl::kKeyspace)
        .Tips("request_policy:all_shards response_policy:agg_sum")
        .Doc("1.0.0", "", "Counts the keys", "O(N) with N the number of slots"),
    kServer.Write("flushall", -1)
        .Level(kFirstLevel)
        .Routed(Route::kAllGroups, Merge::kAllOk)
        .ScriptSteps(500'000)
        .Acl(acl::kDangerous | acl::kKeyspace)
        .Tips("request_policy:all_shards response_policy:all_succeeded")
        .Reaches(Reach::kAll)
        .Replayed(Replay::kWholeDatabases)
        .Doc("1.0.0", "[ASYNC | SYNC]", "Deletes all keys; atomic per shard group",
             "O(N) with N the number of slots"),
    kServer.Write("flushdb", -1)
        .Level(kFirstLevel)
        .Routed(Route::kAllGroups, Merge::kAllOk)
        .ScriptSteps(500'000)
        .Acl(acl::kDangerous | acl::kKeyspace)
        .Tips("request_policy:all_shards response_policy:all_succeeded")
        .Replayed(Replay::kWholeDatabases)
        .Doc("1.0.0", "[ASYNC | SYNC]", "Deletes all keys; atomic per shard group",
             "O(N) with N the number of slots"),
    kServer.Other("info", -1)
        .Level(kFirstLevel)
        .Flags(kLoading | kStale)
        .Is(kUsesCounts)
        .Acl(acl::kDangerous)
        .Tips("nondeterministic_output request_policy:all_shards response_policy:special")
        .Doc("1.0.0", "[section [section ...]]", "Describes the server and the cluster"),
    kServer.Other("lastsave", 1)
        .Level(kParityLevel)
        .Fast()
        .Flags(kLoading | kStale)
        .Acl(acl::kAdmin | acl::kDangerous)
        .Tips("nondeterministic_output")
        .Doc("1.0.0", "", "Returns the Unix time of the newest full backup"),
    kServer.Other("module", -2)
        .Level(kStepLevel)
        .With(kModuleSubcommands)
        .Doc("4.0.0", "", "Commands about modules", "Depends on the subcommand"),
    kServer.Other("role", 1)
        .Level(kFirstLevel)
        .Fast()
        .Flags(kNoScript | kLoading | kStale)
        .Acl(acl::kAdmin | acl::kDangerous)
        .Doc("2.8.12", "", "Returns the replication role: always master"),
    kServer.Other("time", 1)
        .Level(kFirstLevel)
        .Fast()
        .Flags(kLoading | kStale)
        .Tips("nondeterministic_output")
        .Doc("2.6.0", "", "Returns the server's time"),
};

}  // namespace

Subcommands ServerCommands() { return kServerCommands; }

}  // namespace kdb::redis
