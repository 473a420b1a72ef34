// The commands and options of kQueueLevel.
#include <gmock/gmock.h>

#include "absl/strings/escaping.h"
#include "pkg/exec/commands/flat_transcript_test.h"
#include "pkg/redis/words.h"

namespace kdb::exec {
namespace {

class QueueCommandsTest : public FlatTranscriptTest {
 protected:
  std::string Dumped(const std::string& key) {
    const std::string reply = shard_.Run({"DUMP", key});
    return std::string(resp::ReadReply(reply).value().text);
  }
};

TEST_F(QueueCommandsTest, IncrExStaysWithinItsBounds) {
  Play({"INCREX n UBOUND 0 => 0 0", "EXISTS n => 0", "INCREX n BYINT 5 PX 100 => 5 5",
        "INCREX n PX 900 ENX => 6 1", "INCREX n UBOUND 6 PERSIST => 6 0", "PTTL n => 100",
        "INCREX n UBOUND 3 SATURATE PERSIST => 3 -3", "PTTL n => -1",
        "INCREX n BYINT 9223372036854775807 => 3 0",
        "INCREX n BYFLOAT 1 UBOUND 3.25 SATURATE => 3.25 0.25",
        "INCREX n BYFLOAT 1 PXAT 1 => 4.25 1", "EXISTS n => 0",
        "INCREX n ENX => ERR ENX flag requires an expiration",
        "INCREX n LBOUND 2 UBOUND 1 => ERR LBOUND can't be greater than UBOUND"});
  shard_.set_version(resp::Version::kResp3);
  EXPECT_EQ(shard_("INCREX f BYFLOAT 1.5"), "*2\r\n,1.5\r\n,1.5\r\n");
}

TEST_F(QueueCommandsTest, LMoveMRepliesInTheOrderOfTheDestination) {
  Play({"RPUSH a 1 2 3 4 5 6 7 8 => 8", "LMOVEM a b LEFT LEFT COUNT 2 OBO => 2 1",
        "LMOVEM a b LEFT LEFT COUNT 2 BULK => 3 4", "LMOVEM a b RIGHT RIGHT EXACTLY 2 OBO => 8 7",
        "LMOVEM a b LEFT RIGHT EXACTLY 3 BULK => nil", "LMOVEM a a LEFT RIGHT => 5",
        "LMOVEM a b RIGHT LEFT COUNT 9 OBO => 6 5", "EXISTS a => 0",
        "LRANGE b 0 -1 => 6 5 3 4 2 1 8 7", "LMOVEM b a LEFT LEFT COUNT 1 => ERR syntax error",
        "LMOVEM b a LEFT LEFT COUNT 0 OBO => ERR count should be greater than 0"});
}

TEST_F(QueueCommandsTest, BLMoveMHasItsTimeoutBeforeTheCount) {
  Play({"RPUSH a 1 2 3 => 3", "BLMOVEM a b LEFT RIGHT 0 => 1",
        "BLMOVEM a b LEFT RIGHT 0 EXACTLY 3 BULK => nil",
        "BLMOVEM a b LEFT RIGHT -1 => ERR timeout is negative",
        "BLMOVEM a b LEFT RIGHT 0.5 COUNT 3 BULK => 2 3"});
}

TEST_F(QueueCommandsTest, UnionsAndDifferencesAreCounted) {
  Play({"SADD a 1 2 3 => 3", "SADD b 3 4 => 2", "SUNIONCARD 3 a b none => 4",
        "SUNIONCARD 2 a b APPROX LIMIT 3 => 3", "SDIFFCARD 2 a b => 2", "SDIFFCARD 2 b a => 1",
        "SDIFFCARD 2 a b LIMIT 1 => 1", "SDIFFCARD 2 a b APPROX => ERR syntax error"});
}

TEST_F(QueueCommandsTest, AMessageIsAddedOnceUntilItIsForgotten) {
  Play({"XADD s IDMP p a * f v => 1000000-0", "XADD s IDMP p a MAXLEN 0 * f w => 1000000-0",
        "XADD s IDMP q a * f v => 1000000-1", "XCFGSET s IDMP-MAXSIZE 2 IDMP-DURATION 1 => OK",
        "XADD s IDMP p a * f v => 1000000-2", "XADD s IDMPAUTO p * f v g w => 1000000-3",
        "XADD s IDMPAUTO p * g w f v => 1000000-3", "XADD s IDMP p b * f v => 1000000-4",
        "XADD s IDMP p a * f v => 1000000-5", "XLEN s => 6"});
  Pass(999);
  Play({"XADD s IDMP p b * f v => 1000000-4"});
  Pass(1);
  Play({"XADD s IDMP p b * f v => 1001000-0", "XADD s FORCE IDMP p b 1001000-7 f v => 1001000-7",
        "XADD s IDMP p b * f v => 1001000-7"});
  EXPECT_THAT(shard_("XINFO STREAM s"),
              ::testing::HasSubstr("pids-tracked\r\n:1\r\n$12\r\niids-tracked\r\n:1\r\n"));
}

TEST_F(QueueCommandsTest, AStreamTakesTheDefaultsWithItsFirstProducer) {
  Play({"kdb.idmp => nil", "XADD old IDMP p a * f v => 1000000-0"});
  Play({"kdb.setidmp 1,0 => OK", "kdb.setidmp 0,7 => OK", "kdb.setidmp 1,10001 => ERR syntax error",
        "kdb.idmp => 1,7", "XADD new IDMP p a * f v => 1000000-0"});
  Pass(1000);
  Play({"XADD old IDMP p a * f v => 1000000-0", "XADD new IDMP p a * f v => 1001000-0"});
}

// The bytes are from a DUMP of Redis 8.8.
TEST_F(QueueCommandsTest, IdmpAutoNamesAMessageAsRedisDoes) {
  shard_("XADD s IDMPAUTO p * a 1");
  EXPECT_THAT(Dumped("s"), ::testing::HasSubstr(
                               "\x03\x4b\x44\xff\xc7\x43\x32\x0c\xe2\xcb\x07\x99\x91\x04\xfc\x02"));
}

TEST_F(QueueCommandsTest, XNackReleasesEntriesForAnyClaim) {
  FillStream(4, 3);
  Play({"XNACK s g FATAL IDS 2 3 9 => 1", "XNACK s g SILENT IDS 1 1 => 1",
        "XNACK s g FAIL IDS 1 4 => 0", "XNACK s g FAIL IDS 1 4 FORCE RETRYCOUNT 7 => 1",
        "XPENDING s g => 4 1-0 4-0 c 1",
        "XPENDING s g IDLE 5 - + 9 => 1-0  -1 0 3-0  -1 9223372036854775807 4-0  -1 7",
        "XCLAIM s g d 5000 3 => 3-0 f v", "XPENDING s g 3 3 1 => 3-0 d 0 9223372036854775807",
        "XACK s g 1 => 1", "XAUTOCLAIM s g d 5000 0 JUSTID => 0-0 4-0 "});
}

TEST_F(QueueCommandsTest, ClaimTakesReleasedThenIdleThenNewEntries) {
  FillStream(5, 4);
  Pass(10);
  Play({"XCLAIM s g c 0 1 JUSTID => 1-0", "XNACK s g FAIL IDS 1 4 => 1", "XDEL s 3 => 1"});
  Pass(10);
  Play(
      {"XREADGROUP GROUP g d CLAIM 10 STREAMS s > => "
       "s 4-0 f v 1000020 1 2-0 f v 20 1 1-0 f v 10 1 5-0 f v 0 0",
       "XREADGROUP GROUP g d CLAIM 1 STREAMS s > => nil", "XACK s g 1 => 1"});
  Pass(5);
  Play({"XREADGROUP GROUP g e COUNT 1 CLAIM 5 STREAMS s > => s 2-0 f v 5 2",
        "XGROUP DELCONSUMER s g d => 2",
        "XREADGROUP GROUP g c CLAIM 0 STREAMS s > => s 2-0 f v 0 3",
        "XPENDING s g => 2 2-0 3-0 c 2"});
}

TEST_F(QueueCommandsTest, ClaimPassesAReleasedAndDeletedEntryOnlyOnce) {
  FillStream(3000, 3000);
  shard_.OpenBatch();
  for (int id = 1; id <= 3000; ++id) shard_(fmt::format("XNACK s g FAIL IDS 1 {}", id));
  shard_.CloseBatch();
  Play({"XTRIM s MAXLEN 1 => 2999",
        "XREADGROUP GROUP g d CLAIM 5000 STREAMS s > => s 3000-0 f v 1000000 1",
        "XNACK s g FAIL IDS 1 3000 => 1"});
  shard_.set_max_work(50'000);
  Play({"XREADGROUP GROUP g d CLAIM 5000 STREAMS s > => s 3000-0 f v 1000000 2",
        "XPENDING s g - + 1 => 1-0  -1 1", "XACK s g 1 => 1",
        "XPENDING s g => 2999 2-0 3000-0 d 1"});
}

TEST_F(QueueCommandsTest, ClaimsShareThePassingOfDeletedEntriesUnderALowLimit) {
  FillStream(3000, 3000);
  shard_.OpenBatch();
  for (int id = 1; id <= 3000; ++id) shard_(fmt::format("XNACK s g FAIL IDS 1 {}", id));
  shard_.CloseBatch();
  Play({"XTRIM s MAXLEN 1 => 2999"});
  shard_.set_max_work(500'000);
  std::string reply;
  int calls = 0;
  do {
    reply = shard_("XREADGROUP GROUP g d CLAIM 5000 STREAMS s >");
  } while (++calls < 40 && resp::ReadReply(reply).value().type == resp::Reply::Type::kNull);
  EXPECT_GT(calls, 1);
  EXPECT_THAT(reply, ::testing::HasSubstr("3000-0"));
}

TEST_F(QueueCommandsTest, RestoreKeepsReleasedEntriesThatClaimFoundDeleted) {
  FillStream(3, 3);
  Play({"XNACK s g FAIL IDS 3 3 2 1 => 3", "XDEL s 1 2 => 2",
        "XREADGROUP GROUP g d CLAIM 5000 STREAMS s > => s 3-0 f v 1000000 1"});
  const std::string payload = Dumped("s");
  ASSERT_EQ(shard_.Run({"RESTORE", "t", "0", payload}), "+OK\r\n");
  EXPECT_EQ(Dumped("t"), payload);
  for (const std::string key : {"s", "t"}) {
    EXPECT_THAT(shard_("XINFO STREAM " + key + " FULL"),
                ::testing::HasSubstr("nacked-count\r\n:2\r\n"));
    Play({"XCLAIM " + key + " g e 5000 1 => ",
          "XAUTOCLAIM " + key + " g e 5000 0 JUSTID => 0-0  2-0",
          "XPENDING " + key + " g => 1 3-0 3-0 d 1"});
  }
}

TEST_F(QueueCommandsTest, MaxCountBoundsTheReplyOverAllStreams) {
  FillStream(2, 1);
  Play({"COPY s t => 1", "XREAD MAXCOUNT 3 STREAMS s t 0 0 => s 1-0 f v 2-0 f v t 1-0 f v",
        "XREAD MAXSIZE 1 STREAMS s t 0 0 => s 1-0 f v", "XREAD MAXCOUNT 1 STREAMS s 2 => nil",
        ("XREAD COUNT 2 MAXCOUNT 1 STREAMS s 0 => "
         "ERR MAXCOUNT must be greater than or equal to COUNT"),
        "XREADGROUP GROUP g c MAXCOUNT 1 STREAMS s t > > => s 2-0 f v",
        "XREADGROUP GROUP g c MAXCOUNT 1 STREAMS s t > > => t 2-0 f v",
        "XREADGROUP GROUP g c MAXCOUNT 1 STREAMS s t 0 0 => s 1-0 f v"});
}

TEST_F(QueueCommandsTest, RestoreKeepsReleasesAndProducersFromItsLevelOn) {
  FillStream(3, 3);
  Play({"XNACK s g FAIL IDS 2 3 1 => 2", "XCFGSET s IDMP-MAXSIZE 7 => OK",
        "XADD s IDMP p a * f v => 1000000-0"});
  const std::string payload = Dumped("s");
  ASSERT_EQ(shard_.Run({"RESTORE", "t", "0", payload}), "+OK\r\n");
  EXPECT_EQ(Dumped("t"), payload);
  Play({"XADD t IDMP p a * f v => 1000000-0",
        "XREADGROUP GROUP g d COUNT 1 CLAIM 5000 STREAMS t > => t 3-0 f v 1000000 1"});
  shard_.set_level(kQueueLevel - 1);
  ASSERT_EQ(shard_.Run({"RESTORE", "u", "0", payload}), "+OK\r\n");
  Play({"XPENDING u g => 3 1-0 3-0  2 c 1"});
  shard_.set_level(kQueueLevel);
  Play({"XADD u IDMP p a * f v => 1000000-1"});
}

TEST_F(QueueCommandsTest, RestoreTakesAPayloadOfRedis) {
  const std::string payload = absl::HexStringToBytes(
      "1b0110000000000000000100000000000000001d1d0000000a00010100010101816602000102010001000181"
      "76020401ff0101000100000001010167000081ffffffffffffffff0100000000000000010000000000000000"
      "0000000000000000000001000000000000000100000000000000004064070000000e0046e0be33407a7c31");
  ASSERT_EQ(shard_.Run({"RESTORE", "s", "0", payload}), "+OK\r\n");
  Play({"XPENDING s g - + 9 => 1-0  -1 0"});
  EXPECT_THAT(shard_("XINFO STREAM s"), ::testing::HasSubstr("idmp-maxsize\r\n:7\r\n"));
}

TEST_F(QueueCommandsTest, NewOptionsRunNothingBelowTheirLevel) {
  FillStream(2, 1);
  const uint64_t rev = shard_.rev();
  shard_.set_level(kQueueLevel - 1);
  for (const std::string_view line :
       {"XADD s IDMP p a * f v", "XADD s ACKED IDMPAUTO p * f v", "XREAD MAXCOUNT 1 STREAMS s 0",
        "XREADGROUP GROUP g c CLAIM 0 STREAMS s >", "XREADGROUP GROUP g c MAXSIZE 9 STREAMS s >"}) {
    EXPECT_THAT(shard_(line), ::testing::StartsWith("-ERR ")) << line;
  }
  EXPECT_EQ(shard_.rev(), rev);
}

}  // namespace
}  // namespace kdb::exec
