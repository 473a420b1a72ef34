// Transactions: one step or nothing, and what WATCH notices.
#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "pkg/kv/replica_fixture_test.h"

namespace kdb::kv {
namespace {

using ::testing::HasSubstr;
using ::testing::StartsWith;
using wire::ResultCode;

constexpr char kNull[] = "*-1\r\n";

class TransactionTest : public ReplicaTest {
 protected:
  explicit TransactionTest(const ShardOptions& options = {}) : ReplicaTest(options) {
    log_.OwnAll();
    log_.RaiseLevel();
    OpenSession();
  }

  wire::Result RunOp(const wire::Op& op) {
    Send({.session = session_, .seq = ++seq_}, {op});
    return reply_.results.empty() ? wire::Result() : reply_.results[0];
  }
  std::string Exec(const std::vector<std::string_view>& lines,
                   const std::vector<wire::Watch>& watches = {}) {
    return std::string(RunOp(TransactionOp(lines, watches)).reply);
  }
  // By a read of this moment.
  wire::Result ReadOp(const wire::Op& op) {
    bytes_ =
        replica_.state().Read(EncodedBatch({}, {op}), 1, [this] { return log_.now_ms; }, {})->reply;
    reply_ = *wire::DecodeBatchReply(bytes_);
    return reply_.results[0];
  }
  // As a proxy asks for it.
  wire::Watch Watch(std::string_view key) {
    const std::string reply = Read(fmt::format("kdb.watch {}", key));
    EXPECT_THAT(reply, StartsWith("*1\r\n:"));
    return {.key = key, .rev = std::stoull(reply.substr(5))};
  }
  // What EXEC says if `line` came between it and the WATCH of `k`.
  std::string ExecAfter(std::string_view line) {
    const wire::Watch watch = Watch("k");
    Run(line);
    return Exec({"DBSIZE"}, {watch});
  }
};

TEST_F(TransactionTest, AnswersEachCommand) {
  EXPECT_EQ(Exec({"SET a 1", "INCR a", "SET b x", "INCR b", "GET b", "GET none"}),
            "*6\r\n+OK\r\n:2\r\n+OK\r\n-ERR value is not an integer or out of range\r\n"
            "$1\r\nx\r\n$-1\r\n");
  EXPECT_EQ(reply_.results[0].code, ResultCode::kReply);
  EXPECT_EQ(Exec({}), "*0\r\n");
  wire::Op op = TransactionOp({"GET none"});
  op.resp_version = 3;
  EXPECT_EQ(RunOp(op).reply, "*1\r\n_\r\n");
  op.watches = {{"none", 2}};
  EXPECT_EQ(RunOp(op).reply, "_\r\n");
}

TEST_F(TransactionTest, IsOneWrite) {
  const size_t before = replica_.engine().writes;
  Exec({"SET a 1", "SET b 1", "DEL a"});
  EXPECT_EQ(replica_.engine().writes, before + 1);
}

TEST_F(TransactionTest, ACommandThatCannotRunStopsAll) {
  for (std::string_view bad : {"NOSUCH x", "GET", "PING", "kdb.watch"}) {
    const wire::Result result = RunOp(TransactionOp({"SET a 1", bad}));
    EXPECT_EQ(result.code, ResultCode::kFailed) << bad;
    EXPECT_THAT(std::string(result.reply), StartsWith("-ERR ")) << bad;
  }
  wire::Op op = TransactionOp({"SET a 1", "SET b 1"});
  op.slots.pop_back();
  EXPECT_THAT(std::string(RunOp(op).reply), HasSubstr("in none of its slots"));
  op = TransactionOp({"SET a 1"}, {{"b", 1}});
  op.slots = {shard::SlotOf("a")};
  EXPECT_THAT(std::string(RunOp(op).reply), HasSubstr("in none of its slots"));
  EXPECT_EQ(Run("DBSIZE"), ":0\r\n");
}

TEST_F(TransactionTest, LatenessAndOwnershipAreOfTheWhole) {
  wire::Op late = TransactionOp({"SET a 1"});
  late.not_after_ms = kNoon - 1;
  EXPECT_EQ(RunOp(late).code, ResultCode::kLate);
  wire::Op no_room = TransactionOp({"DEL a"});
  no_room.no_room = true;
  EXPECT_THAT(std::string(RunOp(no_room).reply), StartsWith("-OOM "));
}

TEST_F(TransactionTest, OfReadsAlone) {
  Run("SET a 1");
  const wire::Watch watch = Watch("a"), none = Watch("none");
  const std::string expected = "*2\r\n$1\r\n1\r\n:1\r\n";
  EXPECT_EQ(ReadOp(TransactionOp({"GET a", "DBSIZE"}, {watch, none})).reply, expected);
  EXPECT_EQ(ReadOp(TransactionOp({"GET a", "SET a 2"})).code, ResultCode::kFailed);
  Run("SET a 2");
  EXPECT_EQ(ReadOp(TransactionOp({"GET a"}, {watch})).reply, kNull);
  Run("SET none 2");
  Run("DEL none");
  EXPECT_EQ(ReadOp(TransactionOp({"GET a"}, {none})).reply, kNull);
}

TEST_F(TransactionTest, WatchNoticesEveryChangeOfAKey) {
  for (std::string_view line : {"SET k v", "APPEND k x", "DEL k", "PEXPIRE k 1000", "FLUSHALL",
                                "GETSET k v", "GETDEL k", "SETRANGE k 0 v"}) {
    Run("SET k v");
    EXPECT_EQ(ExecAfter(line), kNull) << line;
  }
  for (std::string_view line : {"GET k", "SET other v", "DEL other", "PERSIST k", "SET k v NX"}) {
    Run("SET k v");
    EXPECT_THAT(ExecAfter(line), StartsWith("*1\r\n")) << line;
  }
  Run("SET k v");
  const wire::Watch watch = Watch("k");
  Run("DEL k");
  Run("SET k v");
  EXPECT_EQ(Exec({"DBSIZE"}, {watch}), kNull);
}

TEST_F(TransactionTest, WatchNoticesThatAKeyExpires) {
  Run("SET k v PX 10");
  const wire::Watch watch = Watch("k");
  log_.now_ms += 10;
  EXPECT_EQ(Exec({"DBSIZE"}, {watch}), kNull);
}

TEST_F(TransactionTest, WatchOfAnAbsentKeyNoticesThatItCame) {
  EXPECT_THAT(ExecAfter("SET other v"), StartsWith("*1\r\n"));
  EXPECT_EQ(ExecAfter("SET k v"), kNull);
  // And went.
  Run("DEL k");
  wire::Watch watch = Watch("k");
  Run("SET k v");
  Run("DEL k");
  EXPECT_EQ(Exec({"DBSIZE"}, {watch}), kNull);
  for (const bool swept : {false, true}) {
    watch = Watch("k");
    Run("SET k v PX 10");
    log_.now_ms += 10;
    if (swept) log_.Add(EntryKind::kExpireKeys);
    EXPECT_EQ(Exec({"DBSIZE"}, {watch}), kNull) << swept;
  }
}

// A lock that ran out is still in the engine for a while.
TEST_F(TransactionTest, AKeyThatHadExpiredBeforeWatchDoesNotCount) {
  Run("SET k v PX 10");
  log_.now_ms += 10;
  log_.Add(EntryKind::kTick);
  Apply();
  const wire::Watch watch = Watch("k");
  EXPECT_THAT(Exec({"DBSIZE"}, {watch}), StartsWith("*1\r\n"));
  log_.Add(EntryKind::kExpireKeys);
  Apply();
  EXPECT_EQ(replica_.state().stats().keys, 0u);
  EXPECT_THAT(Exec({"DBSIZE"}, {watch}), StartsWith("*1\r\n"));
}

TEST_F(TransactionTest, WatchesOutliveTheirLeader) {
  Run("SET k v");
  const wire::Watch there = Watch("k"), absent = Watch("a"), other = Watch("b");
  Run("SET a v");
  Run("DEL a");
  replica_.Reopen();
  EXPECT_EQ(Exec({"DBSIZE"}, {absent}), kNull);
  EXPECT_THAT(Exec({"DBSIZE"}, {there, other}), StartsWith("*1\r\n"));
}

// In the log its number must not depend on what was written when.
TEST_F(TransactionTest, WatchInTheLogKnowsTheEntriesBefore) {
  Send({.session = session_, .seq = ++seq_}, {CommandOp("SET a 1"), CommandOp("kdb.watch k a")});
  const uint64_t rev = 1;
  const std::string logged(reply_.results[1].reply);  // the next call replaces reply_
  EXPECT_EQ(logged, fmt::format("*2\r\n:{}\r\n:{}\r\n", 2 * rev + 1, 2 * rev));
  EXPECT_EQ(Read("kdb.watch k a"), logged);
}

class TransactionLimitTest : public TransactionTest {
 protected:
  TransactionLimitTest()
      : TransactionTest(
            {.rules = {.limits = {.max_reply_bytes = 10'000}, .max_batch_written_bytes = 50'000}}) {
    Run("SET k " + std::string(4000, 'v'));
    Run("SET old v PX 50000");
  }

  // Nothing but the session and the index moves.
  void ExpectNothingHappened(const std::vector<std::string_view>& lines, const std::string& why) {
    const std::string keys = Read("kdb.keyspace"), values = Read("MGET k old new n");
    const uint64_t rev = replica_.state().stats().rev;
    const wire::Result result = RunOp(TransactionOp(lines));
    EXPECT_EQ(result.code, ResultCode::kFailed);
    EXPECT_THAT(std::string(result.reply), HasSubstr(why));
    EXPECT_EQ(Read("kdb.keyspace"), keys);
    EXPECT_EQ(Read("MGET k old new n"), values);
    EXPECT_EQ(replica_.state().stats().rev, rev);
    EXPECT_EQ(Run("PTTL old"), ":50000\r\n");
  }
};

TEST_F(TransactionLimitTest, TooLargeRepliesTakeAllBack) {
  for (std::string_view first : {"SET new v", "INCR n", "DEL old", "FLUSHALL", "PERSIST old"}) {
    SCOPED_TRACE(first);
    ExpectNothingHappened({first, "SET new w", "GETSET new x", "SETRANGE new 9000 v", "GETDEL new",
                           "SETRANGE n 9000 v", "GET n"},
                          "replies are too large together");
  }
  EXPECT_THAT(Exec({"GET k", "GET k"}), StartsWith("*2\r\n"));
}

TEST_F(TransactionLimitTest, TooMuchWrittenTakesAllBack) {
  ExpectNothingHappened({"SETRANGE new 30000 v", "SETRANGE n 30000 v", "DEL k"},
                        "write too much together");
  // A command that begins within the limit is executed whole.
  EXPECT_EQ(Exec({"SETRANGE new 30000 v", "SETRANGE n 30000 v"}), "*2\r\n:30001\r\n:30001\r\n");
}

TEST_F(TransactionLimitTest, LargeBoundedReadsGoByIndex) {
  wire::Op op = TransactionOp({"GET k", "GET k"});
  op.bounded_reply = true;
  EXPECT_EQ(RunOp(op).code, ResultCode::kByIndex);
  op = TransactionOp({"GET k", "GET k", "SET n 1"});  // it writes, and must say so
  op.bounded_reply = true;
  EXPECT_EQ(RunOp(op).code, ResultCode::kReply);
}

// What was taken back leaves no trace, wherever the entries were cut into writes.
TEST_F(TransactionLimitTest, ReplicasAgree) {
  constexpr std::string_view kLines[] = {
      "SET a 1", "SET b 2 PX 40",      "DEL a",     "MGET k k k", "INCR n", "FLUSHALL",
      "GET k",   "SETRANGE c 30000 v", "PERSIST b", "KEYS *"};
  Random random(7);
  for (int i = 0; i < 300; ++i) {
    log_.now_ms += static_cast<int64_t>(random.Uniform(20));
    std::vector<std::string_view> lines;
    for (uint64_t n = random.Uniform(6); n > 0; --n) {
      lines.push_back(kLines[random.Uniform(std::size(kLines))]);
    }
    log_.Batch({.session = session_, .seq = ++seq_, .ack_below = seq_}, {TransactionOp(lines)});
    const std::string value = "SET k " + std::string(4000, 'v');
    log_.Batch({.session = session_, .seq = ++seq_, .ack_below = seq_}, {CommandOp(value)});
  }
  Apply();
  Replica other(
      {.rules = {.limits = {.max_reply_bytes = 10'000}, .max_batch_written_bytes = 50'000}});
  other.CatchUp(log_.log(), 7);
  EXPECT_EQ(other.Digest(), replica_.Digest());
}

}  // namespace
}  // namespace kdb::kv
