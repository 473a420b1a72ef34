// The commands and options of kHoldLevel: transcripts, and what a comparison with a real server
// cannot show. That is time, levels, limits and notices.
#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "pkg/exec/absolute_times.h"
#include "pkg/exec/commands/flat_transcript_test.h"
#include "pkg/exec/outbox.h"
#include "pkg/exec/test_shard_test.h"
#include "pkg/redis/changed_keys.h"
#include "pkg/redis/words.h"
#include "pkg/resp/reply_reader.h"
#include "pkg/testing/engine/memory_engine.h"

namespace kdb::exec {
namespace {

using NewerCommandsTest = FlatTranscriptTest;

TEST_F(NewerCommandsTest, FieldsGetAndKeepTheirTimes) {
  Play({"HSETEX h PX 100 FIELDS 2 a 1 b 2 => 1", "HSETEX h KEEPTTL FIELDS 2 a 3 c 4 => 1",
        "HSETEX h FNX FIELDS 2 d 1 a 1 => 0", "HSETEX h NX FIELDS 1 d 1 => 0",
        "HPTTL h FIELDS 4 a b c d => 100 100 -1 -2", "HGETEX h EX 5 FIELDS 2 c d => 4 nil",
        "HGETEX h PERSIST FIELDS 1 b => 2", "HPTTL h FIELDS 3 a b c => 100 -1 5000"});
  Pass(100);
  Play({"HGETEX h PERSIST FIELDS 1 a => nil", "HGETDEL h FIELDS 1 a => nil",
        "HSETEX h FXX FIELDS 1 a 5 => 0", "HSETEX h FNX KEEPTTL FIELDS 1 a 5 => 1",
        "HPTTL h FIELDS 1 a => -1", "HGETDEL h FIELDS 3 a a b => 5 nil 2"});
  Pass(4900);
  Play({"HSETEX h XX FIELDS 1 a 1 => 0", "EXISTS h => 0"});
}

TEST_F(NewerCommandsTest, PastTimesDeleteUnlessExpiryIsHeld) {
  const std::initializer_list<std::string_view> writes = {
      "HSET g a 1 => 1", "HGETEX g PXAT 5 FIELDS 1 a => 1", "HSETEX h PXAT 5 FIELDS 1 a 1 => 1",
      "MSETEX 2 k 1 l 2 PXAT 5 => 1"};
  Play(writes);
  Play({"EXISTS g h k l => 0"});
  shard_("kdb.sethold for 10");
  Play(writes);
  Pass(9000);
  Play({"EXISTS g h k l => 4"});
  Pass(1000);
  Play({"EXISTS g h k l => 0"});
}

TEST_F(NewerCommandsTest, MSetExSetsAllKeysOrNone) {
  Play({"MSETEX 2 a 1 b 2 PX 100 => 1", "MSETEX 2 c 3 a 3 NX => 0", "MSETEX 2 a 3 c 3 XX => 0",
        "MGET a b c => 1 2 nil", "MSETEX 2 a 4 c 4 KEEPTTL => 1", "PTTL a => 100", "PTTL c => -1"});
  Pass(100);
  Play({"MSETEX 2 a 5 b 5 NX => 1", "MSETEX 2 a 5 b => ERR wrong number of key-value pairs"});
}

TEST_F(NewerCommandsTest, StringsAreComparedByValueOrDigest) {
  Play({"SET k v => OK", "DIGEST k => f7042be43fb80714", "SET k w IFDNE f7042be43fb80714 => nil",
        "SET k v IFDEQ 0 GET => ERR must be exactly 16 hexadecimal characters",
        "SET k w IFDEQ F7042BE43FB80714 XX GET => v", "DELEX k IFDEQ f7042be43fb80714 => 0",
        "DELIFEQ k v => 0", "DELIFEQ k w => 1", "DIGEST k => nil"});
}

TEST_F(NewerCommandsTest, BitOperatorsPadShorterStrings) {
  Play({"MSET x s y qz z b => OK", "BITOP ANDOR d x y z => 2", "BITFIELD d GET u16 0 => 29440",
        "BITOP DIFF d x y => 2", "BITFIELD d GET u16 0 => 512", "BITOP DIFF1 d x y => 2",
        "BITFIELD d GET u16 0 => 122", "BITOP ONE d x y z => 2", "BITFIELD d GET u16 0 => 122",
        "BITOP DIFF d none none => 0", "EXISTS d => 0"});
}

TEST_F(NewerCommandsTest, EntriesStayWhileAGroupNeedsThem) {
  FillStream(8, /*read=*/6);
  Play({"XACK s g 2 4 5 => 3", "XDELEX s ACKED IDS 4 1 2 2 7 => 2 1 -1 2",
        "XTRIM s MAXLEN 6 ACKED => 1", "XTRIM s ACKED MINID 99 => 1", "XLEN s => 5",
        "XACKDEL s g ACKED IDS 2 1 7 => 1 -1", "XDEL s 3 => 1", "XTRIM s MAXLEN 1 DELREF => 2",
        "XPENDING s g => 1 3-0 3-0 c 1", "XDELEX s DELREF IDS 1 3 => -1",
        "XPENDING s g => 0 nil nil nil"});
}

// That is how Redis passes "~" with LIMIT to a replica.
TEST_F(NewerCommandsTest, AnExactTrimIgnoresItsLimit) {
  FillStream(8, /*read=*/1);
  Play({"XTRIM s MAXLEN = 5 LIMIT 1 => 3", "XADD s MINID = 8 LIMIT 1 9 f v => 9-0", "XLEN s => 2",
        "XTRIM s MAXLEN 0 LIMIT 1 => ERR syntax error, LIMIT cannot be used without the special ~ "
        "option"});
}

TEST_F(NewerCommandsTest, TrimmingPaysForPendingEntriesAlone) {
  FillStream(30'000, /*read=*/3);
  shard_("XGROUP SETID s g $");
  shard_.set_max_work(50'000);
  Play({"XTRIM s MAXLEN ~ 0 ACKED => 9997", "XTRIM s MAXLEN 10000 ACKED => 10003",
        "XTRIM s MAXLEN 0 DELREF => 10000", "XPENDING s g => 0 nil nil nil"});
}

TEST_F(NewerCommandsTest, AnApproximateTrimStopsInALargeBacklog) {
  FillStream(12'000, /*read=*/12'000);
  Play({"XACK s g 9999 10000 10003 11000 => 4", "XTRIM s ACKED MAXLEN ~ 10 LIMIT 1 => 1",
        "XTRIM s ACKED MINID ~ 12000 => 1", "XADD s ACKED MAXLEN ~ 10 12001 f v => 12001-0",
        "XLEN s => 11999", "XTRIM s ACKED MAXLEN ~ 10 LIMIT 10001 => 1",
        "XTRIM s ACKED MAXLEN ~ 10 LIMIT 0 => 1"});
}

TEST_F(NewerCommandsTest, ACommandOverALimitWritesNothing) {
  FillStream(5000, /*read=*/5000);
  const std::string large(40'000, 'v');
  shard_.Run({"HSET", "h", "a", large, "b", large});
  std::string keys = "MSETEX 300", ids = "IDS 5000", fields = "HSETEX h EX 9 FIELDS 2000";
  for (int i = 1; i <= 300; ++i) keys += fmt::format(" k{} v", i);
  for (int i = 1; i <= 5000; ++i) ids += fmt::format(" {}", i);
  for (int i = 1; i <= 2000; ++i) fields += fmt::format(" f{} v", i);
  const uint64_t rev = shard_.rev();
  shard_.max_op_bytes() = 60'000;
  for (const std::string& line : std::vector<std::string>{
           keys + " EX 9", fields, "HGETDEL h FIELDS 2 a b", "HGETEX h EX 9 FIELDS 2 a b",
           "XACKDEL s g " + ids, "XDELEX s DELREF " + ids, "XTRIM s MAXLEN 0 DELREF",
           "XADD s DELREF MAXLEN 0 * f v"}) {
    EXPECT_THAT(shard_(line), ::testing::StartsWith("-ERR nothing was written"))
        << line.substr(0, 30);
  }
  EXPECT_EQ(shard_.rev(), rev);
}

TEST_F(NewerCommandsTest, EachChangeInvalidatesItsKeys) {
  FillStream(3, /*read=*/2);
  Outbox outbox;
  shard_.set_outbox(&outbox);
  outbox.SetTracking(true);
  const std::pair<std::string_view, std::string_view> changes[] = {
      {"HSETEX h PXAT 1 FIELDS 1 a 1", "h"},
      {"HSETEX h FIELDS 2 a 1 b 2", "h"},
      {"HSETEX h FNX FIELDS 1 a 1", ""},
      {"HSETEX h PXAT 1 FIELDS 1 c 1", "h"},
      {"HGETEX h FIELDS 1 a", ""},
      {"HGETEX h EX 9 FIELDS 1 a", "h"},
      {"HGETDEL h FIELDS 1 c", ""},
      {"HGETDEL h FIELDS 1 a", "h"},
      {"MSETEX 2 a 1 b 1", "a b"},
      {"DELIFEQ a 2", ""},
      {"DELIFEQ a 1", "a"},
      {"XDELEX s ACKED IDS 1 1", ""},
      {"XDELEX s IDS 1 1", "s"},
      {"XACKDEL s g IDS 1 1", "s"}};
  for (const auto& [line, keys] : changes) {
    shard_(line);
    outbox.PublishChanges();
    std::string named;
    for (const Outbox::Message& message : outbox.Take()) {
      named += fmt::format("{}", fmt::join(redis::ReadKeyList(message.payload), " "));
    }
    EXPECT_EQ(named, keys) << line;
  }
  shard_.set_outbox(nullptr);
}

TEST_F(NewerCommandsTest, NewerFormsHaveTheirOldErrorsBelowTheLevel) {
  const std::string_view syntax = "ERR syntax error";
  const std::pair<std::string_view, std::string_view> forms[] = {
      {"SET k v IFDNE 0000000000000000", syntax},
      {"SET k v IFEQ v XX", syntax},
      {"SET k v IFEQ ifdeq", ""},
      {"DELEX k IFDEQ 0000000000000000", "ERR Invalid condition. Use IFEQ or IFNE"},
      {"DELEX k IFEQ ifdeq", ""},
      {"BITOP ONE d k", syntax},
      {"BITOP OR one diff", ""},
      {"HEXPIRE h 9 FIELDS 1 a GT",
       "ERR The `numfields` parameter must match the number of arguments"},
      {"HEXPIRE h 9 GT FIELDS 2 a GT", ""},
      {"XADD s ACKED * f v", "ERR Invalid stream ID specified as stream command argument"},
      {"XADD s MAXLEN = 5 * acked delref", ""},
      {"XTRIM s MAXLEN 5 KEEPREF", syntax},
      {"XTRIM s MAXLEN = 5 LIMIT 1",
       "ERR syntax error, LIMIT cannot be used without the special ~ option"},
      {"XTRIM s MAXLEN ~ 5 LIMIT 1", ""},
      {"ZUNION 1 z AGGREGATE COUNT", syntax},
      {"ZINTERSTORE d 1 z AGGREGATE COUNT", syntax},
      {"ZUNIONSTORE d 2 aggregate count", ""},
      {"GEOSEARCH z BYPOLYGON 3 0 0 1 0 0 1", syntax},
      {"GEOSEARCHSTORE d z BYPOLYGON 3 0 0 1 0 0 1", syntax},
      {"GEOSEARCH z FROMMEMBER bypolygon BYRADIUS 1 m", ""}};
  auto error_of = [this](std::string_view line, uint32_t level) {
    shard_("SET k v");
    shard_.set_level(level);
    const std::string reply = shard_(line);
    return reply.starts_with('-') ? reply.substr(1, reply.size() - 3) : "";
  };
  for (const auto& [line, old_error] : forms) {
    EXPECT_EQ(error_of(line, kHoldLevel - 1), old_error) << line;
    EXPECT_EQ(error_of(line, kHoldLevel), "") << line;
  }
}

TEST(NewerTimesTest, OnlyTheOptionsAreConvertedToLogTime) {
  const LogCalendar calendar = LogCalendar::RightFrom(2'000'000);
  auto convert = [&calendar](std::string_view line, uint32_t level = kNewestLevel) {
    std::vector<std::string_view> args = redis::Words(line);
    std::string time;
    ConvertToLogTime(*redis::FindCommand(args[0]), calendar, args, &time, level);
    return fmt::format("{}", fmt::join(args, " "));
  };
  EXPECT_EQ(convert("MSETEX 1 exat 7 EXAT 1000 NX"), "MSETEX 1 exat 7 PXAT 1001000 NX");
  EXPECT_EQ(convert("HSETEX h EXAT 1000 FIELDS 1 pxat 7"), "HSETEX h PXAT 1001000 FIELDS 1 pxat 7");
  EXPECT_EQ(convert("HGETEX h FIELDS 1 exat PXAT 1000000"), "HGETEX h FIELDS 1 exat PXAT 1001000");
  EXPECT_EQ(convert("HGETEX h EX 1000 FIELDS 1 exat"), "HGETEX h EX 1000 FIELDS 1 exat");
  EXPECT_EQ(convert("SET k v IFDEQ exat EXAT 1000"), "SET k v IFDEQ exat PXAT 1001000");
  // A script pays for the length of its arguments.
  EXPECT_EQ(convert("SET k v IFDEQ 0 EXAT 1000", kHoldLevel - 1), "SET k v IFDEQ 0 EXAT 1000");
}

}  // namespace
}  // namespace kdb::exec
