// Proxies' threads and brokers' servers over real sockets on loopback.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "pkg/base/mutex.h"
#include "pkg/net/listener.h"
#include "pkg/pubsub/broker_server.h"
#include "pkg/pubsub/feed_thread.h"

namespace kdb::pubsub {
namespace {

using ::testing::ElementsAre;

// One member of group 1.
class Server {
 public:
  Server() {
    auto accept = [this](auto connection) { return broker.Open(std::move(connection)); };
    listener_ = *net::Listener::Start(
        loop_,
        {.address = "127.0.0.1:0", .services = {{net::Service::kPubsub, accept}}, .others = {}});
    broker.Attach({.cluster_id = "c1", .gid = 1, .leader_address = [this] { return leader; }});
  }
  ~Server() { broker.Detach(); }
  std::string address() const { return "127.0.0.1:" + std::to_string(listener_->port()); }

  std::string leader;  // before its first proxy comes

 private:
  net::Loop loop_{"kv"};
  obs::Registry metrics_;

 public:
  BrokerServer broker{loop_, metrics_};

 private:
  std::unique_ptr<net::Listener> listener_;
};

// A proxy with one thread.
class Proxy final : public Receiver {
 public:
  explicit Proxy(const std::vector<std::string>& members) {
    thread_.Start({}, 1, {this});
    catalog::Catalog catalog;
    catalog.set_cluster_id("c1");
    catalog.set_version(1);
    catalog::Group& group = *catalog.add_groups();
    group.set_gid(1);
    group.set_state(catalog::Group::JOINED);
    for (const std::string& address : members) group.add_members()->set_address(address);
    catalog::SlotRange& range = *catalog.add_slots();
    range.set_last(1023);
    range.set_gid(1);
    range.set_epoch(1);
    thread_.SetCatalog(*shard::SlotTable::Build(catalog));
  }
  ~Proxy() override { thread_.Stop(); }

  void Deliver(std::vector<Happening> happenings) override {
    MutexLock lock(mu_);
    for (const Happening& happening : happenings) {
      if (const auto* message = std::get_if<MessageRef>(&happening)) {
        notes_.push_back((*message)->payload());
      } else if (std::holds_alternative<Gap>(happening)) {
        notes_.emplace_back("gap");
      } else {
        const Outcome& outcome = std::get<Outcome>(happening);
        notes_.push_back(outcome.error.empty() ? std::to_string(outcome.receivers) : outcome.error);
      }
    }
    noted_.NotifyAll();
  }
  std::vector<std::string> Take(size_t count) {
    MutexLock lock(mu_);
    while (notes_.size() < count) noted_.Wait(mu_);
    return std::exchange(notes_, {});
  }

  void Subscribe(const std::string& name) {
    thread_.Subscribe({0, 1, 1}, std::make_shared<const std::vector<Change>>(
                                     std::vector<Change>{{pubsubpb::CHANNEL, name, true}}));
  }
  void Publish(const std::string& payload) {
    pubsubpb::Request request;
    request.mutable_publish()->set_channel("c");
    request.mutable_publish()->set_payload(payload);
    thread_.Submit({0, 1, 1}, 1, std::move(request));
  }

 private:
  SystemClock clock_;
  FeedThread thread_{"p1", clock_};
  Mutex mu_;
  CondVar noted_;
  std::vector<std::string> notes_ ABSL_GUARDED_BY(mu_);
};

std::vector<pubsubpb::Message> Logged(const std::string& payload) {
  std::vector<pubsubpb::Message> messages(1);
  messages[0].set_channel("c");
  messages[0].set_payload(payload);
  return messages;
}

TEST(PubsubServerTest, MessagesGoFromProxyToProxyAndAHandOverLosesNone) {
  Server one, two;
  two.broker.SetLeading(1);
  one.leader = two.address();
  Proxy subscriber({one.address(), two.address()}), publisher({one.address(), two.address()});
  subscriber.Subscribe("c");
  EXPECT_THAT(subscriber.Take(1), ElementsAre("0"));
  publisher.Publish("first");
  EXPECT_THAT(publisher.Take(1), ElementsAre("1"));
  EXPECT_THAT(subscriber.Take(1), ElementsAre("first"));

  two.broker.SetLeading(0);
  one.broker.SetLeading(2);
  one.broker.Publish(Logged("of the new term"));
  two.broker.Publish(Logged("of the old term"));
  publisher.Publish("last");
  two.broker.NoteApplied(2);
  EXPECT_THAT(subscriber.Take(3), ElementsAre("of the old term", "of the new term", "last"));
}

TEST(PubsubServerTest, MessagesOfTheLogGoToSubscribers) {
  Server server;
  server.broker.SetLeading(1);
  Proxy subscriber({server.address()});
  subscriber.Subscribe("c");
  subscriber.Take(1);
  std::vector<pubsubpb::Message> messages(2);
  messages[0].set_channel("d");
  messages[1].set_channel("c");
  messages[1].set_payload("x");
  server.broker.Publish(std::move(messages));
  EXPECT_THAT(subscriber.Take(1), ElementsAre("x"));
  server.broker.Publish({}, /*dropped=*/1);
  EXPECT_THAT(subscriber.Take(1), ElementsAre("gap"));
}

}  // namespace
}  // namespace kdb::pubsub
