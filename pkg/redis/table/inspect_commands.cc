// OBJECT and MEMORY: how a value is kept.
#include "pkg/redis/table/rows.h"

namespace kdb::redis {
namespace {

constexpr Command kObjectCommands[] = {
    kGeneric.Read("object|encoding", 3, Key(2, kRO))
        .Level(kTransactionLevel)
        .Tips("nondeterministic_output")
        .Doc("2.2.3", "key", "Returns the encoding that Redis would choose for a value"),
    kGeneric.Read("object|freq", 3, Key(2, kRO))
        .Level(kTransactionLevel)
        .Tips("nondeterministic_output")
        .Doc("4.0.0", "key", "Returns an error: accesses are not counted"),
    kGeneric.Other("object|help", 2)
        .Level(kTransactionLevel)
        .Flags(kLoading | kStale)
        .Doc("6.2.0", "", "Lists the subcommands"),
    kGeneric.Read("object|idletime", 3, Key(2, kRO))
        .Level(kTransactionLevel)
        .Tips("nondeterministic_output")
        .Doc("2.2.3", "key", "Returns 0: times of access are not kept"),
    kGeneric.Read("object|refcount", 3, Key(2, kRO))
        .Level(kTransactionLevel)
        .Tips("nondeterministic_output")
        .Doc("2.2.3", "key", "Returns the number of references that Redis would have to a value"),
};

constexpr Command kMemoryCommands[] = {
    kServer.Other("memory|help", 2)
        .Level(kTransactionLevel)
        .Flags(kLoading | kStale)
        .Doc("4.0.0", "", "Lists the subcommands"),
    kServer.Read("memory|usage", -3, Key(2, kRO))
        .Level(kTransactionLevel)
        .Doc("4.0.0", "key [SAMPLES count]",
             "Returns the bytes that a key and its value take, before compression"),
};

constexpr Command kInspectCommands[] = {
    kServer.Other("memory", -2)
        .Level(kTransactionLevel)
        .With(kMemoryCommands)
        .Doc("4.0.0", "", "Tells how much space keys take", "Depends on the subcommand"),
    kGeneric.Other("object", -2)
        .Level(kTransactionLevel)
        .OnlyAcl(0)
        .With(kObjectCommands)
        .Doc("2.2.3", "", "Describes how Redis would keep a value", "Depends on the subcommand"),
};

}  // namespace

Subcommands InspectCommands() { return kInspectCommands; }

}  // namespace kdb::redis
