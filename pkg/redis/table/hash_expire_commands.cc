// The commands for the expiry of fields. In complexities, N is the number of fields of the hash.
#include "pkg/redis/table/rows.h"

namespace kdb::redis {
namespace {

constexpr std::string_view kPerField = "O(M log N) for M arguments";

constexpr Row SetsFieldTime(std::string_view name, uint32_t level, std::string_view syntax,
                            std::string_view summary) {
  return kHashes.Write(name, -6, Key(1, kRW | kUpdate))
      .Level(level)
      .Fast()
      .Grows()
      .Is(kQuick)
      .Doc("7.4.0", syntax, summary, kPerField);
}

constexpr Row ReadsFieldTime(std::string_view name, uint32_t level, std::string_view summary) {
  return kHashes.Read(name, -5, Key(1, kRO | kAccess))
      .Level(level)
      .Fast()
      .Doc("7.4.0", "key FIELDS numfields field [field ...]", summary, kPerField);
}

constexpr Command kHashExpireCommands[] = {
    SetsFieldTime("hexpire", kStreamLevel,
                  "key seconds [NX | XX | GT | LT] FIELDS numfields field [field ...]",
                  "Lets fields expire after some seconds"),
    SetsFieldTime("hexpireat", kStreamLevel,
                  "key unix-time-seconds [NX | XX | GT | LT] FIELDS numfields field [field ...]",
                  "Lets fields expire at a Unix time in seconds")
        .Time(AbsoluteTime::kFieldSeconds),
    ReadsFieldTime("hexpiretime", kStreamLevel,
                   "Returns the Unix times in seconds at which fields expire")
        .Time(AbsoluteTime::kFieldReply),
    kHashes.Write("hgetex", -5, Key(1, kRW | kAccess | kUpdate))
        .Level(kHoldLevel)
        .Fast()
        .Is(kQuick)
        .Time(AbsoluteTime::kHgetex)
        .KeyNotes("RW and UPDATE because it changes the TTL")
        .Advice("ask for fewer fields at once")
        .Doc("8.0.0",
             "key [EX seconds | PX milliseconds | EXAT unix-time-seconds | PXAT "
             "unix-time-milliseconds | PERSIST] FIELDS numfields field [field ...]",
             "Returns the values of fields and changes their expiry", kPerField),
    kHashes.Write("hpersist", -5, Key(1, kRW | kUpdate))
        .Level(kStreamLevel)
        .Fast()
        .Is(kQuick)
        .Doc("7.4.0", "key FIELDS numfields field [field ...]", "Removes the expiry of fields",
             kPerField),
    SetsFieldTime("hpexpire", kStreamLevel,
                  "key milliseconds [NX | XX | GT | LT] FIELDS numfields field [field ...]",
                  "Lets fields expire after some milliseconds"),
    SetsFieldTime(
        "hpexpireat", kStreamLevel,
        "key unix-time-milliseconds [NX | XX | GT | LT] FIELDS numfields field [field ...]",
        "Lets fields expire at a Unix time in milliseconds")
        .Time(AbsoluteTime::kFieldMillis),
    ReadsFieldTime("hpexpiretime", kStreamLevel,
                   "Returns the Unix times in milliseconds at which fields expire")
        .Time(AbsoluteTime::kFieldReply),
    ReadsFieldTime("hpttl", kStreamLevel, "Returns the milliseconds until fields expire"),
    kHashes.Write("hsetex", -6, Key(1, kRW | kUpdate))
        .Level(kHoldLevel)
        .Fast()
        .Grows()
        .Is(kQuick | kChangesUnlessZero)
        .Time(AbsoluteTime::kHsetex)
        .Doc("8.0.0",
             "key [NX | XX] [FNX | FXX] [EX seconds | PX milliseconds | EXAT unix-time-seconds | "
             "PXAT unix-time-milliseconds | KEEPTTL] FIELDS numfields field value [field value "
             "...]",
             "Sets fields and their expiry, all or none", kPerField),
    ReadsFieldTime("httl", kStreamLevel, "Returns the seconds until fields expire"),
};

}  // namespace

Subcommands HashExpireCommands() { return kHashExpireCommands; }

}  // namespace kdb::redis
