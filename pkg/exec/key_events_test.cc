// The events of redis-server 7.0.15 with notify-keyspace-events KEAn.

#include <gtest/gtest.h>

#include "pkg/exec/outbox.h"
#include "pkg/exec/test_shard_test.h"
#include "pkg/testing/engine/memory_engine.h"

namespace kdb::exec {
namespace {

class KeyEventsTest : public ::testing::Test {
 protected:
  KeyEventsTest() {
    shard_.set_outbox(&outbox_);
    outbox_.SetOpen(true);
    shard_("kdb.setevents EAn");
  }

  // "event key, ..." of a command.
  std::string EventsOf(std::string_view line) {
    shard_(line);
    return Take();
  }
  std::string Take() {
    std::string events;
    for (const Outbox::Message& message : outbox_.Take()) {
      if (message.signal) continue;
      if (!events.empty()) events += ", ";
      events += message.channel.substr(message.channel.find(':') + 1) + " " + message.payload;
    }
    return events;
  }

  Outbox outbox_;
  TestShard shard_{storage::NewMemoryEngine()};
};

TEST_F(KeyEventsTest, AreNamedAsInRedis) {
  constexpr std::pair<std::string_view, std::string_view> kEvents[] = {
      {"set a 1", "new a, set a"},
      {"set a 1 ex 100", "set a, expire a"},
      {"set a 1 keepttl", "set a"},
      {"set a 3 nx", ""},
      {"setnx b 1", "new b, set b"},
      {"setnx b 2", ""},
      {"setex c 100 v", "new c, set c, expire c"},
      {"getset c 1", "set c"},
      {"getdel c", "del c"},
      {"getex b", ""},
      {"getex b ex 100", "expire b"},
      {"getex b persist", "persist b"},
      {"getex b persist", ""},
      {"getex b exat 1", "del b"},
      {"mset a 1 b 2", "set a, new b, set b"},
      {"msetnx a 1 z 2", ""},
      {"append a x", "append a"},
      {"append aa x", "new aa, append aa"},
      {"setrange a 1 zz", "setrange a"},
      {"setrange a 1 ''", ""},
      {"incr n", "new n, incrby n"},
      {"decrby n 2", "incrby n"},
      {"incrbyfloat n 1.5", "incrbyfloat n"},
      {"incr a", ""},
      {"expire n 100", "expire n"},
      {"expire n 100 nx", ""},
      {"expire n 0", "del n"},
      {"expire none 10", ""},
      {"persist b", ""},
      {"expire b 100", "expire b"},
      {"persist b", "persist b"},
      {"rename b c", "new c, rename_from b, rename_to c"},
      {"rename a c", "new c, rename_from a, rename_to c"},
      {"rename c c", ""},
      {"renamenx c aa", ""},
      {"renamenx c b", "new b, rename_from c, rename_to b"},
      {"copy b a", "new a, copy_to a"},
      {"copy b a", ""},
      {"copy b a replace", "new a, copy_to a"},
      {"del a b none", "del a, del b"},
      {"get none", ""},
      {"flushall", ""},
  };
  for (const auto& [line, events] : kEvents) EXPECT_EQ(EventsOf(line), events) << line;
}

TEST_F(KeyEventsTest, ExpiryIsToldWhenTheKeyGoes) {
  shard_("set a 1 px 50");
  shard_("set b 1 px 50");
  Take();
  shard_.set_now_ms(shard_.now_ms() + 100);
  EXPECT_EQ(EventsOf("incr a"), "expired a, new a, incrby a");
  shard::Slot slot = 0;
  EXPECT_TRUE(shard_.DeleteExpired(10, &slot).ok());
  EXPECT_EQ(Take(), "expired b");
}

TEST_F(KeyEventsTest, AGroupSaysThatItWasNeverToldAny) {
  TestShard other(storage::NewMemoryEngine());
  EXPECT_EQ(other("kdb.events"), "$-1\r\n");
  other("kdb.setevents ''");
  EXPECT_EQ(other("kdb.events"), "$0\r\n\r\n");
}

TEST_F(KeyEventsTest, GoToTheChannelsThatWereAskedFor) {
  shard_("kdb.setevents K$");
  shard_("set a 1");
  shard_("del a");
  const std::vector<Outbox::Message> messages = outbox_.Take();
  ASSERT_EQ(messages.size(), 1);
  EXPECT_EQ(messages[0].channel, "__keyspace@0__:a");
  EXPECT_EQ(messages[0].payload, "set");
  EXPECT_EQ(shard_("kdb.events"), "$2\r\n$K\r\n");
  shard_("kdb.setevents ''");
  EXPECT_EQ(EventsOf("set a 1"), "");
}

TEST_F(KeyEventsTest, MessagesAreKeptWhileSomebodyTakesThem) {
  EXPECT_EQ(shard_("publish c x"), ":1\r\n") << "the number is not known here";
  shard_("spublish c y");
  const std::vector<Outbox::Message> messages = outbox_.Take();
  ASSERT_EQ(messages.size(), 2);
  EXPECT_FALSE(messages[0].shard_channel);
  EXPECT_TRUE(messages[1].shard_channel);
  outbox_.SetOpen(false);
  EXPECT_EQ(shard_("publish c x"), ":1\r\n");
  EXPECT_EQ(outbox_.size(), 0);
}

TEST_F(KeyEventsTest, ThereIsABound) {
  const std::string payload(Outbox::kMaxBytes / 2, 'x');
  for (int i = 0; i < 3; ++i) shard_.Run({"publish", "c", payload});
  EXPECT_EQ(outbox_.size(), 1);
  EXPECT_EQ(outbox_.TakeDropped(), 2);
  outbox_.Rewind(0);
  shard_("publish c x");
  EXPECT_EQ(Take(), "c x");
}

}  // namespace
}  // namespace kdb::exec
