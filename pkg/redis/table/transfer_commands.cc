// Commands that take a value from one key, or one server, to another.
#include "pkg/redis/table/rows.h"

namespace kdb::redis {
namespace {

constexpr Command kTransferCommands[] = {
    kGeneric.Write("copy", -3, Key(1, kRO | kAccess), Key(2, kOW | kUpdate))
        .Level(kTransactionLevel)
        .Grows()
        .Event("copy_to")
        .Is(kReplacesAsNew | kNeedsSavepoint | kCopiesInSteps | kPushes)
        .Reaches(Reach::kCopy)
        .RelativeExpiry()
        .Doc("6.2.0", "source destination [DB destination-db] [REPLACE]",
             "Copies a value and its expiry to another key", "O(N) with N the length of the value"),
    kGeneric.Read("dump", 2, Key(1, kRO | kAccess))
        .Level(kTransactionLevel)
        .Tips("nondeterministic_output")
        .Advice("read the key in ranges or with a scan")
        .Doc("2.6.0", "key", "Returns a value in the form that RESTORE takes, here and in Redis",
             "O(N) with N the length of the value"),
    kGeneric.Write("move", 3, Key(1, kRW | kAccess | kUpdate))
        .Level(kTransactionLevel)
        .Fast()
        .Reaches(Reach::kMove)
        .Is(kNeedsSavepoint | kCopiesInSteps | kPushes)
        .RelativeExpiry()
        .Doc("1.0.0", "key db", "Moves a key to another database",
             "O(N) with N the length of the value"),
    kGeneric.Write("rename", 3, Key(1, kRW | kAccess | kDelete), Key(2, kOW | kUpdate))
        .Level(kTransactionLevel)
        .Is(kCreatesKey | kNeedsSavepoint | kCopiesInSteps | kPushes)
        .RelativeExpiry()
        .Doc("1.0.0", "key newkey", "Renames a key; replaces the new name's value",
             "O(N) with N the length of the value"),
    kGeneric.Write("renamenx", 3, Key(1, kRW | kAccess | kDelete), Key(2, kOW | kInsert))
        .Level(kTransactionLevel)
        .Fast()
        .Is(kCreatesKey | kNeedsSavepoint | kCopiesInSteps | kPushes)
        .RelativeExpiry()
        .Doc("1.0.0", "key newkey", "Renames a key if the new name does not exist",
             "O(N) with N the length of the value"),
    kGeneric.Write("restore", -4, Key(1, kOW | kUpdate))
        .Level(kTransactionLevel)
        .Grows()
        .Event("restore")
        .Is(kReplacesAsNew)
        .Time(AbsoluteTime::kRestore)
        .Acl(acl::kDangerous)
        .Advice("send the value in parts with APPEND, as kdb-backup import does")
        .RelativeExpiry()
        .Doc("2.6.0",
             "key ttl serialized-value [REPLACE | APPEND] [ABSTTL] [IDLETIME seconds] [FREQ "
             "frequency]",
             "Creates a key from what DUMP returned, here or in Redis",
             "O(N) with N the length of the value"),
    kServer.Write("swapdb", 3)
        .Level(kCollectionLevel)
        .Fast()
        .Reaches(Reach::kSwap)
        .Is(kNeedsSavepoint)
        .Acl(acl::kKeyspace | acl::kDangerous)
        .Advice("export each database with kdb-backup and import it as the other")
        .Replayed(Replay::kWholeDatabases)
        .Doc("4.0.0", "index1 index2", "Exchanges the keys of two databases",
             "O(N) with N the size of both"),
};

}  // namespace

Subcommands TransferCommands() { return kTransferCommands; }

}  // namespace kdb::redis
