// Tests costs, limits, cursors, randomness and signals. The comparison with Redis cannot show them.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <set>

#include "pkg/exec/outbox.h"
#include "pkg/exec/test_shard_test.h"
#include "pkg/redis/databases.h"
#include "pkg/resp/reply_reader.h"
#include "pkg/testing/engine/memory_engine.h"

namespace kdb::exec {
namespace {

using ::testing::HasSubstr;

class CollectionTest : public ::testing::Test {
 protected:
  ~CollectionTest() override { shard_.CheckInvariants(); }

  // Adds the members m0, m1, ... ZADD gives all the score 1, and HSET all the value 1.
  void Fill(const std::string& command, const std::string& key, int count, int first = 0) {
    std::vector<std::string> args = {command, key};
    for (int i = first; i < first + count; ++i) {
      if (command == "ZADD") args.emplace_back("1");
      args.push_back("m" + std::to_string(i));
      if (command == "HSET") args.emplace_back("1");
    }
    ASSERT_THAT(shard_.Run(args), ::testing::StartsWith(":"));
  }

  uint64_t BytesReadBy(std::string_view line) {
    const uint64_t before = shard_.bytes_read();
    EXPECT_NE(shard_(line)[0], '-') << line;
    return shard_.bytes_read() - before;
  }

  // Leaves out the group's own records, such as its count of expired keys.
  std::map<std::string, std::string> Records() {
    std::map<std::string, std::string> records;
    const auto it = shard_.engine().NewIterator("", "\xFF\xFF");
    for (it->SeekToFirst(); it->Valid(); it->Next()) records.emplace(it->key(), it->value());
    return records;
  }

  TestShard shard_{storage::NewMemoryEngine()};
};

TEST_F(CollectionTest, RanksIndexesAndRandomMembersReadAFewPages) {
  Fill("ZADD", "z", 30'000);
  Fill("RPUSH", "l", 30'000);
  for (const char* line :
       {"ZRANK z m20000", "ZCOUNT z 0 5", "ZRANGE z 20000 20001", "ZRANDMEMBER z",
        "ZRANGEBYSCORE z 0 5 LIMIT 20000 1", "ZLEXCOUNT z [m1 [m8", "LINDEX l 20000"}) {
    EXPECT_LT(BytesReadBy(line), 8'000u) << line;
  }
}

TEST_F(CollectionTest, EqualScoresKeepTheirOrderAcrossLeaves) {
  shard_.limits().page_bytes = 64;
  Fill("ZADD", "z", 900, 100);
  EXPECT_EQ(shard_("ZREMRANGEBYLEX z [m200 (m900"), ":700\r\n");
  EXPECT_EQ(shard_("ZRANGE z 99 100"), "*2\r\n$4\r\nm199\r\n$4\r\nm900\r\n");
  EXPECT_EQ(shard_("ZREMRANGEBYSCORE z (0 1"), ":200\r\n");
}

TEST_F(CollectionTest, AHugeKeyGoesAtOnceAndItsPagesLater) {
  for (const char* line :
       {"DEL l", "LTRIM l 1 0", "SET l string", "PEXPIRE l 0", "SUNIONSTORE l none"}) {
    SCOPED_TRACE(line);
    Fill("RPUSH", "l", 60'000);
    EXPECT_LT(BytesReadBy(line), 2'000u);
    EXPECT_LT(shard_.bytes_written(), 500u);
    EXPECT_EQ(shard_.expiries().earliest(), 0);
    EXPECT_TRUE(shard_.CollectGarbage(100));
    shard_.CheckInvariants();
    EXPECT_FALSE(shard_.CollectGarbage(1000));
    EXPECT_EQ(shard_.expiries().earliest(), kNoExpiry);
    shard_("DEL l");
    EXPECT_THAT(Records(), ::testing::IsEmpty());
  }
}

TEST_F(CollectionTest, GarbageOfASlotThatIsNotOwnedStays) {
  Fill("RPUSH", "l", 5'000);
  shard_("DEL l");
  const auto before = Records();
  shard_.owned().reset(shard::SlotOf("l"));
  EXPECT_FALSE(shard_.CollectGarbage(1000));
  EXPECT_EQ(Records(), before);
}

TEST_F(CollectionTest, AnExpiredCollectionIsEmptyAndTakesItsPagesAlong) {
  Fill("HSET", "h", 200);
  shard_("PEXPIRE h 10");
  EXPECT_EQ(shard_("HSET h new 1"), ":1\r\n");
  EXPECT_EQ(shard_("PTTL h"), ":10\r\n");
  shard_.set_now_ms(shard_.now_ms() + 10);
  EXPECT_EQ(shard_.Read({"HLEN", "h"}), ":0\r\n");
  shard::Slot slot = 0;
  EXPECT_EQ(*shard_.DeleteExpired(10, &slot), 1u);
  shard_.CollectGarbage(100);
  EXPECT_THAT(Records(), ::testing::IsEmpty());
}

TEST_F(CollectionTest, RenameWithinASlotMovesOnlyTheHead) {
  Fill("SADD", "{a}1", 5'000);
  EXPECT_LT(BytesReadBy("RENAME {a}1 {a}2"), 1'100u);
  EXPECT_GT(BytesReadBy("RENAME {a}2 b"), 50'000u);
  EXPECT_EQ(shard_("SISMEMBER b m4999"), ":1\r\n");
}

TEST_F(CollectionTest, ACommandThatReachesALimitWritesNothing) {
  Fill("SADD", "s", 5'000);
  Fill("ZADD", "z", 5'000);
  Fill("RPUSH", "l", 5'000);
  const auto before = Records();
  const char* lines[] = {"SUNIONSTORE l s s", "ZUNIONSTORE z 1 s", "ZREMRANGEBYRANK z 1 -1",
                         "SPOP s 4000",       "ZPOPMIN z 4000",    "LPOP l 4000"};
  shard_.max_op_bytes() = 10'000;
  for (const char* line : lines) EXPECT_THAT(shard_(line), HasSubstr("(op-memory)")) << line;
  shard_.max_op_bytes() = SIZE_MAX;
  shard_.set_max_work(10'000);
  for (const char* line : lines) EXPECT_THAT(shard_(line), HasSubstr("million steps")) << line;
  shard_.set_max_work(INT64_MAX);
  shard_.limits().max_reply_bytes = 30'000;
  for (const char* line : {"SPOP s 4000", "LPOP l 4000", "SMEMBERS s", "SUNION s",
                           "SRANDMEMBER s -9223372036854775807"}) {
    EXPECT_THAT(shard_(line), ::testing::StartsWith("-ERR the reply would be too large")) << line;
  }
  EXPECT_EQ(Records(), before);
}

TEST_F(CollectionTest, AHopelessCommandIsRefusedAfterAFewPages) {
  Fill("SADD", "s", 30'000);
  Fill("ZADD", "z", 30'000);
  shard_.max_op_bytes() = 200'000;
  for (const char* line : {"COPY s t", "SUNIONSTORE t s", "SDIFFSTORE t s none",
                           "ZUNIONSTORE t 1 s", "ZRANGESTORE t z 0 -1"}) {
    const uint64_t before = shard_.bytes_read();
    EXPECT_THAT(shard_(line), HasSubstr("(op-memory)")) << line;
    EXPECT_LT(shard_.bytes_read() - before, 30'000u) << line;
  }
}

TEST_F(CollectionTest, AScanFindsEveryMemberThatStaysWhileOthersComeAndGo) {
  Fill("SADD", "s", 2'000);
  std::multiset<std::string> seen;
  std::string cursor = "0";
  for (int page = 0; page == 0 || cursor != "0"; ++page) {
    ASSERT_LT(page, 500);
    const std::string bytes = shard_.Read({"SSCAN", "s", cursor, "COUNT", "50"});
    const resp::Reply reply = *resp::ReadReply(bytes);
    cursor = reply.elements[0].text;
    EXPECT_LE(reply.elements[1].elements.size(), 51u);
    for (const resp::Reply& member : reply.elements[1].elements) seen.emplace(member.text);
    Fill("SADD", "s", 30, 10'000 + 30 * page);
    shard_("SREM s m" + std::to_string(1'000 + page));
  }
  for (int i = 0; i < 1'000; ++i) EXPECT_EQ(seen.count("m" + std::to_string(i)), 1u) << i;
}

TEST_F(CollectionTest, SmallSetsAreInRedissOrder) {
  shard_("SADD numbers 10 -3 2");
  shard_("SADD words b c a");
  EXPECT_EQ(shard_("SMEMBERS numbers"), "*3\r\n$2\r\n-3\r\n$1\r\n2\r\n$2\r\n10\r\n");
  EXPECT_EQ(shard_("SSCAN words 0 COUNT 1"),
            "*2\r\n$1\r\n0\r\n*3\r\n$1\r\nb\r\n$1\r\nc\r\n$1\r\na\r\n");
}

TEST_F(CollectionTest, RandomMembersAreUniformAndDistinctIfAsked) {
  shard_.limits().page_bytes = 64;
  Fill("SADD", "s", 100);
  std::map<std::string, int> draws;
  const std::string repeated = shard_("SRANDMEMBER s -20000");
  for (const resp::Reply reply = *resp::ReadReply(repeated);
       const resp::Reply& member : reply.elements) {
    ++draws[std::string(member.text)];
  }
  ASSERT_EQ(draws.size(), 100u);
  for (const auto& [member, count] : draws) EXPECT_NEAR(count, 200, 60) << member;
  std::set<std::string_view> distinct;
  const std::string most = shard_("SRANDMEMBER s 99");
  for (const resp::Reply reply = *resp::ReadReply(most);
       const resp::Reply& member : reply.elements) {
    distinct.insert(member.text);
  }
  EXPECT_EQ(distinct.size(), 99u);
  EXPECT_EQ(shard_.Run({"EVAL",
                        "local s = {} for i = 1, 5 do s[redis.call('srandmember', 's')] = 1 end "
                        "return next(s, next(s)) ~= nil",
                        "0"}),
            ":1\r\n");
}

TEST_F(CollectionTest, OnlyANewListOrSortedSetIsSignalled) {
  Outbox outbox;
  outbox.SetOpen(true);
  shard_.set_outbox(&outbox);
  auto signals = [&](std::string_view line) {
    shard_(line);
    std::vector<std::string> names;
    for (const Outbox::Message& message : outbox.Take()) names.push_back(message.channel);
    return names;
  };
  using ::testing::ElementsAre;
  constexpr redis::Awaited kList = redis::Awaited::kList;
  constexpr redis::Awaited kSortedSet = redis::Awaited::kSortedSet;
  EXPECT_THAT(signals("RPUSH l a b"), ElementsAre(redis::SignalName(0, "l", kList)));
  EXPECT_THAT(signals("RPUSH l c"), ElementsAre());
  EXPECT_THAT(signals("SADD s a"), ElementsAre());
  EXPECT_THAT(signals("LMOVE l m LEFT LEFT"), ElementsAre(redis::SignalName(0, "m", kList)));
  EXPECT_THAT(signals("RENAME m s"), ElementsAre(redis::SignalName(0, "s", kList)));
  EXPECT_THAT(signals("MOVE s 2"), ElementsAre(redis::SignalName(2, "s", kList)));
  EXPECT_THAT(signals("SWAPDB 2 3"), ElementsAre(redis::SignalName(3, "s", kList)));
  EXPECT_THAT(signals("ZADD z 1 a"), ElementsAre(redis::SignalName(0, "z", kSortedSet)));
  EXPECT_THAT(signals("ZUNIONSTORE l 1 z"), ElementsAre(redis::SignalName(0, "l", kSortedSet)));
}

TEST_F(CollectionTest, ObjectAndMemoryUsageDescribeCollections) {
  for (const auto& [command, large] : std::map<std::string, std::string>{{"HSET", "hashtable"},
                                                                         {"RPUSH", "quicklist"},
                                                                         {"SADD", "hashtable"},
                                                                         {"ZADD", "skiplist"}}) {
    Fill(command, command, 100);
    EXPECT_THAT(shard_("OBJECT ENCODING " + command), HasSubstr("listpack"));
    Fill(command, command, 5'000, 100);
    EXPECT_THAT(shard_("OBJECT ENCODING " + command), HasSubstr(large));
    const int64_t all = resp::ReadReply(shard_("MEMORY USAGE " + command + " SAMPLES 0"))->integer;
    EXPECT_GT(all, 30'000);
    const int64_t estimate = resp::ReadReply(shard_("MEMORY USAGE " + command))->integer;
    EXPECT_LT(std::abs(estimate - all), all / 5);
  }
  shard_("SADD numbers 1 2");
  EXPECT_THAT(shard_("OBJECT ENCODING numbers"), HasSubstr("intset"));
  EXPECT_EQ(shard_("SCAN 0 TYPE zset"), "*2\r\n$1\r\n0\r\n*1\r\n$4\r\nZADD\r\n");
}

TEST_F(CollectionTest, TheOrderedScanFindsStringsAfterManyCollections) {
  for (int i = 0; i < 100; ++i) Fill("RPUSH", "{a}" + std::to_string(i), 150);
  shard_("SET {a}z 1");
  EXPECT_EQ(shard_("kdb.scan '' '' 10 0 1"), "*1\r\n$4\r\n{a}z\r\n");
}

}  // namespace
}  // namespace kdb::exec
