// Commands that compare strings.
#include "pkg/redis/table/rows.h"

namespace kdb::redis {
namespace {

constexpr Command kCompareCommands[] = {
    kStrings.Write("delex", -2, Key(1, kRW | kDelete | kVariableFlags))
        .Level(kTransactionLevel)
        .Is(kDeletes)
        .Fast()
        .Doc("8.4.0", "key [IFEQ value | IFNE value | IFDEQ digest | IFDNE digest]",
             "Deletes a key if its string is, or is not, the given one",
             "O(N) with N the length of the string"),
    kStrings.Write("delifeq", 3, Key(1, kRM | kDelete))
        .Level(kHoldLevel)
        .Fast()
        .Is(kChangesUnlessZero | kDeletes)
        .Doc("9.0.0", "key value", "Deletes a key if its string is the given one",
             "O(N) with N the length of the string"),
    kStrings.Read("digest", 2, Key(1, kRO | kAccess))
        .Level(kHoldLevel)
        .Fast()
        .Doc("8.4.0", "key", "Returns the XXH3 hash of a string, for IFDEQ and IFDNE",
             "O(N) with N the length of the string"),
    kStrings.Read("lcs", -3, Keys(1, 2, kRO | kAccess))
        .Level(kTransactionLevel)
        .ScriptSteps(20'000'000)
        .Doc("7.0.0", "key1 key2 [LEN] [IDX] [MINMATCHLEN min-match-len] [WITHMATCHLEN]",
             "Returns the longest common subsequence of two strings",
             "O(N*M) with N and M the lengths of the strings"),
};

}  // namespace

Subcommands CompareCommands() { return kCompareCommands; }

}  // namespace kdb::redis
