// The notices that keep the caches of clients fresh, and the count of expired keys.
#include "pkg/redis/changed_keys.h"

#include <gtest/gtest.h>

#include "pkg/exec/outbox.h"
#include "pkg/exec/test_shard_test.h"
#include "pkg/testing/engine/memory_engine.h"

namespace kdb::exec {
namespace {

class ChangedKeysTest : public ::testing::Test {
 protected:
  ChangedKeysTest() {
    shard_.set_outbox(&outbox_);
    outbox_.SetTracking(true);
  }

  // Returns the names with a space after each, or "all".
  std::string Changes() {
    outbox_.PublishChanges();
    std::string names;
    for (const Outbox::Message& message : outbox_.Take()) {
      if (message.payload.empty()) return "all";
      if (message.writer != 0) names += "by " + std::to_string(message.writer) + ": ";
      for (const std::string_view key : redis::ReadKeyList(message.payload)) {
        names.append(key).append(" ");
      }
    }
    return names;
  }

  Outbox outbox_;
  TestShard shard_{storage::NewMemoryEngine()};
};

// NOLOOP relies on a notice from the writes that leave the value as it was, too.
TEST_F(ChangedKeysTest, EachWriteReportsItsKeys) {
  constexpr std::pair<std::string_view, std::string_view> kChanges[] = {
      {"set a 1", "a "},        {"set a 1", "a "},
      {"set a 2 nx", ""},       {"get a", ""},
      {"incrby a 0", "a "},     {"expire a 100", "a "},
      {"expire a 100", "a "},   {"persist a", "a "},
      {"rename a b", "b a "},   {"del a b", "b "},
      {"set a 1 pxat 1", "a "}, {"setrange big 100000 x", "big "},
      {"append big y", "big "}, {"hset h f 1", "h "},
      {"hset h f 1", "h "},     {"hincrby h f 0", "h "},
      {"hdel h f", "h "},       {"zadd z 1 m", "z "},
      {"move z 1", "z z "},     {"swapdb 1 2", "z z "},
      {"flushdb", "all"},       {"rpush l x", "l "},
  };
  for (const auto& [line, changes] : kChanges) {
    shard_(line);
    EXPECT_EQ(Changes(), changes) << line;
  }
}

TEST_F(ChangedKeysTest, ANoticeNamesItsWriterButAnExpiryHasNone) {
  shard_("set key 1 px 10");
  shard_("hset fields old 1 kept 1");
  shard_("hpexpire fields 10 fields 1 old");
  Changes();
  shard_.set_now_ms(shard_.now_ms() + 10);
  outbox_.SetWriter(7);
  shard_("mset a 1 b 1");
  shard_("del key");
  shard_("hset fields old 2");
  outbox_.SetWriter(8);
  shard_("append a 2");
  EXPECT_EQ(Changes(), "key fields by 7: a b key fields by 8: a ");
}

TEST_F(ChangedKeysTest, AFlushOfSomeSlotsHoldsBackNoOtherChange) {
  outbox_.NoteFlushed(300);
  outbox_.NoteChanged("a");
  outbox_.PublishChanges();
  const std::vector<Outbox::Message> messages = outbox_.Take();
  ASSERT_EQ(messages.size(), 2);
  EXPECT_EQ(messages[0].payload, redis::kAllKeys);
  EXPECT_EQ(messages[0].flushed_slots, 300);
  EXPECT_EQ(redis::ReadKeyList(messages[1].payload).at(0), "a");
  EXPECT_EQ(Changes(), "");
}

TEST_F(ChangedKeysTest, NothingIsKeptWithoutTracking) {
  outbox_.SetTracking(false);
  shard_("set a 1");
  shard_("flushall");
  EXPECT_EQ(Changes(), "");
}

TEST_F(ChangedKeysTest, TooManyNamesBecomeAllKeys) {
  const std::string key(Outbox::kMaxChangedBytes / 2, 'k');
  for (int i = 0; i < 3; ++i) outbox_.NoteChanged(key);
  EXPECT_EQ(Changes(), "all");
  EXPECT_EQ(outbox_.TakeDropped(), 0u);
}

TEST_F(ChangedKeysTest, ExpiredKeysAreReportedAndCounted) {
  shard_("set a 1 px 10");
  shard_("set b 1 px 10");
  Changes();
  shard_.set_now_ms(shard_.now_ms() + 10);
  shard_("del a");
  shard::Slot slot = 0;
  ASSERT_TRUE(shard_.DeleteExpired(10, &slot).ok());
  EXPECT_EQ(Changes(), "a b ");
  shard_("flushall");
  EXPECT_EQ(shard_("kdb.expired"), ":2\r\n");
}

}  // namespace
}  // namespace kdb::exec
