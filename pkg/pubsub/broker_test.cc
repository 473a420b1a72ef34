#include "pkg/pubsub/broker.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <functional>

#include "pkg/pubsub/limits.h"
#include "pkg/redis/changed_keys.h"

namespace kdb::pubsub {
namespace {

using pubsubpb::FeedFrame;
using ::testing::ElementsAre;
using ::testing::IsEmpty;
using ::testing::UnorderedElementsAre;

// A feed of the broker, and what it was sent.
class LocalProxy {
 public:
  explicit LocalProxy(Broker& broker) : broker_(broker) {
    feed_ = broker.Open([this](const pubsubpb::BrokerFrame& frame) {
      ++frames;
      for (const pubsubpb::Event& event : frame.events()) Note(event);
    });
  }

  void Subscribe(pubsubpb::Kind kind, const std::string& name, uint32_t subscribers = 1) {
    FeedFrame frame;
    pubsubpb::Interest& interest = *frame.add_interests();
    interest.set_kind(kind);
    interest.set_name(name);
    interest.set_subscribers(subscribers);
    frame.set_change(++change_);
    broker_.Handle(*feed_, frame);
  }
  void Publish(const std::string& channel, const std::string& payload,
               pubsubpb::Kind kind = pubsubpb::CHANNEL) {
    FeedFrame frame;
    pubsubpb::Message& message = *frame.add_requests()->mutable_publish();
    message.set_kind(kind);
    message.set_channel(channel);
    message.set_payload(payload);
    broker_.Handle(*feed_, frame);
  }
  pubsubpb::Answer Ask(pubsubpb::Query::About about, pubsubpb::Kind kind,
                       const std::vector<std::string>& names) {
    FeedFrame frame;
    pubsubpb::Query& query = *frame.add_requests()->mutable_query();
    query.set_about(about);
    query.set_kind(kind);
    for (const std::string& name : names) query.add_names(name);
    broker_.Handle(*feed_, frame);
    return answer_;
  }
  void Send(const std::function<void(FeedFrame&)>& fill) {
    FeedFrame frame;
    fill(frame);
    broker_.Handle(*feed_, frame);
  }
  void PublishBehindFence(const std::string& channel) {
    Send([&channel](FeedFrame& frame) {
      frame.add_requests()->set_fence(true);
      frame.mutable_requests(0)->mutable_publish()->set_channel(channel);
    });
  }
  void Confirm() {
    Send([this](FeedFrame& frame) { frame.set_confirmed(asked_); });
  }
  void Leave() { broker_.Close(feed_); }

  // What came since the last time.
  std::vector<std::string> Take() { return std::exchange(notes_, {}); }

  int frames = 0;

 private:
  void Note(const pubsubpb::Event& event) {
    if (event.has_message()) {
      notes_.push_back(event.message().channel() + "=" + event.message().payload().substr(0, 20));
    } else if (event.gap()) {
      notes_.emplace_back("gap");
    } else if (event.confirm() != 0) {
      asked_ = event.confirm();
    } else if (event.has_answer()) {
      answer_ = event.answer();
    } else if (event.kind_case() == pubsubpb::Event::kReceivers) {
      notes_.push_back(std::to_string(event.receivers()) + " receivers");
    } else {
      EXPECT_EQ(event.change(), change_);
    }
  }

  Broker& broker_;
  Broker::Feed* feed_;
  uint64_t change_ = 0;
  uint64_t asked_ = 0;
  std::vector<std::string> notes_;
  pubsubpb::Answer answer_;
};

class BrokerTest : public ::testing::Test {
 protected:
  Broker broker_;
  LocalProxy a_{broker_};
  LocalProxy b_{broker_};
};

TEST_F(BrokerTest, CountsClientsAndSendsEachProxyOneCopy) {
  a_.Subscribe(pubsubpb::CHANNEL, "news", 3);
  a_.Subscribe(pubsubpb::PATTERN, "n*", 2);
  a_.Subscribe(pubsubpb::PATTERN, "x*", 7);
  b_.Subscribe(pubsubpb::PATTERN, "*s");
  b_.Publish("news", "1");
  EXPECT_THAT(a_.Take(), ElementsAre("news=1"));
  EXPECT_THAT(b_.Take(), ElementsAre("news=1", "6 receivers")) << "the message before the reply";
  b_.Publish("other", "2");
  EXPECT_THAT(a_.Take(), IsEmpty());
  EXPECT_THAT(b_.Take(), ElementsAre("0 receivers"));
}

TEST_F(BrokerTest, ShardChannelsHaveNamesOfTheirOwn) {
  a_.Subscribe(pubsubpb::CHANNEL, "c");
  a_.Subscribe(pubsubpb::PATTERN, "*");
  b_.Subscribe(pubsubpb::SHARD_CHANNEL, "c");
  a_.Publish("c", "1", pubsubpb::SHARD_CHANNEL);
  EXPECT_THAT(a_.Take(), ElementsAre("1 receivers"));
  EXPECT_THAT(b_.Take(), ElementsAre("c=1"));
}

TEST_F(BrokerTest, ForgetsWhoLeaves) {
  a_.Subscribe(pubsubpb::CHANNEL, "c", 2);
  b_.Subscribe(pubsubpb::CHANNEL, "c");
  a_.Subscribe(pubsubpb::CHANNEL, "c", 0);
  b_.Publish("c", "1");
  EXPECT_THAT(b_.Take(), ElementsAre("c=1", "1 receivers"));
  a_.Subscribe(pubsubpb::CHANNEL, "c");
  a_.Subscribe(pubsubpb::PATTERN, "*");
  a_.Leave();
  b_.Publish("c", "2");
  EXPECT_THAT(b_.Take(), ElementsAre("c=2", "1 receivers"));
  EXPECT_THAT(a_.Take(), IsEmpty());
  EXPECT_EQ(b_.Ask(pubsubpb::Query::COUNT, pubsubpb::PATTERN, {}).count(), 0);
}

TEST_F(BrokerTest, AnswersWhatPubsubAsks) {
  a_.Subscribe(pubsubpb::CHANNEL, "one", 2);
  b_.Subscribe(pubsubpb::CHANNEL, "one");
  b_.Subscribe(pubsubpb::CHANNEL, "two");
  a_.Subscribe(pubsubpb::PATTERN, "p*");
  b_.Subscribe(pubsubpb::PATTERN, "p*");
  const auto names = [](const pubsubpb::Answer& answer) {
    return std::vector<std::string>(answer.names().begin(), answer.names().end());
  };
  EXPECT_THAT(names(a_.Ask(pubsubpb::Query::MATCHING, pubsubpb::CHANNEL, {})),
              UnorderedElementsAre("one", "two"));
  EXPECT_THAT(names(a_.Ask(pubsubpb::Query::MATCHING, pubsubpb::CHANNEL, {"t*"})),
              ElementsAre("two"));
  const auto counts = a_.Ask(pubsubpb::Query::SUBSCRIBERS, pubsubpb::CHANNEL, {"one", "none"});
  EXPECT_THAT(names(counts), ElementsAre("one", "none"));
  EXPECT_THAT(counts.subscribers(), ElementsAre(3, 0));
  EXPECT_EQ(a_.Ask(pubsubpb::Query::COUNT, pubsubpb::PATTERN, {}).count(), 1);
}

TEST_F(BrokerTest, AnAnswerHasALimit) {
  const size_t names = kMaxAnswerBytes / kMaxNameBytes + 1;
  for (size_t i = 0; i < names; ++i) {
    std::string name(kMaxNameBytes, 'x');
    name.replace(0, 8, std::to_string(10'000'000 + i));
    a_.Subscribe(pubsubpb::CHANNEL, name);
  }
  const auto all = a_.Ask(pubsubpb::Query::MATCHING, pubsubpb::CHANNEL, {});
  EXPECT_TRUE(all.too_many());
  EXPECT_EQ(all.names_size(), 0);
}

TEST_F(BrokerTest, LargeMessagesGoInFramesOfTheirOwn) {
  a_.Subscribe(pubsubpb::CHANNEL, "c");
  FeedFrame frame;
  const int before = a_.frames;
  std::vector<pubsubpb::Message> messages(3);
  for (pubsubpb::Message& message : messages) {
    message.set_channel("c");
    message.set_payload(std::string(kFrameBytes, 'x'));
  }
  broker_.Publish(messages);
  EXPECT_EQ(a_.frames - before, 3);
  EXPECT_EQ(a_.Take().size(), 3);
}

TEST_F(BrokerTest, AFenceWaitsUntilOtherProxiesHaveTheMessages) {
  b_.Subscribe(pubsubpb::CHANNEL, "c");
  a_.PublishBehindFence("c");
  a_.Publish("other", "x");
  EXPECT_THAT(a_.Take(), IsEmpty());
  b_.Confirm();
  EXPECT_THAT(a_.Take(), ElementsAre("1 receivers", "0 receivers"));
  a_.PublishBehindFence("other");
  EXPECT_THAT(a_.Take(), ElementsAre("0 receivers"));
}

TEST_F(BrokerTest, AProxyThatDoesNotConfirmHoldsUpOthersOnlyOnce) {
  b_.Subscribe(pubsubpb::CHANNEL, "c");
  a_.PublishBehindFence("c");
  broker_.Tick();
  EXPECT_THAT(a_.Take(), IsEmpty());
  broker_.Tick();
  a_.PublishBehindFence("c");
  EXPECT_THAT(a_.Take(), ElementsAre("1 receivers", "1 receivers"));
}

TEST_F(BrokerTest, AProxyThatResumesGetsTheTermsMessagesOnce) {
  broker_.StartTerm();
  a_.Publish("c", "1");
  a_.Publish("unwanted", "x");
  b_.Send([](FeedFrame& frame) {
    frame.set_paused(true);
    frame.add_interests()->set_name("c");
    frame.mutable_interests(0)->set_subscribers(1);
  });
  a_.Publish("c", "2");
  b_.Send([](FeedFrame& frame) { frame.set_resume(true); });
  a_.Publish("c", "3");
  EXPECT_THAT(b_.Take(), ElementsAre("c=1", "c=2", "c=3"));
  for (int i = 0; i <= kBacklogTime / kReassureEvery; ++i) broker_.Tick();
  b_.Send([](FeedFrame& frame) { frame.set_resume(true); });
  EXPECT_THAT(b_.Take(), ElementsAre("gap"));
}

TEST_F(BrokerTest, AMemberThatLeadsNoMoreLeavesRequestsToTheNext) {
  b_.Subscribe(pubsubpb::CHANNEL, "c");
  broker_.StopRequests();
  a_.Publish("c", "1");
  EXPECT_THAT(a_.Take(), IsEmpty());
  EXPECT_THAT(b_.Take(), IsEmpty());
}

TEST_F(BrokerTest, RequestsWaitForTheOtherProxiesOfTheLastLeader) {
  auto resume = [](FeedFrame& frame) {
    frame.set_resume(true);
    frame.set_feeds(2);
  };
  broker_.StartTerm();
  a_.Send(resume);
  a_.Publish("c", "1");
  b_.Subscribe(pubsubpb::CHANNEL, "c");
  EXPECT_THAT(a_.Take(), IsEmpty());
  b_.Send(resume);
  EXPECT_THAT(a_.Take(), ElementsAre("1 receivers"));

  broker_.StartTerm();
  a_.Send(resume);
  a_.Publish("c", "2");
  for (int i = 0; i < kHandOverPatience / kReassureEvery; ++i) broker_.Tick();
  EXPECT_THAT(a_.Take(), ElementsAre("1 receivers")) << "the other one may never come";
}

TEST_F(BrokerTest, TheTableFollowsTheSubscribersOfAllProxies) {
  const auto table_with = [](uint64_t subscribers) {
    redis::SubscriberCounts counts;
    if (subscribers > 0) counts.Add(SubscriberTable::Kind::kPattern, "c*", subscribers);
    return counts.encoded();
  };
  a_.Subscribe(pubsubpb::PATTERN, "c*", 2);
  a_.Subscribe(pubsubpb::SIGNAL, "key");
  b_.Subscribe(pubsubpb::PATTERN, "c*", 3);
  EXPECT_EQ(broker_.subscribers().All(), table_with(5));
  a_.Subscribe(pubsubpb::PATTERN, "c*", 0);
  EXPECT_EQ(broker_.subscribers().All(), table_with(3));
  b_.Leave();
  EXPECT_EQ(broker_.subscribers().All(), table_with(0));
  EXPECT_EQ(broker_.subscribers().bytes(), 0);
}

TEST_F(BrokerTest, ANewLeadersTableSettlesWhenTheProxiesHaveArrived) {
  auto resume = [](FeedFrame& frame) {
    frame.set_resume(true);
    frame.set_feeds(2);
  };
  const SubscriberTable& table = broker_.subscribers();
  broker_.StartTerm(/*is_first=*/true);
  EXPECT_TRUE(table.settled());

  broker_.StartTerm();
  a_.Send([](FeedFrame& frame) { frame.set_paused(true); });
  EXPECT_FALSE(table.settled());
  a_.Send(resume);
  EXPECT_FALSE(table.settled());
  b_.Send(resume);
  EXPECT_TRUE(table.settled());

  broker_.StartTerm();
  a_.Send(resume);
  for (int i = 0; i < kHandOverPatience / kReassureEvery; ++i) broker_.Tick();
  EXPECT_TRUE(table.settled()) << "the other one may never come";
  broker_.EndTerm({});
  EXPECT_FALSE(table.settled());
}

TEST(BrokerTracking, WantsChangedKeysOnlyWhileSomeProxyTakesThem) {
  const std::string signal(redis::kChangedKeysSignal);
  Broker broker;
  LocalProxy first(broker), second(broker);
  first.Subscribe(pubsubpb::CHANNEL, signal);
  EXPECT_FALSE(broker.wants_changed_keys());
  first.Subscribe(pubsubpb::SIGNAL, signal);
  second.Subscribe(pubsubpb::SIGNAL, signal);
  first.Subscribe(pubsubpb::SIGNAL, signal, 0);
  EXPECT_TRUE(broker.wants_changed_keys());
  broker.EndTerm({});
  EXPECT_FALSE(broker.wants_changed_keys());
}

TEST(AwaitedNamesTest, FollowTheSignalsOfKeysThatFeedsTake) {
  Broker broker;
  AwaitedNames& awaited = broker.awaited();
  LocalProxy a(broker), b(broker);
  a.Subscribe(pubsubpb::CHANNEL, "12345678");
  a.Subscribe(pubsubpb::SIGNAL, std::string(redis::kChangedKeysSignal));
  EXPECT_TRUE(awaited.empty());
  for (LocalProxy* proxy : {&a, &a, &b}) proxy->Subscribe(pubsubpb::SIGNAL, "12345678");
  a.Subscribe(pubsubpb::SIGNAL, "12345678", 0);
  EXPECT_TRUE(awaited.Has("12345678", {}));
  b.Subscribe(pubsubpb::SIGNAL, "12345678", 0);
  EXPECT_TRUE(awaited.empty());
  b.Subscribe(pubsubpb::SIGNAL, "12345678");
  broker.EndTerm({});
  EXPECT_TRUE(awaited.empty());
}

}  // namespace
}  // namespace kdb::pubsub
