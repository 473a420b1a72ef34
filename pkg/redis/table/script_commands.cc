#include "pkg/redis/table/rows.h"

namespace kdb::redis {
namespace {

constexpr uint32_t kEvalFlags = kNoScript | kStale | kSkipMonitor | kNoMandatoryKeys;

constexpr Command kScriptSubcommands[] = {
    kScripting.Other("script|exists", -3)
        .Level(kTransactionLevel)
        .Flags(kNoScript)
        .Routed(Route::kAllGroups, Merge::kEachTrue)
        .Is(kAnyGroup)
        .Tips("request_policy:all_shards response_policy:agg_logical_and")
        .Doc("2.6.0", "sha1 [sha1 ...]", "Tells which scripts are known",
             "O(N) with N the number of digests"),
    kScripting.Other("script|flush", -2)
        .Level(kTransactionLevel)
        .Flags(kNoScript)
        .Routed(Route::kAllGroups, Merge::kAllOk)
        .MayWrite()
        .Is(kFlushesScripts)
        .Tips("request_policy:all_nodes response_policy:all_succeeded")
        .Doc("2.6.0", "[ASYNC | SYNC]", "Forgets all scripts", "O(N) with N the number of scripts"),
    kScripting.Other("script|help", 2)
        .Level(kTransactionLevel)
        .Flags(kLoading | kStale)
        .Routed(Route::kSingle)
        .Doc("5.0.0", "", "Describes the subcommands"),
    kScripting.Other("script|kill", 2)
        .Level(kTransactionLevel)
        .Flags(kNoScript | kAllowBusy)
        .Routed(Route::kSingle)
        .Tips("request_policy:all_shards response_policy:one_succeeded")
        .Doc("2.6.0", "", "Finds no script to stop: each ends at its limits"),
    kScripting.Other("script|load", 3)
        .Level(kTransactionLevel)
        .Flags(kNoScript | kStale)
        .Routed(Route::kAllGroups, Merge::kAnyNonNull)
        .MayWrite()
        .Is(kLoadsScript)
        .Tips("request_policy:all_nodes response_policy:all_succeeded")
        .Doc("2.6.0", "script", "Makes a script known by its SHA-1 digest",
             "O(N) with N the length of the script"),
};

constexpr Command kScriptCommands[] = {
    kScripting.Other("eval", -3, CountedKeys(2, kRW | kAccess | kUpdate))
        .Level(kTransactionLevel)
        .Flags(kEvalFlags)
        .Routed(Route::kSingle)
        .MayWrite()
        .Is(kEvaluates)
        .KeyNotes("We cannot tell how the keys will be used so we assume the worst, RW and UPDATE")
        .Doc("2.6.0", "script numkeys [key [key ...]] [arg [arg ...]]",
             "Runs a Lua script, atomically", "Depends on the script"),
    kScripting.Read("eval_ro", -3, CountedKeys(2, kRO | kAccess))
        .Level(kTransactionLevel)
        .Flags(kEvalFlags)
        .Is(kEvaluates)
        .KeyNotes("We cannot tell how the keys will be used so we assume the worst, RO and ACCESS")
        .Doc("7.0.0", "script numkeys [key [key ...]] [arg [arg ...]]",
             "Runs a Lua script that only reads", "Depends on the script"),
    kScripting.Other("evalsha", -3, CountedKeys(2, kRW | kAccess | kUpdate))
        .Level(kTransactionLevel)
        .Flags(kEvalFlags)
        .Routed(Route::kSingle)
        .MayWrite()
        .Is(kEvaluates | kByDigest)
        .Doc("2.6.0", "sha1 numkeys [key [key ...]] [arg [arg ...]]",
             "Runs the Lua script with a SHA-1 digest, atomically", "Depends on the script"),
    kScripting.Read("evalsha_ro", -3, CountedKeys(2, kRO | kAccess))
        .Level(kTransactionLevel)
        .Flags(kEvalFlags)
        .Is(kEvaluates | kByDigest)
        .Doc("7.0.0", "sha1 numkeys [key [key ...]] [arg [arg ...]]",
             "Runs the Lua script with a SHA-1 digest, which only reads", "Depends on the script"),
    kScripting.Other("script", -2)
        .Level(kTransactionLevel)
        .OnlyAcl(0)
        .With(kScriptSubcommands)
        .Replayed(Replay::kSkip)
        .Doc("2.6.0", "", "Commands about scripts", "Depends on the subcommand"),
};

}  // namespace

Subcommands ScriptCommands() { return kScriptCommands; }

}  // namespace kdb::redis
