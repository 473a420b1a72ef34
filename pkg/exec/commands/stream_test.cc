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

}  // namespace
}  // namespace kdb::exec
