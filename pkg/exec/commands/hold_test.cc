// What commands answer while expiry is held.
#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "pkg/exec/test_shard_test.h"
#include "pkg/resp/reply_reader.h"
#include "pkg/testing/engine/memory_engine.h"

namespace kdb::exec {
namespace {

class HeldExpiryTest : public ::testing::Test {
 protected:
  static constexpr int64_t kStart = 1'700'000'000'000;

  HeldExpiryTest() { shard_.set_now_ms(kStart); }
  void TearDown() override { shard_.CheckInvariants(); }

  void Hold() { ASSERT_EQ(shard_("kdb.sethold for 60").front(), '*'); }
  void At(int64_t ms) { shard_.set_now_ms(kStart + ms); }
  size_t Step() {
    shard::Slot slot = 0;
    return shard_.DeleteExpired(100, &slot).value();
  }
  std::string Dump(const std::string& key) {
    const std::string reply = shard_.Run({"DUMP", key});
    return std::string(resp::ReadReply(reply).value().text);
  }

  TestShard shard_{storage::NewMemoryEngine()};
};

TEST_F(HeldExpiryTest, AKeyThatIsDueStaysForEveryCommandUntilTheEnd) {
  shard_("SET k 1 PX 10");
  Hold();
  At(59'999);
  EXPECT_EQ(Step(), 0u);
  EXPECT_EQ(shard_("INCR k"), ":2\r\n");
  EXPECT_EQ(shard_("PTTL k"), ":0\r\n");
  EXPECT_EQ(shard_("SET k 3 NX"), "$-1\r\n");
  EXPECT_EQ(shard_("SCAN 0 COUNT 100000"), "*2\r\n$1\r\n0\r\n*1\r\n$1\r\nk\r\n");
  EXPECT_EQ(shard_("RENAME k r"), "+OK\r\n");
  EXPECT_EQ(shard_("COPY r c"), ":1\r\n");
  EXPECT_EQ(shard_("PEXPIRETIME c"), fmt::format(":{}\r\n", kStart + 10));
  EXPECT_EQ(shard_("EVAL return(redis.call('get','c')) 0"), "$1\r\n2\r\n");
  EXPECT_EQ(shard_("DBSIZE"), ":2\r\n");
  At(60'000);
  EXPECT_EQ(shard_("EXISTS r c"), ":0\r\n");
  EXPECT_EQ(Step(), 2u);
}

TEST_F(HeldExpiryTest, WhatWasHiddenStaysHiddenAndIsDeleted) {
  shard_("SET k v PX 10");
  shard_("HSET h gone 1 held 2");
  shard_("HPEXPIRE h 10 FIELDS 1 gone");
  shard_("HPEXPIRE h 11 FIELDS 1 held");
  At(10);
  Hold();
  At(500);
  EXPECT_EQ(shard_("GET k"), "$-1\r\n");
  EXPECT_EQ(shard_("HKEYS h"), "*1\r\n$4\r\nheld\r\n");
  EXPECT_EQ(Step(), 2u);
  EXPECT_EQ(shard_("HPTTL h FIELDS 2 gone held"), "*2\r\n:-2\r\n:0\r\n");
}

TEST_F(HeldExpiryTest, APastTimeDeletesNoKey) {
  shard_("RPUSH list a");
  shard_("SET text v");
  Hold();
  At(5000);
  for (const int64_t when : {int64_t{1}, kStart, kStart + 2000}) {
    const std::string time = std::to_string(when);
    shard_("MSET pexpireat v getex v");
    EXPECT_EQ(shard_("SET set v PXAT " + time), "+OK\r\n");
    EXPECT_EQ(shard_("PEXPIREAT pexpireat " + time), ":1\r\n");
    EXPECT_EQ(shard_("GETEX getex PXAT " + time), "$1\r\nv\r\n");
    EXPECT_EQ(shard_("MSETEX 1 msetex v PXAT " + time), ":1\r\n");
    for (const std::string from : {"list", "text"}) {
      EXPECT_EQ(shard_.Run({"RESTORE", from + "2", time, Dump(from), "ABSTTL", "REPLACE"}),
                "+OK\r\n");
    }
    EXPECT_EQ(Step(), 0u);
    for (const std::string key : {"set", "pexpireat", "getex", "msetex", "list2", "text2"}) {
      EXPECT_EQ(shard_("PEXPIRETIME " + key), fmt::format(":{}\r\n", std::max(when, kStart + 1)))
          << key;
    }
  }
  EXPECT_EQ(shard_("EXPIRE text -1"), ":1\r\n");
  EXPECT_EQ(shard_("PERSIST set"), ":1\r\n");
  EXPECT_EQ(shard_(fmt::format("PEXPIREAT list2 {} GT", kStart + 9000)), ":1\r\n");
  shard_("kdb.sethold for 0");
  EXPECT_EQ(shard_("EXISTS set list2"), ":2\r\n");
  EXPECT_EQ(shard_("EXISTS pexpireat getex msetex text text2"), ":0\r\n");
}

TEST_F(HeldExpiryTest, APastTimeDeletesNoField) {
  shard_("HSET h a 1 b 2");
  Hold();
  At(5000);
  EXPECT_EQ(shard_("HPEXPIREAT h 1 FIELDS 1 a"), "*1\r\n:1\r\n");
  EXPECT_EQ(shard_("HGETEX h PXAT 1 FIELDS 1 b"), "*1\r\n$1\r\n2\r\n");
  EXPECT_EQ(shard_("HSETEX h PXAT 1 FIELDS 1 c 3"), ":1\r\n");
  EXPECT_EQ(shard_.Run({"RESTORE", "copy", "0", Dump("h")}), "+OK\r\n");
  EXPECT_EQ(Step(), 0u);
  EXPECT_EQ(shard_("HLEN copy"), ":3\r\n");
  EXPECT_EQ(shard_("HPERSIST h FIELDS 1 c"), "*1\r\n:1\r\n");
  shard_("kdb.sethold for 0");
  EXPECT_EQ(shard_("HKEYS h"), "*1\r\n$1\r\nc\r\n");
  EXPECT_EQ(shard_("EXISTS copy"), ":0\r\n");
}

TEST_F(HeldExpiryTest, ANewHoldBringsNoKeyBack) {
  shard_("SET k v PX 10");
  Hold();
  At(60'000);
  Hold();
  EXPECT_EQ(shard_("GET k"), "$-1\r\n");
  shard_("kdb.sethold from 1");
  EXPECT_EQ(shard_("kdb.hold"), fmt::format("*2\r\n:{}\r\n:60000\r\n", kStart + 60'000));
}

TEST_F(HeldExpiryTest, BadArgumentsChangeNothing) {
  for (const std::string bad :
       {"for -1", "for 604801", "for x", "from -1", "until 5", "from 9223372036854775807"}) {
    EXPECT_THAT(shard_("kdb.sethold " + bad), ::testing::StartsWith("-ERR")) << bad;
  }
  EXPECT_EQ(shard_("kdb.hold"), "*2\r\n:0\r\n:0\r\n");
}

}  // namespace
}  // namespace kdb::exec
