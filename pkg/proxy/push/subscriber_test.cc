// Clients of one thread against a scripted cluster. The bytes are those that redis-server 7.0.15
// sends.
#include "pkg/proxy/push/subscriber.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "pkg/proxy/session/reply_queue.h"
#include "pkg/pubsub/limits.h"
#include "pkg/routing/router_fixture_test.h"
#include "pkg/testing/sim_loop.h"

namespace kdb::proxy {
namespace {

using resp::Version;
using ::testing::HasSubstr;
using ::testing::StartsWith;

std::string Bulk(std::string_view text) {
  std::string out;
  resp::ReplyWriter(Version::kResp2, out).Bulk(text);
  return out;
}
std::string Confirmation(std::string_view verb, std::string_view name, int count, char type = '*') {
  return type + std::string("3\r\n") + Bulk(verb) + Bulk(name) + ":" + std::to_string(count) +
         "\r\n";
}

// Keeps what it is asked, until the test answers.
class Cluster final : public pubsub::Uplink {
 public:
  struct Asked {
    pubsub::Ticket ticket;
    pubsub::Changes changes;
    pubsubpb::Request request;
    uint64_t gid = 0;
  };
  void Subscribe(const pubsub::Ticket& ticket, pubsub::Changes changes) override {
    asked.push_back({ticket, std::move(changes), {}});
  }
  void Submit(const pubsub::Ticket& ticket, uint64_t gid, pubsubpb::Request request) override {
    asked.push_back({ticket, nullptr, std::move(request), gid});
  }

  std::vector<Asked> asked;
};

// A connection: its replies in order, and messages between them.
class FakeClient final : public SubscriberClient {
 public:
  FakeClient(uint64_t id, Version version) : id_(id), version_(version) {}

  uint64_t id() const override { return id_; }
  Version version() const override { return version_; }
  bool MayUse(uint8_t database) const override { return database != denied_database; }
  size_t pending() const override { return replies_.pending(); }
  uint64_t first_pending() const override { return replies_.first(); }
  void Reply(uint64_t number, std::string reply) override {
    replies_.Complete(number, std::move(reply), [this](std::string&& text) {
      out += text;
      subscriber->OnSent();
    });
    subscriber->OnReply();
  }
  void Push(std::string_view bytes) override { out += bytes; }
  void CutOff() override { cut_off = true; }
  void EndAfterGap() override { ended = true; }

  uint64_t Open() { return replies_.Open({}, 0, false); }

  std::string out;
  int denied_database = -1;
  bool cut_off = false;
  bool ended = false;
  Subscriber* subscriber = nullptr;

 private:
  const uint64_t id_;
  const Version version_;
  ReplyQueue replies_;
};

class SubscriberTest : public ::testing::Test {
 protected:
  struct Connected {
    FakeClient* client;
    std::unique_ptr<Subscriber> subscriber;
  };
  Connected Connect(Version version = Version::kResp2) {
    auto client = std::make_unique<FakeClient>(++clients_, version);
    Connected connected{client.get(), nullptr};
    connected.subscriber = std::make_unique<Subscriber>(std::move(client), index_);
    connected.client->subscriber = connected.subscriber.get();
    return connected;
  }
  static void Run(Connected& c, const std::vector<std::string_view>& args) {
    const redis::Command* command = nullptr;
    ASSERT_TRUE(redis::Resolve(args, &command).ok());
    c.subscriber->Run(*command, args, c.client->Open());
  }
  void Deliver(std::vector<pubsub::Happening> happenings) {
    index_.Deliver(std::move(happenings));
    loop_.RunFor({});
  }
  // Answers everything that was asked.
  void AnswerAll(uint64_t receivers = 0) {
    for (const Cluster::Asked& asked : std::exchange(cluster_.asked, {})) {
      Deliver({pubsub::Outcome{.ticket = asked.ticket, .receivers = receivers}});
    }
  }
  void Message(const std::string& channel, const std::string& payload,
               pubsubpb::Kind kind = pubsubpb::CHANNEL) {
    auto message = std::make_shared<pubsubpb::Message>();
    message->set_kind(kind);
    message->set_channel(channel);
    message->set_payload(payload);
    Deliver({pubsub::MessageRef(message)});
  }
  static std::string Take(Connected& c) { return std::exchange(c.client->out, {}); }

  testing::SimLoop loop_{1};
  std::unique_ptr<testing::SimExecutor> executor_ = loop_.NewExecutor("io");
  obs::Registry registry_;
  SubscriberMetrics metrics_{registry_};
  Cluster cluster_;
  SubscriberIndex index_{0, cluster_, *executor_, metrics_};
  uint64_t clients_ = 0;
};

TEST_F(SubscriberTest, ConfirmsOnceTheClusterKnowsAndCountsAsRedis) {
  Connected c = Connect();
  Run(c, {"SUBSCRIBE", "a", "b", "a"});
  EXPECT_EQ(Take(c), "");
  AnswerAll();
  EXPECT_EQ(Take(c), Confirmation("subscribe", "a", 1) + Confirmation("subscribe", "b", 2) +
                         Confirmation("subscribe", "a", 2));
  Run(c, {"psubscribe", "a*"});
  Run(c, {"ssubscribe", "s"});
  AnswerAll();
  EXPECT_EQ(Take(c), Confirmation("psubscribe", "a*", 3) + Confirmation("ssubscribe", "s", 1));
  Run(c, {"unsubscribe", "none", "a"});
  Run(c, {"punsubscribe"});
  Run(c, {"unsubscribe"});
  AnswerAll();
  EXPECT_EQ(Take(c), Confirmation("unsubscribe", "none", 3) + Confirmation("unsubscribe", "a", 2) +
                         Confirmation("punsubscribe", "a*", 1) +
                         Confirmation("unsubscribe", "b", 0));
  Run(c, {"unsubscribe"});
  EXPECT_EQ(Take(c), "*3\r\n$11\r\nunsubscribe\r\n$-1\r\n:0\r\n");
  EXPECT_TRUE(c.subscriber->subscribed()) << "to a shard channel";
}

TEST_F(SubscriberTest, KeyspaceNotificationsNeedTheirDatabase) {
  Connected c = Connect();
  c.client->denied_database = 12;
  Run(c, {"psubscribe", "*"});
  Run(c, {"subscribe", "__keyevent@12__:del"});
  AnswerAll();
  Take(c);
  Message("__keyspace@12__:secret", "del");
  Message("__keyevent@12__:del", "secret");
  EXPECT_EQ(Take(c), "");
  for (const char* channel : {"__keyspace@1__:k", "__keyevent@2__:del", "__keyevent@", "12"}) {
    Message(channel, "x");
    EXPECT_THAT(Take(c), HasSubstr(channel));
  }
}

TEST_F(SubscriberTest, MessagesComeInTheClientsVersion) {
  Connected two = Connect(), three = Connect(Version::kResp3);
  for (Connected* c : {&two, &three}) {
    Run(*c, {"subscribe", "a"});
    Run(*c, {"psubscribe", "?"});
    Run(*c, {"ssubscribe", "a"});
    AnswerAll();
    Take(*c);
  }
  Message("a", "x");
  Message("a", "y", pubsubpb::SHARD_CHANNEL);
  const auto expected = [](const std::string& type) {
    return type + "3\r\n" + Bulk("message") + Bulk("a") + Bulk("x") + type + "4\r\n" +
           Bulk("pmessage") + Bulk("?") + Bulk("a") + Bulk("x") + type + "3\r\n" +
           Bulk("smessage") + Bulk("a") + Bulk("y");
  };
  EXPECT_EQ(Take(two), expected("*"));
  EXPECT_EQ(Take(three), expected(">"));
}

TEST_F(SubscriberTest, AMessageNeverComesBeforeItsConfirmation) {
  Connected c = Connect(Version::kResp3);
  const uint64_t older = c.client->Open();
  Run(c, {"subscribe", "a"});
  EXPECT_TRUE(c.subscriber->waits()) << "for the older command";
  EXPECT_TRUE(cluster_.asked.empty());
  c.client->Reply(older, "+OK\r\n");
  EXPECT_FALSE(c.subscriber->waits());
  Message("a", "x");
  EXPECT_EQ(Take(c), "+OK\r\n");
  AnswerAll();
  EXPECT_EQ(Take(c), Confirmation("subscribe", "a", 1, '>') + ">3\r\n" + Bulk("message") +
                         Bulk("a") + Bulk("x"));
}

TEST_F(SubscriberTest, PublishesAfterOlderCommandsOnly) {
  Connected c = Connect();
  Run(c, {"publish", "a", "1"});
  Run(c, {"publish", "a", "2"});
  EXPECT_EQ(cluster_.asked.size(), 2) << "one behind the other";
  const uint64_t set = c.client->Open();
  Run(c, {"publish", "a", "3"});
  EXPECT_TRUE(c.subscriber->waits());
  AnswerAll(5);
  EXPECT_EQ(Take(c), ":5\r\n:5\r\n");
  EXPECT_TRUE(c.subscriber->waits());
  c.client->Reply(set, "+OK\r\n");
  ASSERT_EQ(cluster_.asked.size(), 1);
  EXPECT_EQ(cluster_.asked[0].request.publish().payload(), "3");
  AnswerAll(6);
  EXPECT_EQ(Take(c), "+OK\r\n:6\r\n");
}

TEST_F(SubscriberTest, QuestionsAreAnsweredAsRedis) {
  Connected c = Connect();
  const auto ask = [&](const std::vector<std::string_view>& args, const pubsubpb::Answer& answer) {
    Run(c, args);
    ASSERT_EQ(cluster_.asked.size(), 1);
    Deliver({pubsub::Outcome{.ticket = cluster_.asked[0].ticket,
                             .answer = std::make_shared<const pubsubpb::Answer>(answer)}});
    cluster_.asked.clear();
  };
  pubsubpb::Answer answer;
  answer.add_names("a");
  answer.add_subscribers(3);
  answer.set_count(9);
  ask({"pubsub", "channels"}, answer);
  EXPECT_EQ(Take(c), "*1\r\n$1\r\na\r\n");
  ask({"pubsub", "numsub", "a"}, answer);
  EXPECT_EQ(Take(c), "*2\r\n$1\r\na\r\n:3\r\n");
  ask({"pubsub", "numpat"}, answer);
  EXPECT_EQ(Take(c), ":9\r\n");
  answer.set_too_many(true);
  ask({"pubsub", "shardchannels", "*"}, answer);
  EXPECT_THAT(Take(c), StartsWith("-ERR the reply would be too large"));
  Run(c, {"pubsub", "channels", "a", "b"});
  EXPECT_EQ(Take(c),
            "-ERR unknown subcommand or wrong number of arguments for 'channels'. Try PUBSUB "
            "HELP.\r\n");
}

TEST_F(SubscriberTest, AClosedConnectionLeavesNothingBehind) {
  Connected c = Connect(), other = Connect();
  Run(c, {"subscribe", "a", "b"});
  Run(other, {"subscribe", "a"});
  AnswerAll();
  c.subscriber->Close();
  ASSERT_EQ(cluster_.asked.size(), 1);
  EXPECT_EQ(cluster_.asked[0].ticket.client, 0) << "nobody waits for it";
  EXPECT_EQ(cluster_.asked[0].changes->size(), 2);
  EXPECT_EQ(index_.Find(pubsubpb::CHANNEL, "b"), nullptr);
  other.subscriber->Close();
  EXPECT_EQ(metrics_.bytes, 0);
  EXPECT_EQ(metrics_.subscriptions.Value(), 0);
}

TEST_F(SubscriberTest, ThereAreLimits) {
  Connected c = Connect();
  const std::string long_name(pubsub::kMaxNameBytes + 1, 'x');
  Run(c, {"subscribe", "a", long_name});
  EXPECT_THAT(Take(c), StartsWith("-ERR a name of 4097 bytes exceeds the limit"));
  Run(c, {"publish", long_name, "x"});
  EXPECT_THAT(Take(c), StartsWith("-ERR a name of 4097 bytes exceeds the limit"));
  std::vector<std::string> names;
  for (size_t i = 0; i < pubsub::kMaxSubscriptions; ++i) names.push_back(std::to_string(i));
  std::vector<std::string_view> args{"subscribe"};
  args.insert(args.end(), names.begin(), names.end());
  Run(c, args);
  AnswerAll();
  EXPECT_THAT(Take(c), HasSubstr(Confirmation("subscribe", "99999", 100'000)));
  Run(c, {"subscribe", "one more"});
  EXPECT_THAT(Take(c), StartsWith("-ERR too many subscriptions: a client may have 100000"));
}

TEST_F(SubscriberTest, WhatWaitsForAConfirmationIsBounded) {
  Connected c = Connect();
  Run(c, {"subscribe", "a"});
  const std::string large(pubsub::kMaxUnreadBytes / 2, 'x');
  Message("a", large);
  EXPECT_FALSE(c.client->cut_off);
  Message("a", large);
  EXPECT_TRUE(c.client->cut_off);
}

TEST_F(SubscriberTest, AConnectionKeepsItsBrokerUntilThatFails) {
  Connected old = Connect(), fresh = Connect();
  index_.SetCatalog(routing::TableOf(1, {{1, 0, 1023}}));
  Run(old, {"publish", "c", "1"});
  AnswerAll();
  index_.SetCatalog(routing::TableOf(2, {{1, 1, 0}, {2, 0, 1023, 9}}));
  Run(old, {"publish", "c", "2"});
  Run(fresh, {"publish", "c", "3"});
  EXPECT_EQ(cluster_.asked.at(0).gid, 1u);
  EXPECT_EQ(cluster_.asked.at(1).gid, 2u);
  Deliver({pubsub::Outcome{.ticket = cluster_.asked[0].ticket, .error = "TIMEOUT no leader"}});
  Run(old, {"publish", "c", "4"});
  EXPECT_EQ(cluster_.asked.at(2).gid, 2u);
}

TEST_F(SubscriberTest, AGapEndsTheConnectionsOfSubscribersOnly) {
  Connected listener = Connect(), publisher = Connect();
  Run(listener, {"psubscribe", "a*"});
  Run(publisher, {"publish", "a", "x"});
  EXPECT_TRUE(publisher.subscriber->publishing());
  AnswerAll();
  EXPECT_FALSE(publisher.subscriber->publishing());
  Deliver({pubsub::Gap()});
  EXPECT_TRUE(listener.client->ended);
  EXPECT_FALSE(publisher.client->ended);
}

TEST_F(SubscriberTest, AFenceEndsWithItsOutcome) {
  bool passed = false;
  index_.Fence(2, [&passed] { passed = true; });
  EXPECT_FALSE(passed);
  AnswerAll();
  EXPECT_TRUE(passed);
}

TEST_F(SubscriberTest, AMessageFollowsTheRepliesOfScriptsThatWereUnderWay) {
  Connected c = Connect(Version::kResp3);
  Run(c, {"subscribe", "a"});
  AnswerAll();
  Take(c);
  auto start_script = [&c] {
    const uint64_t number = c.client->Open();
    c.subscriber->HoldBehind(number);
    return number;
  };
  auto pushed = [](std::string_view text) {
    return ">3\r\n" + Bulk("message") + Bulk("a") + Bulk(text);
  };
  const uint64_t first = start_script();
  Message("a", "x");
  const uint64_t second = start_script();
  Message("a", "y");
  c.client->Reply(second, ":2\r\n");
  EXPECT_EQ(Take(c), "");
  c.client->Reply(first, ":1\r\n");
  Message("a", "z");
  EXPECT_EQ(Take(c), ":1\r\n" + pushed("x") + ":2\r\n" + pushed("y") + pushed("z"));
}

}  // namespace
}  // namespace kdb::proxy
