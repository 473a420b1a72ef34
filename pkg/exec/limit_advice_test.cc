// The error of a limit names a way out that its command has.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "pkg/exec/test_shard_test.h"
#include "pkg/testing/engine/memory_engine.h"

namespace kdb::exec {
namespace {

using ::testing::EndsWith;
using ::testing::HasSubstr;

class LimitAdviceTest : public ::testing::Test {
 protected:
  LimitAdviceTest() {
    shard_.OpenBatch();
    for (int i = 0; i < 300; ++i) {
      const std::string n = std::to_string(i), member = n + std::string(100, 'm');
      shard_("SADD set " + member);
      shard_("GEOADD places 1 1 " + member);
      shard_("HSET hash " + member + " v");
      shard_("RPUSH list " + member + " x");
      shard_("XADD stream * f " + member);
    }
    shard_.CloseBatch();
  }

  std::string Script(const std::string& text) { return shard_.Run({"EVAL", text, "0"}); }

  TestShard shard_{storage::NewMemoryEngine()};
};

TEST_F(LimitAdviceTest, AnErrorForMemoryFitsItsCommand) {
  shard_.max_op_bytes() = 16 << 10;
  const std::pair<const char*, const char*> kCases[] = {
      {"COPY set other", "outside transactions and scripts, where any size works"},
      {"ZREMRANGEBYRANK places 1 -1", "outside transactions and scripts, where any size works"},
      {"SWAPDB 0 1", "export each database with kdb-backup and import it as the other"},
      {"SUNIONSTORE out set", "with SSCAN and SADD"},
      {"ZUNIONSTORE out 1 places", "with ZSCAN and ZADD"},
      {"ZUNION 1 places", "with ZSCAN and combine them in the client"},
      {"ZRANGESTORE out places 0 -1", "with ZRANGE and ZADD"},
      {"GEOSEARCHSTORE out places FROMLONLAT 1 1 BYRADIUS 1 km", "use COUNT with ANY"},
      {"LREM list 0 x", "a small count that is not 0"},
      {"SORT list ALPHA", "keep the elements in a sorted set"},
      {"DUMP hash", "in ranges or with a scan"},
      {"LPOP list 500", "use fewer elements at once"}};
  for (const auto& [line, advice] : kCases) {
    EXPECT_THAT(shard_(line), EndsWith(std::string(advice) + ", or raise op-memory\r\n")) << line;
  }
}

TEST_F(LimitAdviceTest, AnErrorForTheReplyFitsItsCommand) {
  shard_.limits().max_reply_bytes = 1000;
  EXPECT_THAT(shard_("HGETALL hash"), EndsWith("; use HSCAN\r\n"));
  EXPECT_THAT(shard_("SMEMBERS set"), EndsWith("; use SSCAN\r\n"));
  EXPECT_THAT(shard_("XINFO STREAM stream FULL COUNT 0"), EndsWith("; use a smaller COUNT\r\n"));
  EXPECT_THAT(shard_("LRANGE list 0 -1"), EndsWith("; ask for fewer elements at once\r\n"));
}

TEST_F(LimitAdviceTest, MoreMemoryIsNoWayAroundTheLimitOfSteps) {
  shard_.set_max_work(2000);
  EXPECT_THAT(shard_("LINSERT list BEFORE none x"), EndsWith("into shorter ones\r\n"));
  EXPECT_THAT(shard_("SINTERCARD 1 set"), EndsWith("where reads have no such limit\r\n"));
}

TEST_F(LimitAdviceTest, AStoppedScriptLearnsWhatToChange) {
  shard_.max_op_bytes() = 24 << 10;
  EXPECT_THAT(Script("redis.call('copy', 'set', 'other')"), HasSubstr("where any size works"));
  EXPECT_THAT(Script("for i = 1, 1e3 do redis.call('set', i, i) end"),
              HasSubstr("; split its work over several calls, or raise op-memory"));
  EXPECT_THAT(Script("for i = 1, 1e3 do redis.call('hset', 'h' .. i, 'f', ('v'):rep(900)) end"),
              HasSubstr("(op-memory); split "));
  EXPECT_THAT(Script("return ('x'):rep(1e6)"), HasSubstr("; let it hold less data at once"));
  EXPECT_THAT(Script(std::string(2 << 20, ' ')), EndsWith("; pass its data as arguments\r\n"));
  EXPECT_THAT(shard_.Run({"FUNCTION", "LOAD", "#!lua name=a\n" + std::string(2 << 20, ' ')}),
              EndsWith("; split it into several libraries\r\n"));
}

TEST_F(LimitAdviceTest, EarlierLevelsKeepTheirTexts) {
  shard_.set_level(kDigestLevel);
  shard_.max_op_bytes() = 24 << 10;
  EXPECT_THAT(shard_("COPY set other"), EndsWith("(op-memory); use fewer elements at once\r\n"));
  EXPECT_THAT(Script("redis.call('copy', 'set', 'other')"), HasSubstr("(op-memory) script: "));
  EXPECT_THAT(Script("return ('x'):rep(1e6)"), HasSubstr("MiB of memory script: "));
  shard_.limits().max_reply_bytes = 1000;
  EXPECT_THAT(shard_("HGETALL hash"), EndsWith("at once, or use a scan\r\n"));
}

}  // namespace
}  // namespace kdb::exec
