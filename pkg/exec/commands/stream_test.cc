// Tests the time, costs, limits and signals of streams. The comparison with Redis cannot show them.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "pkg/exec/outbox.h"
#include "pkg/exec/test_shard_test.h"
#include "pkg/resp/reply_reader.h"
#include "pkg/testing/engine/memory_engine.h"

namespace kdb::exec {
namespace {

class StreamTest : public ::testing::Test {
 protected:
  StreamTest() { shard_.set_now_ms(5000); }
  ~StreamTest() override { shard_.CheckInvariants(); }

  // Their ids are 5000-0, 5000-1, ...
  void Add(int entries, const std::string& value = "v") {
    shard_.OpenBatch();
    for (int i = 0; i < entries; ++i) ASSERT_EQ(shard_.Run({"XADD", "s", "*", "f", value})[0], '$');
    shard_.CloseBatch();
  }

  // The strings and numbers of the reply, with spaces between them.
  std::string Flat(std::string_view line) {
    const std::string reply = shard_(line);
    std::string text;
    Flatten(*resp::ReadReply(reply), text);
    return text.substr(std::min<size_t>(1, text.size()));
  }

  size_t Delivered(std::string_view line) {
    const std::string reply = shard_(line);
    EXPECT_EQ(reply[0], '*') << reply;
    return resp::ReadReply(reply)->elements.at(0).elements.at(1).elements.size();
  }

  TestShard shard_{storage::NewMemoryEngine()};

 private:
  static void Flatten(const resp::Reply& reply, std::string& text) {
    for (const resp::Reply& element : reply.elements) Flatten(element, text);
    if (reply.type == resp::Reply::Type::kInteger) text += " " + std::to_string(reply.integer);
    if (!reply.text.empty()) text.append(" ").append(reply.text);
  }
};

TEST_F(StreamTest, IdsComeFromLogTimeAndNeverFall) {
  EXPECT_EQ(Flat("XADD s * f v"), "5000-0");
  EXPECT_EQ(Flat("XADD s * f v"), "5000-1");
  EXPECT_EQ(Flat("XADD s 9000-18446744073709551615 f v"), "9000-18446744073709551615");
  EXPECT_THAT(Flat("XADD s 9000-* f v"), ::testing::HasSubstr("equal or smaller"));
  EXPECT_EQ(Flat("XTRIM s MAXLEN 0"), "3");
  EXPECT_EQ(Flat("XADD s * f v"), "9001-0");
  EXPECT_EQ(Flat("XSETID s 18446744073709551615-18446744073709551615"), "OK");
  EXPECT_THAT(Flat("XADD s * f v"), ::testing::HasSubstr("exhausted"));
}

TEST_F(StreamTest, IdleTimesComeFromLogTime) {
  Add(2);
  shard_("XGROUP CREATE s g 0");
  shard_("XREADGROUP GROUP g ann COUNT 1 STREAMS s >");
  shard_.set_now_ms(5300);
  shard_("XREADGROUP GROUP g ann STREAMS s >");
  shard_.set_now_ms(5400);
  EXPECT_EQ(Flat("XPENDING s g - + 9"), "5000-0 ann 400 1 5000-1 ann 100 1");
  EXPECT_EQ(Flat("XPENDING s g IDLE 101 - + 9"), "5000-0 ann 400 1");
  EXPECT_EQ(Flat("XAUTOCLAIM s g bob 400 0 JUSTID"), "0-0 5000-0");
  EXPECT_EQ(Flat("XCLAIM s g bob 101 5000-1"), "");
  EXPECT_EQ(Flat("XCLAIM s g bob 100 5000-1 IDLE 7"), "5000-1 f v");
  EXPECT_EQ(Flat("XPENDING s g - + 9 bob"), "5000-0 bob 0 1 5000-1 bob 7 2");
  shard_("XREADGROUP GROUP g ann STREAMS s >");
  EXPECT_EQ(Flat("XINFO CONSUMERS s g"),
            "name ann pending 0 idle 0 inactive 100 name bob pending 2 idle 0 inactive 0");
}

TEST_F(StreamTest, ApproximateTrimmingGoesInHundreds) {
  Add(450);
  EXPECT_EQ(Flat("XTRIM s MAXLEN ~ 351"), "0");
  EXPECT_EQ(Flat("XTRIM s MAXLEN ~ 330"), "100");
  EXPECT_EQ(Flat("XTRIM s MINID ~ 5000-340 LIMIT 30"), "30");
  EXPECT_EQ(Flat("XTRIM s MINID ~ 5000-340"), "200");
  EXPECT_EQ(Flat("XTRIM s MAXLEN ~ 0"), "120");
  EXPECT_EQ(Flat("TYPE s"), "stream");
}

TEST_F(StreamTest, ApproximateTrimmingCountsBytes) {
  const std::string large(5000, 'v');
  Add(3, large);
  Add(7);
  EXPECT_EQ(Flat("XTRIM s MAXLEN ~ 5"), "5") << "the small surplus entries do not hide the large";
  EXPECT_EQ(Flat("XTRIM s MINID ~ 5000-9"), "0");
  shard_("XADD s * f " + large);
  for (int i = 0; i < 12; ++i) shard_("XADD s MAXLEN ~ 2 * f v");
  EXPECT_EQ(Flat("XLEN s"), "18");
  shard_("XADD s MAXLEN ~ 2 * f v");
  EXPECT_EQ(Flat("XLEN s"), "2") << "every 16th small entry looks for large ones";
  Add(3);
  shard_("XADD s MAXLEN ~ 2 * f " + large);
  EXPECT_EQ(Flat("XLEN s"), "2");
}

TEST_F(StreamTest, EarlierLevelsTrimOnlyInHundreds) {
  shard_.set_level(kDigestLevel);
  Add(10, std::string(5000, 'v'));
  EXPECT_EQ(Flat("XTRIM s MAXLEN ~ 5"), "0");
}

TEST_F(StreamTest, ClientsSeeWallTimesWhileLogTimeIsAhead) {
  const LogCalendar calendar(/*wall_ms=*/7000, /*ahead_ms=*/3'600'000);
  shard_.set_calendar(calendar);
  shard_.set_now_ms(calendar.LogOf(7000));
  EXPECT_EQ(Flat("XADD s * f v"), "7000-0");
  EXPECT_EQ(Flat("EVAL return(redis.call('xadd','s','*','f','v')) 0"), "7000-1");
  shard_("XGROUP CREATE s g 0");
  shard_("XREADGROUP GROUP g ann STREAMS s >");
  shard_("XCLAIM s g ann 0 7000-1 TIME 6000");
  EXPECT_EQ(Flat("XPENDING s g - + 9"), "7000-0 ann 0 1 7000-1 ann 999 2");
  const std::string times =
      "seen-time 7000 active-time 7000 pel-count 2 pending 7000-0 7000 1 7000-1 6000 2";
  EXPECT_THAT(Flat("XINFO STREAM s FULL"), ::testing::EndsWith(times));

  const std::string dump = shard_("DUMP s"), payload(resp::ReadReply(dump)->text);
  shard_.Run({"RESTORE", "here", "0", payload});
  EXPECT_EQ(Flat("XPENDING here g - + 9"), "7000-0 ann 0 1 7000-1 ann 999 2");
  shard_.set_calendar({});
  shard_.Run({"RESTORE", "elsewhere", "0", payload});
  EXPECT_THAT(Flat("XINFO STREAM elsewhere FULL"), ::testing::HasSubstr("7000-1 6000 2"));

  shard_.set_calendar(calendar);
  shard_.set_level(kDigestLevel);
  EXPECT_EQ(Flat("XADD s * f v"), std::to_string(shard_.now_ms()) + "-0");
}

TEST_F(StreamTest, CommandsReadAFewPagesOfALongStream) {
  Add(8000);
  shard_("XGROUP CREATE s g 0");
  EXPECT_EQ(Delivered("XREADGROUP GROUP g ann STREAMS s >"), 8000U);
  for (const char* line :
       {"XLEN s", "XADD s * f v", "XRANGE s 5000-4000 + COUNT 2", "XPENDING s g", "XINFO GROUPS s",
        "XACK s g 5000-4000", "XGROUP DESTROY s g", "XTRIM s MAXLEN 10"}) {
    const uint64_t before = shard_.bytes_read();
    EXPECT_NE(shard_(line)[0], '-') << line;
    EXPECT_LT(shard_.bytes_read() - before, 16'000U) << line;
  }
}

TEST_F(StreamTest, AConsumerWithoutCountGetsALargeBacklogInParts) {
  Add(20, std::string(1 << 20, 'v'));
  shard_.max_op_bytes() = 16 << 20;
  shard_("XGROUP CREATE s g 0");
  for (int i = 0; i < 5; ++i) EXPECT_EQ(Delivered("XREADGROUP GROUP g ann STREAMS s >"), 4U);
}

TEST_F(StreamTest, ALargeBacklogOfPendingEntriesComesInParts) {
  Add(12, std::string(1 << 20, 'v'));
  shard_("XGROUP CREATE s g 0");
  for (int i = 0; i < 3; ++i) shard_("XREADGROUP GROUP g ann STREAMS s >");
  shard_.max_op_bytes() = 8 << 20;
  EXPECT_EQ(Delivered("XREADGROUP GROUP g ann STREAMS s 0"), 4U);
  EXPECT_EQ(Delivered("XREADGROUP GROUP g ann COUNT 100 STREAMS s 5000-9"), 2U);
  EXPECT_EQ(Flat("XPENDING s g 5000-3 5000-4 9"), "5000-3 ann 0 2 5000-4 ann 0 1");
  EXPECT_THAT(Flat("XAUTOCLAIM s g bob 0 0"), ::testing::StartsWith("5000-4 5000-0 f v"));
  EXPECT_EQ(Flat("XPENDING s g"), "12 5000-0 5000-11 ann 8 bob 4");
  EXPECT_THAT(Flat("XAUTOCLAIM s g bob 0 0 JUSTID"), ::testing::StartsWith("0-0 "));
  shard_.set_level(kDigestLevel);
  EXPECT_THAT(Flat("XREADGROUP GROUP g bob STREAMS s 0"), ::testing::HasSubstr("op-memory"));
  EXPECT_THAT(Flat("XAUTOCLAIM s g ann 0 0"), ::testing::HasSubstr("op-memory"));
}

TEST_F(StreamTest, PendingEntriesComeWholeUntilHalfOfALimit) {
  Add(12, std::string(1 << 20, 'v'));
  shard_("XGROUP CREATE s g 0");
  for (int i = 0; i < 3; ++i) shard_("XREADGROUP GROUP g ann STREAMS s >");
  const std::string_view read = "XREADGROUP GROUP g ann STREAMS s 0";
  shard_.max_op_bytes() = 48 << 20;
  EXPECT_EQ(Delivered(read), 12U);
  shard_.limits().max_reply_bytes = 14 << 20;
  EXPECT_EQ(Delivered(read), 7U);
  shard_.max_op_bytes() = 11 << 20;
  EXPECT_THAT(Delivered(read), ::testing::AllOf(::testing::Ge(4U), ::testing::Le(6U)));
  shard_.set_level(kParityLevel - 1);
  shard_.max_op_bytes() = 48 << 20;
  EXPECT_EQ(Delivered(read), 4U);
}

TEST_F(StreamTest, ManyPendingEntriesComeWholeUntilHalfOfTheSteps) {
  Add(21'000);
  shard_("XGROUP CREATE s g 0");
  for (int i = 0; i < 2; ++i) shard_("XREADGROUP GROUP g ann STREAMS s >");
  EXPECT_EQ(Delivered("XREADGROUP GROUP g ann STREAMS s 0"), 21'000U);
  shard_.set_max_work(10'000'000);
  EXPECT_EQ(Delivered("XREADGROUP GROUP g ann STREAMS s 0"), 20'000U);
}

TEST_F(StreamTest, XautoclaimReturnsACursorBeforeItRunsOutOfSteps) {
  Add(1000);
  shard_("XGROUP CREATE s g 0");
  shard_("XREADGROUP GROUP g ann STREAMS s >");
  shard_.set_max_work(50'000);
  EXPECT_THAT(Flat("XAUTOCLAIM s g bob 9 0 COUNT 1000"),
              ::testing::MatchesRegex("5000-[1-9][0-9]+"));
}

TEST_F(StreamTest, ConsumersAndGroupsKeepApartFromOthersWithSimilarNames) {
  Add(2);
  for (int i = 0; i < 200; ++i) shard_("XGROUP CREATE s g" + std::to_string(i) + " 0");
  for (const std::string group : {"g1", "g12", "g127"})
    shard_("XREADGROUP GROUP " + group + " a STREAMS s >");
  EXPECT_EQ(Flat("XGROUP DESTROY s g1"), "1");
  EXPECT_EQ(Flat("XGROUP DELCONSUMER s g12 a"), "2");
  EXPECT_EQ(Flat("XPENDING s g127"), "2 5000-0 5000-1 a 2");
}

TEST_F(StreamTest, AKeyThatIsNamedTwiceDeliversOnce) {
  Add(1);
  shard_("XGROUP CREATE s g 0");
  EXPECT_EQ(Flat("XREADGROUP GROUP g ann STREAMS s s > >"), "s 5000-0 f v");
}

TEST_F(StreamTest, AnErrorAtALaterKeyDeliversNothing) {
  Add(1);
  shard_("XGROUP CREATE s g 0");
  EXPECT_THAT(Flat("XREADGROUP GROUP g ann STREAMS s other > >"), ::testing::StartsWith("NOGROUP"));
  EXPECT_EQ(Flat("XPENDING s g"), "0");
}

TEST_F(StreamTest, TheFirstTryOfABlockedClientLearnsWhereStreamsEnd) {
  Add(2);
  EXPECT_EQ(shard_("kdb.xread BLOCK 0 STREAMS s none s $ + 7000"), "+5000-1 0-0 7000-0\r\n");
  shard_("XDEL s 5000-1");
  EXPECT_EQ(Flat("kdb.xread BLOCK 0 STREAMS s +"), "s 5000-0 f v");
}

TEST_F(StreamTest, ChangesThatConcernBlockedClientsAreSignalled) {
  Outbox outbox;
  outbox.SetOpen(true);
  shard_.set_outbox(&outbox);
  auto wakes = [&](std::string_view line) {
    EXPECT_NE(shard_(line)[0], '-') << line;
    return std::ranges::any_of(outbox.Take(), [](const Outbox::Message& message) {
      return message.signal &&
             message.channel == redis::SignalName(0, "s", redis::Awaited::kStream);
    });
  };
  for (const char* line : {"XGROUP CREATE s g 0 MKSTREAM", "XADD s * f v", "XGROUP SETID s g 0"}) {
    EXPECT_TRUE(wakes(line)) << line;
  }
  for (const char* line :
       {"XREADGROUP GROUP g ann STREAMS s >", "XACK s g 5000", "XTRIM s MAXLEN 0"}) {
    EXPECT_FALSE(wakes(line)) << line;
  }
  for (const char* line :
       {"XGROUP DESTROY s g", "RENAME s t", "COPY t s", "DEL s", "RENAME t s", "SET s x"}) {
    EXPECT_TRUE(wakes(line)) << line;
  }
  shard_.set_outbox(nullptr);
}

TEST_F(StreamTest, AGroupHasNeverReadMoreThanWasAdded) {
  Add(7);
  shard_("XGROUP CREATE s g $ ENTRIESREAD 100");
  EXPECT_THAT(Flat("XINFO GROUPS s"), ::testing::EndsWith("entries-read 7 lag 0"));
  shard_("XTRIM s MAXLEN 1");
  shard_("XSETID s 5000-6 ENTRIESADDED 1");
  EXPECT_THAT(Flat("XINFO GROUPS s"), ::testing::EndsWith("entries-read 1 lag 0"));
  Add(2);
  EXPECT_THAT(Flat("XINFO GROUPS s"), ::testing::EndsWith("entries-read 1 lag 2"));
}

}  // namespace
}  // namespace kdb::exec
