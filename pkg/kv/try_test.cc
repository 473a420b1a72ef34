// Scripts that may write, in read batches: a try gives the log's reply, or none.
#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "absl/strings/escaping.h"
#include "pkg/base/sha1.h"
#include "pkg/exec/scripting/script_store.h"
#include "pkg/kv/replica_fixture_test.h"

namespace kdb::kv {
namespace {

constexpr char kNeedsTheLog[] = "by index";
constexpr char kReleasesLock[] =
    "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) end return 0";

class TryTest : public ReplicaTest {
 protected:
  explicit TryTest(uint32_t level = kPriceLevel) {
    log_.RaiseLevel(level);
    Run("SET k v");
  }

  // With the key "k".
  static wire::Op EvalOp(std::string_view script, std::string_view argument = "other") {
    return ArgumentsOp({"EVAL", script, "1", "k", argument}, 0);
  }
  std::string Logged(const wire::Op& op) {
    ++seq_;
    return std::string(Send({session_, seq_, seq_, true}, {op}).results.at(0).reply);
  }
  // Returns the script's digest.
  std::string Load(std::string_view script) {
    return Logged(ArgumentsOp({"SCRIPT", "LOAD", script}, 0)).substr(5, 40);
  }
  std::vector<std::string> TryAll(const std::vector<wire::Op>& ops, const ReadOptions& options) {
    auto now = [this] { return log_.now_ms; };
    const std::string batch = EncodedBatch({.may_step = true, .may_borrow = true}, ops);
    ReadResult read = replica_.state().Read(batch, 2, now, options).value();
    needs_tick_ = read.needs_tick;
    bytes_ = std::move(read.reply);
    reply_ = wire::DecodeBatchReply(bytes_).value();
    std::vector<std::string> replies;
    for (const wire::Result& result : reply_.results) {
      replies.emplace_back(result.code == wire::ResultCode::kByIndex ? kNeedsTheLog : result.reply);
    }
    return replies;
  }
  std::string Try(const wire::Op& op, const ReadOptions& options = {}) {
    return TryAll({op}, options).at(0);
  }
  std::string LoadAndTry(std::string_view script, const ReadOptions& options = {}) {
    Load(script);
    return Try(EvalOp(script), options);
  }
};

TEST_F(TryTest, OnlyTheCallThatWritesNeedsTheLog) {
  const std::string digest = Load(kReleasesLock);
  const std::vector<wire::Op> ops = {EvalOp(kReleasesLock), EvalOp(kReleasesLock, "v"),
                                     ArgumentsOp({"EVALSHA", digest, "1", "k", "other"}, 0),
                                     ArgumentsOp({"EVALSHA", digest, "1", "k", "v"}, 0),
                                     CommandOp("GET k")};
  EXPECT_THAT(TryAll(ops, {}), ::testing::ElementsAre(":0\r\n", kNeedsTheLog, ":0\r\n",
                                                      kNeedsTheLog, "$1\r\nv\r\n"));
}

TEST_F(TryTest, FunctionsAreTriedToo) {
  const std::string library = fmt::format(
      "#!lua name=locks\nredis.register_function('release', function(KEYS, ARGV) {} end)",
      kReleasesLock);
  ASSERT_EQ(Logged(ArgumentsOp({"FUNCTION", "LOAD", library}, 0)), "$5\r\nlocks\r\n");
  EXPECT_EQ(Try(CommandOp("FCALL release 1 k other")), ":0\r\n");
  EXPECT_EQ(Try(CommandOp("FCALL release 1 k v")), kNeedsTheLog);
  EXPECT_EQ(Try(CommandOp("FCALL missing 1 k")), Run("FCALL missing 1 k"));
}

TEST_F(TryTest, RepliesAndErrorsAreThoseOfTheLog) {
  Run("HSET h a 1 b 2");
  Run("PFADD p a b c");
  Run("SET t v PX 5000");
  for (const std::string_view script : {
           "return {1, 'two', {false, 3.5}, redis.status_reply('fine')}",
           "redis.setresp(3) return redis.call('hgetall', 'h')",
           "return {redis.call('pttl', 't'), redis.call('pexpiretime', 't')}",
           "return {redis.call('pfcount', 'p'), redis.call('touch', 'k'), redis.call('dbsize')}",
           "return redis.call('sscan', 'none', 0)",
           "redis.call('select', 1) return redis.call('get', 'k')",
           "return {redis.call('info', 'server'), redis.call('waitaof', 1, 0, 0)}",
           "return redis.call('hget', KEYS[1], 'f')",
           "return redis.pcall('nosuch')",
           "return redis.call('set', KEYS[1])",
           "error('no')",
           "return missing",
           "#!lua\nreturn redis.call('get', KEYS[1])",
           "#!lua flags=no-writes\nreturn redis.call('del', KEYS[1])",
           "#!lua flags=no-writes\nreturn redis.pcall('publish', 'c', 'm')",
           "does not compile",
       }) {
    for (const int version : {2, 3}) {
      wire::Op op = EvalOp(script);
      op.resp_version = static_cast<uint8_t>(version);
      const std::string logged = Logged(op);
      EXPECT_EQ(Try(op), logged) << script;
    }
  }
}

TEST_F(TryTest, NoScriptCanCatchTheEndOfItsTry) {
  for (const std::string_view script : {
           "redis.pcall('del', 'k') return 1",
           "pcall(redis.call, 'del', 'k') return 1",
           "return redis.pcall('del', 'none')",
           "coroutine.resume(coroutine.create(function() redis.call('del', 'k') end)) return 1",
           "xpcall(function() redis.call('del', 'k') end, function() end) return 1",
       }) {
    EXPECT_EQ(LoadAndTry(script), kNeedsTheLog) << script;
  }
}

TEST_F(TryTest, MessagesAndTheTimeNeedTheLog) {
  EXPECT_EQ(LoadAndTry("return redis.call('publish', 'c', 'm')"), kNeedsTheLog);
  EXPECT_EQ(LoadAndTry("return redis.call('spublish', 'c', 'm')"), kNeedsTheLog);
  EXPECT_EQ(LoadAndTry("return redis.call('time')"), kNeedsTheLog);
}

TEST_F(TryTest, LongWorkNeedsTheLog) {
  for (int i = 0; i < 40; ++i) Run(fmt::format("RPUSH list {}", std::string(50'000, 'x')));
  for (const std::string_view script : {"for i = 1, 1e6 do end return 1", "while true do end",
                                        "return #redis.pcall('lrange', 'list', 0, -1)"}) {
    EXPECT_EQ(LoadAndTry(script), kNeedsTheLog) << script;
  }
  EXPECT_EQ(Try(CommandOp("EVAL_RO for\ti=1,1e6\tdo\tend\treturn(1) 0")), ":1\r\n");
}

TEST_F(TryTest, AScriptThatTheGroupLacksNeedsTheLog) {
  EXPECT_EQ(Try(EvalOp(kReleasesLock)), kNeedsTheLog);
  const std::string digest = Load(kReleasesLock);
  EXPECT_EQ(Try(EvalOp(kReleasesLock)), ":0\r\n");
  Run("SCRIPT FLUSH");
  EXPECT_EQ(Try(EvalOp(kReleasesLock)), kNeedsTheLog);
  EXPECT_EQ(Try(ArgumentsOp({"EVALSHA", digest, "1", "k", "other"}, 0)), kNeedsTheLog);
}

TEST_F(TryTest, AScriptInUseIsNotForgotten) {
  const wire::Op op = EvalOp(kReleasesLock);
  Logged(op);
  int logged = 0;
  for (uint64_t i = 0; i < 2 * exec::kMaxEvaluatedScripts; ++i) {
    Run(fmt::format("EVAL return({}) 0", i));
    if (Try(op) != kNeedsTheLog) continue;
    ++logged;
    Logged(op);
  }
  EXPECT_THAT(logged, ::testing::AllOf(::testing::Gt(2), ::testing::Lt(10)));
}

TEST_F(TryTest, TheUsersRulesHold) {
  for (const std::string_view script :
       {"return redis.call('get', 'theirs')", "return redis.call('del', 'k')",
        "return {redis.acl_check_cmd('get', 'k'), redis.acl_check_cmd('del', 'k')}"}) {
    wire::Op op = EvalOp(script);
    op.user = "app ~k +@all -del";
    const std::string logged = Logged(op);
    EXPECT_EQ(Try(op), logged) << script;
  }
}

TEST_F(TryTest, ItReportsTheKeysThatItRead) {
  wire::Op op = EvalOp("return redis.call('get', ARGV[1])");
  op.reports_keys = true;
  Logged(op);
  const std::string report(reply_.results.at(0).script_keys);
  EXPECT_EQ(Try(op), "$-1\r\n");
  EXPECT_EQ(reply_.results.at(0).script_keys, report);
  EXPECT_THAT(report, ::testing::HasSubstr("other"));
}

TEST_F(TryTest, AKeyThatExpiredByTheLocalClockNeedsATick) {
  constexpr char kScript[] = "return redis.call('pttl', KEYS[1])";
  Run("SET k v PX 10");
  Load(kScript);
  log_.now_ms += 20;
  EXPECT_EQ(Try(EvalOp(kScript)), ":-2\r\n");
  EXPECT_TRUE(needs_tick_);
  EXPECT_THAT(Try(EvalOp(kScript), {.expired = ExpiredKeys::kShow}),
              ::testing::MatchesRegex(":[0-9]+\r\n"));
}

TEST_F(TryTest, ItSeesKeysThatTheHoldKeeps) {
  Run("SET k v PX 10");
  Run("kdb.sethold for 1");
  log_.now_ms += 500;
  EXPECT_EQ(LoadAndTry("return redis.call('get', KEYS[1])"), "$1\r\nv\r\n");
  EXPECT_FALSE(needs_tick_);
}

TEST_F(TryTest, RandomDrawsNeedTheLog) {
  Run("SADD set a b c");
  Run("HSET hash a 1 b 2");
  Run("ZADD zset 1 a 2 b");
  for (const std::string_view script :
       {"if math.random() < 1e-9 then redis.call('del', KEYS[1]) end", "error(math.random())",
        "return redis.call('srandmember', 'set')", "return redis.call('hrandfield', 'hash', -3)",
        "return redis.call('zrandmember', 'zset', 1)", "return redis.call('randomkey')"}) {
    EXPECT_EQ(LoadAndTry(script), kNeedsTheLog) << script;
  }
}

TEST_F(TryTest, TheLogDecidesWhileDisksAreFull) {
  EXPECT_EQ(LoadAndTry(kReleasesLock, {.no_room = true}), kNeedsTheLog);
}

TEST_F(TryTest, ATransactionIsNotTried) {
  Load("return(1)");
  EXPECT_EQ(Try(TransactionOp({"EVAL return(1) 0"})), "-ERR 'eval' cannot run here\r\n");
}

class EarlierLevelTryTest : public TryTest {
 protected:
  EarlierLevelTryTest() : TryTest(kHoldLevel) {}
};

TEST_F(EarlierLevelTryTest, NothingIsTried) { EXPECT_EQ(LoadAndTry(kReleasesLock), kNeedsTheLog); }

TEST_F(EarlierLevelTryTest, ALoggedEvalRoStoresItsScript) {
  Logged(TransactionOp({"SET k v", "EVAL_RO return(1) 0"}));
  const std::array<uint8_t, 20> bytes = Sha1("return(1)");
  const std::string digest = absl::BytesToHexString(std::string(bytes.begin(), bytes.end()));
  EXPECT_EQ(Read("SCRIPT EXISTS " + digest), "*1\r\n:1\r\n");
}

}  // namespace
}  // namespace kdb::kv
