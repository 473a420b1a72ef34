// The rows of streams and their consumer groups.
#include "pkg/redis/replay.h"
#include "pkg/redis/stream_read.h"
#include "pkg/redis/table/rows.h"

namespace kdb::redis {
namespace {

constexpr std::string_view kStreamCountAdvice = "use a smaller COUNT";
constexpr std::string_view kReplyVaries = "nondeterministic_output";
constexpr std::string_view kPerIdAndGroup = "O(M G log N) for M arguments and G groups";

constexpr KeySpec KeysAfterStreams(int from) {
  return KeysAfter("STREAMS", from, kRO | kAccess, /*last=*/-1, /*limit=*/2);
}

constexpr Command kXgroupCommands[] = {
    kStreams.Write("xgroup|create", -5, Key(2, kRW | kInsert))
        .Level(kStreamLevel)
        .Grows()
        .Doc("5.0.0", "key group id | $ [MKSTREAM] [ENTRIESREAD entries-read]",
             "Adds a consumer group that reads the entries after an id", "O(log N)"),
    kStreams.Write("xgroup|createconsumer", 5, Key(2, kRW | kInsert))
        .Level(kStreamLevel)
        .Grows()
        .Doc("6.2.0", "key group consumer", "Adds a consumer to a group", "O(log N)"),
    kStreams.Write("xgroup|delconsumer", 5, Key(2, kRW | kDelete))
        .Level(kStreamLevel)
        .Is(kRemovesInSteps)
        .Doc("5.0.0", "key group consumer", "Removes a consumer and its pending entries",
             "O(M log N) for M pending entries"),
    kStreams.Write("xgroup|destroy", 4, Key(2, kRW | kDelete))
        .Level(kStreamLevel)
        .Doc("5.0.0", "key group", "Removes a consumer group", "O(log N)"),
    kStreams.Other("xgroup|help", 2)
        .Level(kStreamLevel)
        .Flags(kLoading | kStale)
        .Doc("5.0.0", "", "Lists the subcommands"),
    kStreams.Write("xgroup|setid", -5, Key(2, kRW | kUpdate))
        .Level(kStreamLevel)
        .Doc("5.0.0", "key group id | $ [ENTRIESREAD entries-read]",
             "Sets the id after which a group reads on", "O(log N)"),
};

constexpr Command kXinfoCommands[] = {
    kStreams.Read("xinfo|consumers", 4, Key(2, kRO | kAccess))
        .Level(kStreamLevel)
        .Tips(kReplyVaries)
        .Advice("remove idle consumers with XGROUP DELCONSUMER")
        .Doc("5.0.0", "key group", "Describes the consumers of a group",
             "O(M log N) for M consumers"),
    kStreams.Read("xinfo|groups", 3, Key(2, kRO | kAccess))
        .Level(kStreamLevel)
        .Advice("remove unused groups with XGROUP DESTROY")
        .Doc("5.0.0", "key", "Describes the consumer groups", "O(M log N) for M groups"),
    kStreams.Other("xinfo|help", 2)
        .Level(kStreamLevel)
        .Flags(kLoading | kStale)
        .Doc("5.0.0", "", "Lists the subcommands"),
    kStreams.Read("xinfo|stream", -3, Key(2, kRO | kAccess))
        .Level(kStreamLevel)
        .Advice(kStreamCountAdvice)
        .Doc("5.0.0", "key [FULL [COUNT count]]", "Describes a stream", "O(log N)"),
};

constexpr Command kStreamCommands[] = {
    kStreams.Write("xack", -4, Key(1, kRW | kUpdate))
        .Level(kStreamLevel)
        .Fast()
        .Is(kQuick | kDeletes)
        .Doc("5.0.0", "key group id [id ...]", "Acknowledges entries, which then are not pending",
             "O(M log N) for M arguments"),
    kStreams.Write("xackdel", -6, Key(1, kRW | kUpdate | kDelete))
        .Level(kHoldLevel)
        .Fast()
        .Is(kDeletes)
        .Doc("8.2.0", "key group [KEEPREF | DELREF | ACKED] IDS numids id [id ...]",
             "Acknowledges entries and removes them", kPerIdAndGroup),
    kStreams.Write("xadd", -5, Key(1, kRW | kUpdate))
        .Level(kStreamLevel)
        .Fast()
        .Grows()
        .Is(kQuick | kTrimsStream | kWorksAtEnds | kPushes)
        .Tips(kReplyVaries)
        .KeyNotes("UPDATE instead of INSERT because of the optional trimming feature")
        .Replayed(Replay::kWithProducer)
        .Inexact(IsInexactTrim)
        .Doc(
            "5.0.0",
            "key [NOMKSTREAM] [KEEPREF | DELREF | ACKED] [IDMPAUTO pid | IDMP pid iid] "
            "[MAXLEN | MINID [= | ~] threshold [LIMIT count]] * | id field value [field value ...]",
            "Appends an entry", "O(log N)"),
    kStreams.Write("xautoclaim", -6, Key(1, kRW | kDelete))
        .Level(kStreamLevel)
        .Fast()
        .Tips(kReplyVaries)
        .Advice(kStreamCountAdvice)
        .Doc("6.2.0", "key group consumer min-idle-time start [COUNT count] [JUSTID]",
             "Looks for idle pending entries, and gives them to a consumer",
             "O(M log N) for a count of M"),
    kStreams.Write("xcfgset", -2, Key(1, kRW | kUpdate))
        .Level(kQueueLevel)
        .Fast()
        .Replayed(Replay::kIfSupported)
        .Doc("8.6.0", "key [IDMP-DURATION seconds] [IDMP-MAXSIZE count]",
             "Sets how long and how many messages a stream remembers for each producer",
             "O(log N)"),
    kStreams.Write("xclaim", -6, Key(1, kRW | kUpdate))
        .Level(kStreamLevel)
        .Fast()
        .Tips(kReplyVaries)
        .Advice("claim fewer ids at once, or use JUSTID")
        .Doc("5.0.0",
             "key group consumer min-idle-time id [id ...] [IDLE ms] [TIME unix-time-milliseconds] "
             "[RETRYCOUNT count] [FORCE] [JUSTID] [LASTID lastid]",
             "Gives pending entries to a consumer", "O(M log N) for M arguments"),
    kStreams.Write("xdel", -3, Key(1, kRW | kDelete))
        .Level(kStreamLevel)
        .Fast()
        .Is(kQuick | kDeletes)
        .Doc("5.0.0", "key id [id ...]", "Removes entries", "O(M log N) for M arguments"),
    kStreams.Write("xdelex", -5, Key(1, kRW | kDelete))
        .Level(kHoldLevel)
        .Fast()
        .Is(kDeletes)
        .Doc("8.2.0", "key [KEEPREF | DELREF | ACKED] IDS numids id [id ...]",
             "Removes entries, with regard to consumer groups", kPerIdAndGroup),
    kStreams.Other("xgroup", -2)
        .Level(kStreamLevel)
        .OnlyAcl(0)
        .With(kXgroupCommands)
        .Doc("5.0.0", "", "Manages consumer groups", "Depends on the subcommand"),
    kStreams.Other("xinfo", -2)
        .Level(kStreamLevel)
        .OnlyAcl(0)
        .With(kXinfoCommands)
        .Doc("5.0.0", "", "Describes streams and their readers", "Depends on the subcommand"),
    kStreams.Read("xlen", 2, Key(1, kRO))
        .Level(kStreamLevel)
        .Fast()
        .Doc("5.0.0", "key", "Counts the entries", "O(log N)"),
    kStreams.Write("xnack", -7, Key(1, kRW | kUpdate))
        .Level(kQueueLevel)
        .Fast()
        .Replayed(Replay::kRelease)
        .Advice("release fewer ids at once")
        .Doc("8.8.0",
             "key group SILENT | FAIL | FATAL IDS numids id [id ...] [RETRYCOUNT count] [FORCE]",
             "Releases pending entries, so that any consumer can claim them at once",
             "O(M log N) for M arguments"),
    kStreams.Read("xpending", -3, Key(1, kRO | kAccess))
        .Level(kStreamLevel)
        .Tips(kReplyVaries)
        .Advice(kStreamCountAdvice)
        .Doc("5.0.0", "key group [[IDLE min-idle-time] start end count [consumer]]",
             "Lists the entries that were delivered and not acknowledged",
             "O(log N + M) for M entries looked at"),
    kStreams.Read("xrange", -4, Key(1, kRO | kAccess))
        .Level(kStreamLevel)
        .Advice(kStreamCountAdvice)
        .Doc("5.0.0", "key start end [COUNT count]", "Returns the entries between two ids",
             "O(log N + M) for M entries returned"),
    kStreams.Read("xread", -4, KeysAfterStreams(1))
        .Level(kStreamLevel)
        .FindsKeys(FindStreamKeys)
        .Flags(kBlocking)
        .Pops(Pop::kStream)
        .Advice(kStreamCountAdvice)
        .Doc("5.0.0",
             "[COUNT count] [MAXCOUNT count] [MAXSIZE bytes] [BLOCK milliseconds] "
             "STREAMS key [key ...] id [id ...]",
             "Returns the entries after an id, or waits for some",
             "O(log N + M) for M entries returned"),
    kStreams.Write("xreadgroup", -7, KeysAfterStreams(4))
        .Level(kStreamLevel)
        .FindsKeys(FindStreamKeys)
        .Flags(kBlocking)
        .Pops(Pop::kStreamGroup)
        .Advice(kStreamCountAdvice)
        .Doc("5.0.0",
             "GROUP group consumer [COUNT count] [MAXCOUNT count] [MAXSIZE bytes] "
             "[BLOCK milliseconds] [CLAIM min-idle-time] [NOACK] STREAMS key [key ...] id [id ...]",
             "Delivers new or pending entries to a consumer, or waits for some",
             "O(M log N) for M entries returned"),
    kStreams.Read("xrevrange", -4, Key(1, kRO | kAccess))
        .Level(kStreamLevel)
        .Advice(kStreamCountAdvice)
        .Doc("5.0.0", "key end start [COUNT count]", "XRANGE with the newest entry first",
             "O(log N + M) for M entries returned"),
    kStreams.Write("xsetid", -3, Key(1, kRW | kUpdate))
        .Level(kStreamLevel)
        .Fast()
        .Grows()
        .Doc("5.0.0", "key last-id [ENTRIESADDED entries-added] [MAXDELETEDID max-deleted-id]",
             "Sets the last id and the counters of a stream", "O(log N)"),
    kStreams.Write("xtrim", -4, Key(1, kRW | kDelete))
        .Level(kStreamLevel)
        .Is(kQuick | kTrimsStream | kWorksAtEnds)
        .Tips(kReplyVaries)
        .Inexact(IsInexactTrim)
        .Doc("5.0.0",
             "key MAXLEN | MINID [= | ~] threshold [LIMIT count] [KEEPREF | DELREF | ACKED]",
             "Removes the oldest entries", "O(log N)"),
};

}  // namespace

Subcommands StreamCommands() { return kStreamCommands; }

}  // namespace kdb::redis
