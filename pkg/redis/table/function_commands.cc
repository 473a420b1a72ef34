#include "pkg/redis/table/rows.h"

namespace kdb::redis {
namespace {

constexpr uint32_t kFcallFlags = kNoScript | kStale | kSkipMonitor | kNoMandatoryKeys;
constexpr std::string_view kFcallSyntax = "function numkeys [key [key ...]] [arg [arg ...]]";

// FUNCTION runs in the group that owns slot 0. In a transaction, any group can answer a question.
constexpr Row AsksAboutFunctions(Row row) {
  return row.Routed(Route::kSingle).Is(kAboutFunctions | kAnyGroup);
}
constexpr Row ChangesFunctions(Row row) {
  return row.Flags(kNoScript)
      .Is(kAboutFunctions | kChangesFunctions)
      .Tips("request_policy:all_shards response_policy:all_succeeded");
}

constexpr Command kFunctionSubcommands[] = {
    ChangesFunctions(kScripting.Write("function|delete", 3).Level(kStreamLevel))
        .Doc("7.0.0", "library-name", "Deletes a library and its functions"),
    AsksAboutFunctions(kScripting.Other("function|dump", 2).Level(kStreamLevel))
        .Flags(kNoScript)
        .Doc("7.0.0", "", "Serializes all libraries", "O(N) with N the size of the libraries"),
    ChangesFunctions(kScripting.Write("function|flush", -2).Level(kStreamLevel))
        .Doc("7.0.0", "[ASYNC | SYNC]", "Deletes all libraries",
             "O(N) with N the number of functions"),
    AsksAboutFunctions(kScripting.Other("function|help", 2).Level(kStreamLevel))
        .Flags(kLoading | kStale)
        .Doc("7.0.0", "", "Describes the subcommands"),
    AsksAboutFunctions(kScripting.Other("function|kill", 2).Level(kStreamLevel))
        .Flags(kNoScript | kAllowBusy)
        .Tips("request_policy:all_shards response_policy:one_succeeded")
        .Doc("7.0.0", "", "Finds no function to stop: each ends at its limits"),
    AsksAboutFunctions(kScripting.Other("function|list", -2).Level(kStreamLevel))
        .Flags(kNoScript)
        .Tips("nondeterministic_output_order")
        .Doc("7.0.0", "[LIBRARYNAME pattern] [WITHCODE]", "Lists libraries and their functions",
             "O(N) with N the size of the libraries"),
    ChangesFunctions(kScripting.Write("function|load", -3).Level(kStreamLevel))
        .Grows()
        .Doc("7.0.0", "[REPLACE] function-code", "Adds a library to all shard groups",
             "O(N) with N the size of the libraries"),
    ChangesFunctions(kScripting.Write("function|restore", -3).Level(kStreamLevel))
        .Grows()
        .Doc("7.0.0", "serialized-value [FLUSH | APPEND | REPLACE]",
             "Adds the libraries that FUNCTION DUMP has serialized",
             "O(N) with N the size of the libraries"),
    AsksAboutFunctions(kScripting.Other("function|stats", 2).Level(kStreamLevel))
        .Flags(kNoScript | kAllowBusy)
        .Tips("nondeterministic_output request_policy:all_shards response_policy:special")
        .Doc("7.0.0", "", "Counts libraries and functions"),
};

constexpr Command kFunctionCommands[] = {
    kScripting.Other("fcall", -3, CountedKeys(2, kRW | kAccess | kUpdate))
        .Level(kStreamLevel)
        .Flags(kFcallFlags)
        .Routed(Route::kSingle)
        .MayWrite()
        .Is(kEvaluates | kCallsFunction)
        .KeyNotes("We cannot tell how the keys will be used so we assume the worst, RW and UPDATE")
        .Doc("7.0.0", kFcallSyntax, "Calls a function, atomically", "Depends on the function"),
    kScripting.Read("fcall_ro", -3, CountedKeys(2, kRO | kAccess))
        .Level(kStreamLevel)
        .Flags(kFcallFlags)
        .Is(kEvaluates | kCallsFunction)
        .KeyNotes("We cannot tell how the keys will be used so we assume the worst, RO and ACCESS")
        .Doc("7.0.0", kFcallSyntax, "Calls a function that only reads", "Depends on the function"),
    kScripting.Other("function", -2)
        .Level(kStreamLevel)
        .OnlyAcl(0)
        .With(kFunctionSubcommands)
        .Doc("7.0.0", "", "Commands about libraries of functions", "Depends on the subcommand"),
};

}  // namespace

Subcommands FunctionCommands() { return kFunctionCommands; }

}  // namespace kdb::redis
