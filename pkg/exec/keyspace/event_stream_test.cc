#include "pkg/exec/keyspace/event_stream_test.h"

#include <fmt/format.h>
#include <gmock/gmock.h>

#include "pkg/exec/keyspace/event_rule.h"
#include "pkg/exec/outbox.h"
#include "pkg/exec/transcript_test.h"

namespace kdb::exec {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::SizeIs;
using ::testing::StartsWith;

class EventStreamTest : public TranscriptTest {
 protected:
  EventStreamTest() { shard_("SELECT 3"); }
  void TearDown() override { shard_.CheckInvariants(); }

  std::string SetRule(const std::string& text) { return shard_.Run({"kdb.setstreamrule", text}); }
  std::vector<std::string> Events() { return EventTexts(shard_("XRANGE events - +")); }
  uint64_t Lost() { return ReadEventRule(shard_.engine(), 3).value().value().lost; }
  void SetKeys(int count) {
    for (int i = 0; i < count; ++i) shard_(fmt::format("SET k{} v", ++keys_));
  }
  size_t ExpireAfter(int64_t ms) {
    shard_.set_now_ms(shard_.now_ms() + ms);
    shard::Slot slot = 0;
    return shard_.DeleteExpired(100, &slot).value();
  }

  int keys_ = 0;
};

TEST_F(EventStreamTest, ATtlIsATimer) {
  EXPECT_EQ(SetRule("events CLASSES xg MATCH cart:*"), kOk);
  Play({{"kdb.streamrule", "$45\r\nevents CLASSES gx MATCH cart:* MAXLEN 1000000\r\n"},
        {"SET cart:7 alice PX 10", kOk},
        {"SET other bob PX 10", kOk},
        {"XTRIM events MAXLEN 0", ":1\r\n"}});
  EXPECT_EQ(ExpireAfter(10), 2U);
  Play({{"XRANGE events - +",
         "*1\r\n*2\r\n$15\r\n1700000000010-0\r\n*6\r\n$5\r\nevent\r\n$7\r\nexpired\r\n"
         "$3\r\nkey\r\n$6\r\ncart:7\r\n$5\r\nvalue\r\n$5\r\nalice\r\n"},
        {"kdb.setstreamrule ''", kOk},
        {"kdb.streamrule", "$0\r\n\r\n"},
        {"SET cart:8 carol PX 10", kOk},
        {"XLEN events", ":1\r\n"}});
}

TEST_F(EventStreamTest, OnlyASmallStringLeavesItsValue) {
  SetRule("events");
  const std::string largest(kMaxEventValueBytes, 'v');
  shard_("SET a " + largest + " PX 1");
  shard_("SET b v" + largest + " PX 2");
  shard_("RPUSH c v");
  shard_("PEXPIRE c 3");
  shard_("SET d past PXAT 1");
  ExpireAfter(3);
  EXPECT_THAT(Events(),
              ElementsAre("expired d past", "expired a " + largest, "expired b", "expired c"));
}

TEST_F(EventStreamTest, AWriteThatFindsAKeyExpiredRecordsThatOnceAndFirst) {
  SetRule("events CLASSES x$");
  shard_("SET a old PX 1");
  shard_.set_now_ms(shard_.now_ms() + 1);
  shard_("SET a new");
  EXPECT_EQ(ExpireAfter(1), 0U);
  EXPECT_THAT(Events(), ElementsAre("set a", "expired a old", "set a"));
}

TEST_F(EventStreamTest, ACommandThatFailsStillRecordsItsExpiredKey) {
  SetRule("events");
  shard_("SET a old PX 1");
  shard_.set_now_ms(shard_.now_ms() + 1);
  Play({{"RENAME a b", "-ERR no such key\r\n"}});
  EXPECT_THAT(Events(), ElementsAre("expired a old"));
}

TEST_F(EventStreamTest, FieldsExpireAndPassAtOnce) {
  SetRule("events CLASSES ghn");
  shard_("HSETEX gone PXAT 1 FIELDS 1 f v");
  shard_("HSET h f v g v");
  shard_("HPEXPIRE h 1 FIELDS 1 f");
  ExpireAfter(1);
  EXPECT_THAT(Events(), ElementsAre("new gone", "hset gone", "hdel gone", "del gone", "new h",
                                    "hset h", "hexpire h", "hexpired h"));
}

TEST_F(EventStreamTest, EachDatabaseGetsItsOwnEvents) {
  SetRule("events CLASSES g");
  shard_("SELECT 4");
  SetRule("events CLASSES g");
  shard_("SET a 1");
  shard_("MOVE a 3");
  EXPECT_THAT(Events(), ElementsAre("move_from a"));
  shard_("SELECT 3");
  EXPECT_THAT(Events(), ElementsAre("move_to a"));
}

TEST_F(EventStreamTest, TheStreamDoesNotFeedItself) {
  SetRule("events CLASSES An");
  shard_("XGROUP CREATE events g $ MKSTREAM");
  shard_("PEXPIRE events 1");
  EXPECT_THAT(Events(), IsEmpty());
  shard_.set_now_ms(shard_.now_ms() + 1);
  shard_("SET a 1");
  EXPECT_THAT(Events(), ElementsAre("new a", "set a"));
  EXPECT_THAT(shard_("XREADGROUP GROUP g c STREAMS events >"), StartsWith("-NOGROUP"));
}

TEST_F(EventStreamTest, EachAppendWakesBlockedReaders) {
  Outbox outbox;
  outbox.SetOpen(true);
  shard_.set_outbox(&outbox);
  SetRule("events CLASSES $");
  for (int i = 0; i < 2; ++i) {
    SetKeys(1);
    EXPECT_THAT(outbox.Take(), ElementsAre(::testing::Field(&Outbox::Message::signal, true)));
  }
  shard_.set_outbox(nullptr);
}

TEST_F(EventStreamTest, NoLimitOfTheCommandInterruptsTheAppend) {
  SetRule("events CLASSES $");
  shard_.set_max_work(1);
  shard_.max_op_bytes() = 1;
  EXPECT_EQ(shard_("MSET a 1 b 2"), kOk);
  shard_.set_max_work(INT64_MAX);
  shard_.max_op_bytes() = SIZE_MAX;
  EXPECT_THAT(Events(), ElementsAre("set a", "set b"));
}

TEST_F(EventStreamTest, TheValuesOfACommandsExpiredKeysMustFitInOpMemory) {
  shard_.set_level(kWideWriteLevel - 1);
  SetRule("events");
  const std::string value(kMaxEventValueBytes, 'v');
  for (const char* key : {"a", "b", "c"}) shard_(fmt::format("SET {} {} PX 1", key, value));
  for (const char* key : {"x", "y", "z"}) shard_(fmt::format("SET {} {} PX 9", key, value));
  shard_.set_now_ms(shard_.now_ms() + 1);
  shard_.max_op_bytes() = 2 * kMaxEventValueBytes;
  for (const char* line : {"DEL x a b c", "MSET x 1 a 1 b 1 c 1", "PFMERGE none a b c"}) {
    EXPECT_THAT(shard_(line), HasSubstr("(op-memory)")) << line;
  }
  Play({{"EXISTS events", ":0\r\n"}, {"DEL x y z a b none", ":3\r\n"}, {"DEL c", ":0\r\n"}});
  shard_.max_op_bytes() = SIZE_MAX;
  EXPECT_THAT(Events(),
              ElementsAre("expired a " + value, "expired b " + value, "expired c " + value));
}

TEST_F(EventStreamTest, AnExpiryStepStopsAtItsBudgetButServesOtherDatabases) {
  SetRule("events");
  for (const char* key : {"a", "b", "c"}) shard_(fmt::format("SET {} v PX 1", key));
  shard_("SELECT 4");
  shard_("SET d v PX 1");
  shard_.max_op_bytes() = 200;
  EXPECT_EQ(ExpireAfter(1), 100U) << "more is due";
  Play({{"DBSIZE", ":0\r\n"}, {"SELECT 3", kOk}, {"XLEN events", ":2\r\n"}});
  EXPECT_EQ(ExpireAfter(0), 1U);
  shard_.max_op_bytes() = SIZE_MAX;
  EXPECT_THAT(Events(), ElementsAre("expired a v", "expired b v", "expired c v"));
}

TEST_F(EventStreamTest, TrimmingLosesOnlyEntriesThatAGroupAwaits) {
  SetRule("events CLASSES $ MAXLEN 3");
  SetKeys(5);
  EXPECT_THAT(Events(), ElementsAre("set k3", "set k4", "set k5"));
  EXPECT_EQ(Lost(), 0U);
  shard_("XGROUP CREATE events g 0");
  shard_("XREADGROUP GROUP g c COUNT 2 STREAMS events >");
  EXPECT_EQ(shard_("XACK events g 1700000000000-3"), ":1\r\n");
  SetKeys(3);
  EXPECT_THAT(Events(), ElementsAre("set k6", "set k7", "set k8"));
  EXPECT_EQ(Lost(), 2U) << "k3 was pending, and k5 was not read";
}

TEST_F(EventStreamTest, EntriesGoOnceAllGroupsHaveAcknowledgedThem) {
  SetRule("events CLASSES $");
  for (const char* group : {"fast", "slow"}) {
    shard_(fmt::format("XGROUP CREATE events {} $ MKSTREAM", group));
  }
  SetKeys(99);
  shard_("XREADGROUP GROUP fast c NOACK STREAMS events >");
  shard_("XREADGROUP GROUP slow c COUNT 90 NOACK STREAMS events >");
  shard_("XREADGROUP GROUP slow c COUNT 5 STREAMS events >");
  SetKeys(1);
  EXPECT_THAT(Events(), SizeIs(10));
  EXPECT_EQ(Lost(), 0U);
}

TEST_F(EventStreamTest, ALowerLimitTakesSeveralAppends) {
  SetRule("events CLASSES $");
  SetKeys(1500);
  SetRule("events CLASSES $ MAXLEN 1");
  SetKeys(1);
  EXPECT_EQ(shard_("XLEN events"), ":500\r\n");
  SetKeys(1);
  EXPECT_THAT(Events(), ElementsAre("set k1502"));
}

TEST_F(EventStreamTest, TheNextEntryReportsWhatAnotherTypeHasLost) {
  SetRule("events CLASSES $");
  Play({{"SET events text", kOk}, {"MSET a 1 b 2", kOk}, {"GET b", "$1\r\n2\r\n"}});
  shard_("DEL events");
  SetKeys(2);
  EXPECT_THAT(Events(), ElementsAre("lost 2", "set k1", "set k2"));
  EXPECT_EQ(Lost(), 2U);
}

TEST_F(EventStreamTest, TheNextEntryReportsWhatExhaustedIdsHaveLost) {
  SetRule("events CLASSES $");
  shard_("XADD events 18446744073709551615-18446744073709551615 event last");
  SetKeys(3);
  EXPECT_THAT(Events(), ElementsAre("last"));
  shard_("DEL events");
  SetKeys(1);
  EXPECT_THAT(Events(), ElementsAre("lost 3", "set k4"));
}

TEST_F(EventStreamTest, FlushesKeepTheRuleAndRecordNoKeys) {
  SetRule("events CLASSES A");
  Play({{"SELECT 0", kOk}, {"SET a 1", kOk}, {"FLUSHDB", kOk}, {"SELECT 3", kOk}});
  for (const char* flush : {"FLUSHDB", "FLUSHALL"}) {
    shard_("SET a 1");
    EXPECT_THAT(Events(), ElementsAre("set a"));
    Play({{flush, kOk}, {"DBSIZE", ":0\r\n"}});
  }
  EXPECT_THAT(shard_("kdb.streamrule"), HasSubstr("events CLASSES A"));
}

TEST_F(EventStreamTest, BadInputChangesNothing) {
  shard_("SET taken 1");
  EXPECT_THAT(SetRule("taken"), HasSubstr("already holds a string"));
  EXPECT_THAT(SetRule("events MAXLEN 0"), HasSubstr("at least 1"));
  Play({{"kdb.streamrule", "$0\r\n\r\n"}, {"SELECT 0", kOk}});
  EXPECT_THAT(SetRule("events"), StartsWith("-ERR CONFIG SET failed"));
  shard_("SELECT 3");
  SetRule("events");
  for (const char* swap : {"SWAPDB 3 4", "SWAPDB 0 3"}) {
    EXPECT_THAT(shard_(swap), HasSubstr("database 3 away from its event stream"));
  }
  Play({{"GET taken", "$1\r\n1\r\n"}, {"SWAPDB 4 5", kOk}});
}

TEST(EventRuleTest, DamagedBytesAreRefused) {
  TestShard shard(storage::NewMemoryEngine());
  shard("SELECT 3");
  shard("kdb.setstreamrule events");
  std::string bytes;
  ASSERT_TRUE(shard.engine().Get(EventRuleKey(3), &bytes).value());
  EXPECT_TRUE(DecodeEventRule(bytes).has_value());
  EXPECT_FALSE(DecodeEventRule(bytes + "x").has_value());
  for (size_t size = 0; size < bytes.size(); ++size) {
    EXPECT_FALSE(DecodeEventRule(bytes.substr(0, size)).has_value()) << size;
  }
}

}  // namespace
}  // namespace kdb::exec
