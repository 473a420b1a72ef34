#include "pkg/redis/table/rows.h"

namespace kdb::redis {
namespace {

constexpr std::string_view kLatencyTips =
    "nondeterministic_output request_policy:all_nodes response_policy:special";

constexpr Command kLatencySubcommands[] = {
    kServer.Other("latency|help", 2)
        .Level(kMoveLevel)
        .Flags(kLoading | kStale)
        .Doc("2.8.13", "", "Describes the subcommands"),
    kServer.Other("latency|histogram", -2)
        .Level(kMoveLevel)
        .Flags(kAdmin | kNoScript | kLoading | kStale)
        .Is(kUsesCounts)
        .Tips(kLatencyTips)
        .Doc("7.0.0", "[command [command ...]]", "Returns how long commands took at this proxy",
             "O(N) with N the number of commands"),
    kServer.Other("latency|history", 3)
        .Level(kMoveLevel)
        .Flags(kAdmin | kNoScript | kLoading | kStale)
        .Is(kUsesCounts)
        .Tips(kLatencyTips)
        .Doc("2.8.13", "event", "Returns the latency spikes of an event"),
    kServer.Other("latency|latest", 2)
        .Level(kMoveLevel)
        .Flags(kAdmin | kNoScript | kLoading | kStale)
        .Is(kUsesCounts)
        .Tips(kLatencyTips)
        .Doc("2.8.13", "", "Returns the last latency spike of each event"),
    kServer.Other("latency|reset", -2)
        .Level(kMoveLevel)
        .Flags(kAdmin | kNoScript | kLoading | kStale)
        .Is(kUsesCounts)
        .Tips("request_policy:all_nodes response_policy:all_succeeded")
        .Doc("2.8.13", "[event [event ...]]", "Forgets latency spikes"),
};

constexpr Command kSlowlogSubcommands[] = {
    kServer.Other("slowlog|get", -2)
        .Level(kMoveLevel)
        .Flags(kAdmin | kLoading | kStale)
        .Is(kUsesCounts)
        .Tips("request_policy:all_nodes nondeterministic_output")
        .Doc("2.2.12", "[count]", "Returns the newest slow commands of this proxy",
             "O(N) with N the number of entries returned"),
    kServer.Other("slowlog|help", 2)
        .Level(kMoveLevel)
        .Flags(kLoading | kStale)
        .Doc("6.2.0", "", "Describes the subcommands"),
    kServer.Other("slowlog|len", 2)
        .Level(kMoveLevel)
        .Flags(kAdmin | kLoading | kStale)
        .Is(kUsesCounts)
        .Tips("request_policy:all_nodes response_policy:agg_sum nondeterministic_output")
        .Doc("2.2.12", "", "Counts the entries of the slow log"),
    kServer.Other("slowlog|reset", 2)
        .Level(kMoveLevel)
        .Flags(kAdmin | kLoading | kStale)
        .Is(kUsesCounts)
        .Tips("request_policy:all_nodes response_policy:all_succeeded")
        .Doc("2.2.12", "", "Empties the slow log", "O(N) with N the number of entries"),
};

constexpr Command kHotkeysSubcommands[] = {
    kServer.Other("hotkeys|get", 2)
        .Level(kWeightLevel)
        .Flags(kAdmin | kNoScript)
        .Is(kUsesCounts)
        .Tips("nondeterministic_output request_policy:special response_policy:special")
        .Doc("8.6.0", "", "Returns the hottest keys that the user may read"),
    kServer.Other("hotkeys|help", 2)
        .Level(kWeightLevel)
        .Flags(kLoading | kStale)
        .Doc("8.6.1", "", "Describes the subcommands"),
    kServer.Other("hotkeys|reset", 2)
        .Level(kWeightLevel)
        .Flags(kAdmin | kNoScript)
        .Is(kUsesCounts)
        .Tips("request_policy:special")
        .Doc("8.6.0", "", "Drops the results"),
    kServer.Other("hotkeys|start", -2)
        .Level(kWeightLevel)
        .Flags(kAdmin | kNoScript)
        .Is(kUsesCounts)
        .Tips("request_policy:special")
        .Doc("8.6.0",
             "METRICS count [CPU] [NET] [COUNT k] [DURATION seconds] [SAMPLE ratio] [SLOTS count "
             "slot [slot ...]]",
             "Starts to measure the keys of this proxy's clients"),
    kServer.Other("hotkeys|stop", 2)
        .Level(kWeightLevel)
        .Flags(kAdmin | kNoScript)
        .Is(kUsesCounts)
        .Tips("request_policy:special")
        .Doc("8.6.0", "", "Stops measuring, and keeps the results"),
};

constexpr Command kDiagnosticCommands[] = {
    kServer.Other("hotkeys", -2)
        .Level(kWeightLevel)
        .With(kHotkeysSubcommands)
        .Doc("8.6.0", "", "Commands about hot keys", "Depends on the subcommand"),
    kServer.Other("latency", -2)
        .Level(kMoveLevel)
        .With(kLatencySubcommands)
        .Doc("2.8.13", "", "Commands about latency", "Depends on the subcommand"),
    kServer.Other("monitor", 1)
        .Level(kMoveLevel)
        .Flags(kAdmin | kNoScript | kLoading | kStale)
        .Is(kUsesCounts)
        .Doc("1.0.0", "", "Streams the commands that this proxy runs"),
    kServer.Other("slowlog", -2)
        .Level(kMoveLevel)
        .With(kSlowlogSubcommands)
        .Doc("2.2.12", "", "Commands about the slow log", "Depends on the subcommand"),
};

}  // namespace

Subcommands DiagnosticCommands() { return kDiagnosticCommands; }

}  // namespace kdb::redis
