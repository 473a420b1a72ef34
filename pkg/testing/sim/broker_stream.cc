#include "pkg/testing/sim/broker_stream.h"

#include "pkg/pubsub/limits.h"
#include "pkg/testing/sim/sim_server.h"

namespace kdb::sim {
namespace {

class BrokerStream final : public Connection {
 public:
  BrokerStream(World& world, testing::EndpointId client, SimServer* server, Executor& executor,
               pubsub::BrokerLinkHandler& handler)
      : Connection(world, client, server), executor_(executor), handler_(handler) {}

  void Greet() {
    Open();
    ToServer([self = Self()](SimServer& server) { self->Welcome(server); });
  }
  void Send(const pubsubpb::FeedFrame& frame) {
    ToServer([self = Self(), frame](SimServer& server) {
      if (self->feed_ != nullptr && !self->over()) server.kv()->broker().Handle(self->feed_, frame);
    });
  }
  void Announce(const std::string& leader) override {
    pubsubpb::BrokerFrame frame;
    frame.mutable_not_leading()->set_leader_address(leader);
    Tell(frame);
  }

 private:
  std::shared_ptr<BrokerStream> Self() {
    return std::static_pointer_cast<BrokerStream>(shared_from_this());
  }
  void Welcome(SimServer& server) {
    if (server.kv() == nullptr) return CloseAtServer(true);
    if (!server.leads()) return Announce(server.LeaderAddress());
    feed_ = server.kv()->broker().Open(Self(), [this](const auto& frame) { Tell(frame); });
  }
  void Tell(const pubsubpb::BrokerFrame& frame) {
    ToClient([self = Self(), shared = std::make_shared<const pubsubpb::BrokerFrame>(frame)] {
      self->executor_.Post([self, shared] {
        if (!self->abandoned()) self->handler_.OnFrame(shared);
      });
    });
  }
  void OnBroken(const std::string& why) override {
    executor_.Post([self = Self(), why] {
      if (!self->abandoned()) self->handler_.OnClosed(absl::UnavailableError(why));
    });
  }

  Executor& executor_;
  pubsub::BrokerLinkHandler& handler_;
  pubsub::Broker::Feed* feed_ = nullptr;  // the broker's, until the connection is over
};

class SimBrokerLink final : public pubsub::BrokerLink {
 public:
  explicit SimBrokerLink(std::shared_ptr<BrokerStream> stream) : stream_(std::move(stream)) {
    stream_->Greet();
  }
  ~SimBrokerLink() override { stream_->Abandon(); }

  void Send(const pubsubpb::FeedFrame& frame) override { stream_->Send(frame); }

 private:
  const std::shared_ptr<BrokerStream> stream_;  // shared with what is under way
};

}  // namespace

SimBroker::SimBroker(Executor& executor)
    : tick_(executor, pubsub::kReassureEvery, [this] { Tick(); }) {}

pubsub::Broker::Feed* SimBroker::Open(std::shared_ptr<Connection> connection, const Send& send) {
  send({});
  feeds_.push_back({std::move(connection), broker_.Open(send, /*confirms=*/true), send});
  return feeds_.back().feed;
}

void SimBroker::Tick() {
  for (const OpenFeed& open : feeds_) {
    open.connection->over() ? broker_.Close(open.feed) : open.send({});
  }
  std::erase_if(feeds_, [](const OpenFeed& open) { return open.connection->over(); });
  broker_.Tick();
}

std::unique_ptr<pubsub::BrokerLink> SimBrokerLinks::Connect(uint64_t, const std::string& address,
                                                            pubsub::BrokerLinkHandler& handler) {
  return std::make_unique<SimBrokerLink>(std::make_shared<BrokerStream>(
      world_, endpoint_, world_.HostAt(address), executor_, handler));
}

}  // namespace kdb::sim
