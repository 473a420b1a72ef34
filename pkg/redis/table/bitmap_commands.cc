#include "pkg/redis/table/rows.h"

namespace kdb::redis {
namespace {

constexpr Command kBitmapCommands[] = {
    kBitmaps.Read("bitcount", -2, Key(1, kRO | kAccess))
        .Level(kTransactionLevel)
        .Doc("2.6.0", "key [start end [BYTE | BIT]]", "Counts the bits of a string that are set",
             "O(N) with N the length of the string"),
    kBitmaps.Write("bitfield", -2, Key(1, kRW | kAccess | kUpdate | kVariableFlags))
        .Level(kTransactionLevel)
        .Grows()
        .Event("setbit")
        .KeyNotes("This command allows both access and modification of the key")
        .Doc("3.2.0",
             "key [GET type offset | [OVERFLOW WRAP | SAT | FAIL] SET type offset value | INCRBY "
             "type offset increment ...]",
             "Reads and changes integers of any width inside a string",
             "O(N) with N the length of the string"),
    kBitmaps.Read("bitfield_ro", -2, Key(1, kRO | kAccess))
        .Level(kTransactionLevel)
        .Fast()
        .Doc("6.0.0", "key [GET type offset ...]", "Reads integers of any width inside a string",
             "O(1) for each GET"),
    kBitmaps.Write("bitop", -4, Key(2, kOW | kUpdate), Keys(3, -1, kRO | kAccess))
        .Level(kTransactionLevel)
        .Grows()
        .Doc("2.6.0", "AND | OR | XOR | NOT | DIFF | DIFF1 | ANDOR | ONE destkey key [key ...]",
             "Combines strings bit by bit and stores the result",
             "O(N) with N the length of all strings"),
    kBitmaps.Read("bitpos", -3, Key(1, kRO | kAccess))
        .Level(kTransactionLevel)
        .Doc("2.8.7", "key bit [start [end [BYTE | BIT]]]",
             "Finds the first bit of a string that is set, or that is clear",
             "O(N) with N the length of the string"),
    kBitmaps.Read("getbit", 3, Key(1, kRO | kAccess))
        .Level(kTransactionLevel)
        .Fast()
        .Doc("2.2.0", "key offset", "Returns a bit of a string"),
    kBitmaps.Write("setbit", 4, Key(1, kRW | kAccess | kUpdate))
        .Level(kTransactionLevel)
        .Grows()
        .Event("setbit")
        .Doc("2.2.0", "key offset value",
             "Sets or clears a bit of a string, padding it with zero bytes",
             "O(N) with N the length of the string"),
};

}  // namespace

Subcommands BitmapCommands() { return kBitmapCommands; }

}  // namespace kdb::redis
