// Tests what happens to fields when time passes. The comparison with Redis cannot show that.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <set>

#include "pkg/base/random.h"
#include "pkg/exec/keyspace/slot_audit.h"
#include "pkg/exec/outbox.h"
#include "pkg/exec/test_shard_test.h"
#include "pkg/resp/reply_reader.h"
#include "pkg/testing/engine/memory_engine.h"

namespace kdb::exec {
namespace {

class FieldExpiryTest : public ::testing::Test {
 protected:
  FieldExpiryTest() {
    shard_.set_outbox(&outbox_);
    outbox_.SetOpen(true);
    shard_("kdb.setevents EA");
  }
  ~FieldExpiryTest() override { shard_.CheckInvariants(); }

  void Pass(int64_t ms) { shard_.set_now_ms(shard_.now_ms() + ms); }
  size_t Step(size_t limit = 512) {
    shard::Slot slot = 0;
    return shard_.DeleteExpired(limit, &slot).value();
  }
  // Returns the names of the events since the last call.
  std::string Events() {
    std::string names;
    for (const Outbox::Message& message : outbox_.Take()) {
      names += (names.empty() ? "" : " ") + message.channel.substr(message.channel.find(':') + 1);
    }
    return names;
  }
  // Gives h the fields f0, f1, ... with this value. They expire in 10 ms.
  void AddExpiring(int count, const std::string& value = "1") {
    std::vector<std::string> set = {"HSET", "h"};
    std::vector<std::string> expire = {"HPEXPIRE", "h", "10", "FIELDS", std::to_string(count)};
    for (int i = 0; i < count; ++i) {
      expire.push_back("f" + std::to_string(i));
      set.insert(set.end(), {expire.back(), value});
    }
    shard_.Run(set);
    ASSERT_THAT(shard_.Run(expire), ::testing::EndsWith(":1\r\n"));
  }
  std::set<std::string> Bulks(std::string_view line) {
    const std::string bytes = shard_(line);
    const resp::Reply reply = *resp::ReadReply(bytes);
    std::set<std::string> bulks;
    for (const resp::Reply& element :
         (line.starts_with("HSCAN") ? reply.elements[1] : reply).elements) {
      bulks.emplace(element.text);
    }
    return bulks;
  }

  Outbox outbox_;
  TestShard shard_{storage::NewMemoryEngine()};
};

TEST_F(FieldExpiryTest, ReadsHideAFieldFromItsTimeOn) {
  shard_("HSET h a 1 b 2");
  shard_("HPEXPIRE h 1500 FIELDS 1 a");
  EXPECT_EQ(shard_("HTTL h FIELDS 3 a b c"), "*3\r\n:2\r\n:-1\r\n:-2\r\n");
  Pass(1499);
  EXPECT_EQ(shard_("HPTTL h FIELDS 1 a"), "*1\r\n:1\r\n");
  Pass(1);
  EXPECT_EQ(shard_("HMGET h a b"), "*2\r\n$-1\r\n$1\r\n2\r\n");
  EXPECT_EQ(shard_("HGETALL h"), "*2\r\n$1\r\nb\r\n$1\r\n2\r\n");
  EXPECT_EQ(shard_("HLEN h"), ":1\r\n");
  for (const char* line : {"HEXISTS h a", "HSTRLEN h a", "HDEL h a"}) {
    EXPECT_EQ(shard_(line), ":0\r\n") << line;
  }
  for (const char* line :
       {"HTTL h FIELDS 1 a", "HPERSIST h FIELDS 1 a", "HEXPIRE h 9 FIELDS 1 a"}) {
    EXPECT_EQ(shard_(line), "*1\r\n:-2\r\n") << line;
  }
}

TEST_F(FieldExpiryTest, OnlyReadsThatHideAFieldReportItsTime) {
  shard_("HSET h a 1 b 2 c 3");
  shard_("HPEXPIRE h 10 FIELDS 1 a");
  shard_("HPEXPIRE h 20 FIELDS 1 b");
  const int64_t start = shard_.now_ms();
  Pass(30);
  shard_.Read({"HGET", "h", "c"});
  EXPECT_EQ(shard_.newest_hidden_ms(), 0);
  shard_.Read({"HGET", "h", "a"});
  EXPECT_EQ(shard_.newest_hidden_ms(), start + 10);
  shard_.Read({"HLEN", "h"});
  EXPECT_EQ(shard_.newest_hidden_ms(), start + 20);
}

TEST_F(FieldExpiryTest, TheKeyEndsWithItsLastField) {
  AddExpiring(3);
  shard_("EXPIRE h 100");
  Pass(10);
  EXPECT_EQ(shard_("EXISTS h"), ":0\r\n");
  EXPECT_EQ(shard_("KEYS *"), "*0\r\n");
  EXPECT_EQ(shard_("HRANDFIELD h"), "$-1\r\n");
  Events();
  EXPECT_EQ(shard_("HSET h new 1"), ":1\r\n");
  EXPECT_EQ(Events(), "hexpired del hset");
  EXPECT_EQ(shard_("TTL h"), ":-1\r\n");
}

TEST_F(FieldExpiryTest, TheKeyGoesWithItsLastVisibleField) {
  AddExpiring(3);
  shard_("HSET h last 1");
  Pass(10);
  Events();
  EXPECT_EQ(shard_("HDEL h last"), ":1\r\n");
  EXPECT_EQ(Events(), "hexpired hdel del");
  EXPECT_EQ(shard_("DBSIZE"), ":0\r\n");
}

TEST_F(FieldExpiryTest, WritesStartAnExpiredFieldAnew) {
  AddExpiring(3, "40");
  shard_("HSET h last 1");
  Pass(10);
  Events();
  EXPECT_EQ(shard_("HINCRBY h f0 2"), ":2\r\n");
  EXPECT_EQ(Events(), "hexpired hincrby");
  EXPECT_EQ(shard_("HSETNX h f1 x"), ":1\r\n");
  EXPECT_EQ(shard_("HSET h f2 x"), ":1\r\n");
  EXPECT_EQ(shard_("HTTL h FIELDS 3 f0 f1 f2"), "*3\r\n:-1\r\n:-1\r\n:-1\r\n");
  EXPECT_EQ(Step(), 0u);
}

TEST_F(FieldExpiryTest, TheStepDeletesFieldsInBoundedParts) {
  AddExpiring(1000);
  shard_("HSET h last 1");
  EXPECT_EQ(Step(), 0u);
  Pass(10);
  Events();
  EXPECT_EQ(Step(400), 400u);
  EXPECT_EQ(Events(), "hexpired");
  EXPECT_EQ(shard_("HLEN h"), ":1\r\n");
  shard_.CheckInvariants();
  EXPECT_EQ(Step(400), 400u);
  EXPECT_LT(Step(400), 400u);
  EXPECT_EQ(shard_("OBJECT ENCODING h"), "$8\r\nlistpack\r\n");
  EXPECT_EQ(shard_.expiries().earliest(), kNoExpiry);
}

TEST_F(FieldExpiryTest, LargeFieldsUseMoreOfAStep) {
  AddExpiring(40, std::string(200'000, 'v'));
  shard_("HSET h last 1");
  Pass(10);
  const uint64_t before = shard_.bytes_read();
  EXPECT_EQ(Step(30), 30u);
  EXPECT_LT(shard_.bytes_read() - before, 3'000'000u);
}

TEST_F(FieldExpiryTest, AHashThatExpiredWhollyCountsAsOne) {
  AddExpiring(1000);
  Pass(10);
  Events();
  EXPECT_EQ(Step(), 1u);
  EXPECT_EQ(Events(), "hexpired del");
  EXPECT_EQ(shard_("DBSIZE"), ":0\r\n");
}

TEST_F(FieldExpiryTest, TheStepFindsHashesThatWereRenamedCopiedOrMoved) {
  AddExpiring(100);
  for (const char* line : {"COPY h a", "COPY h b", "COPY h c", "COPY h gone", "RENAME h d",
                           "MOVE a 1", "COPY b b DB 2", "SWAPDB 2 3", "DEL gone", "SET c string"}) {
    EXPECT_NE(shard_(line)[0], '-') << line;
    shard_.CheckInvariants();
  }
  Pass(10);
  EXPECT_EQ(Step(3), 3u);
  EXPECT_EQ(Step(3), 1u);
  EXPECT_EQ(shard_("kdb.keyspace"), "*2\r\n:1\r\n:0\r\n");
}

TEST_F(FieldExpiryTest, TheStepSkipsSlotsThatAreNotOwned) {
  AddExpiring(1);
  Pass(10);
  shard_.owned().reset(shard::SlotOf("h"));
  EXPECT_EQ(Step(), 0u);
  EXPECT_EQ(shard_.expiries().earliest(), kNoExpiry);
}

TEST_F(FieldExpiryTest, AnExpiredFieldBreaksAWatch) {
  AddExpiring(1);
  shard_("HSET h last 1");
  const uint64_t version = 2 * shard_.rev();
  EXPECT_TRUE(shard_.Unchanged("h", version));
  Pass(10);
  EXPECT_FALSE(shard_.Unchanged("h", version));
}

TEST_F(FieldExpiryTest, TheAuditMissesAnIndexRecord) {
  AddExpiring(1);
  SlotAudit audit;
  const auto it = shard_.engine().NewIterator("", "\xff");
  for (it->SeekToFirst(); it->Valid(); it->Next()) {
    if (KindOfRecord(it->key()) != RecordKind::kFieldExpiry) audit.Add(it->key(), it->value());
  }
  EXPECT_THAT(audit.Check(shard::SlotOf("h"), 1, 0).ToString(),
              ::testing::HasSubstr("field expiry index"));
}

TEST_F(FieldExpiryTest, RandomCommandsAgreeWithAModel) {
  shard_.limits().page_bytes = 64;
  Random random(1);
  std::map<std::string, int64_t> times;
  for (int i = 0; i < 3000 && !HasFailure(); ++i) {
    const std::string field = std::to_string(random.Uniform(i < 1500 ? 4 : 40));
    const auto ms = static_cast<int64_t>(random.Uniform(60));
    if (random.OneIn(3)) {
      EXPECT_EQ(shard_("HSET h " + field + " v"), times.contains(field) ? ":0\r\n" : ":1\r\n");
      times[field] = kNoExpiry;
    } else if (random.OneIn(8)) {
      EXPECT_EQ(shard_("HDEL h " + field), times.erase(field) == 1 ? ":1\r\n" : ":0\r\n");
    } else {
      shard_("HPEXPIRE h " + std::to_string(ms) + " FIELDS 1 " + field);
      if (times.contains(field)) times[field] = shard_.now_ms() + ms;
    }
    Pass(static_cast<int64_t>(random.Uniform(6)));
    if (random.OneIn(30)) Step(2);
    std::erase_if(times, [this](const auto& pair) { return pair.second <= shard_.now_ms(); });
    std::set<std::string> fields;
    for (const auto& [name, time] : times) fields.insert(name);
    EXPECT_EQ(shard_("EXISTS h"), fields.empty() ? ":0\r\n" : ":1\r\n");
    EXPECT_EQ(Bulks(i % 2 == 0 ? "HKEYS h" : "HSCAN h 0 NOVALUES"), fields);
    if (i % 50 != 0) continue;
    EXPECT_EQ(Bulks("HRANDFIELD h -1000"), fields);
    shard_.CheckInvariants();
  }
}

TEST_F(FieldExpiryTest, LargeHashesHideFieldsInScans) {
  AddExpiring(600);
  shard_("HSET h last 1");
  Pass(10);
  EXPECT_THAT(Bulks("HSCAN h 0 COUNT 1000 NOVALUES"), ::testing::ElementsAre("last"));
  EXPECT_THAT(Bulks("HKEYS h"), ::testing::ElementsAre("last"));
}

TEST_F(FieldExpiryTest, EachExpiredFieldIsCountedOnceWhicheverWayItGoes) {
  int expected = 0;
  for (const std::string_view way : {"step", "HSET h f0 2 f1 2", "HDEL h last", "all"}) {
    shard_("DEL h");
    AddExpiring(5);
    if (way != "all") shard_("HSET h last 1");
    Pass(10);
    EXPECT_EQ(shard_.Read({"HGET", "h", "f0"}), "$-1\r\n");
    EXPECT_EQ(shard_("kdb.expired fields"), ":" + std::to_string(expected) + "\r\n") << way;
    if (way != "step") shard_(way == "all" ? "HPERSIST h FIELDS 1 f0" : way);
    while (Step(2) > 0) {
    }
    expected += 5;
    EXPECT_EQ(shard_("kdb.expired fields"), ":" + std::to_string(expected) + "\r\n") << way;
  }
  shard_("FLUSHALL");
  EXPECT_EQ(shard_("kdb.expired fields"), ":20\r\n");
}

TEST_F(FieldExpiryTest, FieldsThatGoForOtherReasonsAreNotCounted) {
  AddExpiring(3);
  shard_("HPEXPIREAT h 1 FIELDS 1 f0");
  shard_("HDEL h f1");
  shard_("PEXPIRE h 5");
  Pass(5);
  Step();
  EXPECT_EQ(shard_("kdb.expired"), ":1\r\n");
  EXPECT_EQ(shard_("kdb.expired fields"), ":0\r\n");
}

TEST_F(FieldExpiryTest, EarlierLevelsCountNoFields) {
  shard_.set_level(kDigestLevel);
  AddExpiring(3);
  Pass(10);
  Step();
  EXPECT_THAT(shard_("kdb.expired fields"), ::testing::HasSubstr("wrong number of arguments"));
  shard_.set_level(kStepLevel);
  EXPECT_EQ(shard_("kdb.expired fields"), ":0\r\n");
  EXPECT_EQ(shard_("kdb.expired keys"), "-ERR syntax error\r\n");
}

}  // namespace
}  // namespace kdb::exec
