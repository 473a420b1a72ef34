#include "pkg/testing/sim/broker_stream.h"

#include "pkg/pubsub/limits.h"
#include "pkg/testing/sim/sim_server.h"

namespace kdb::sim {
namespace {

class BrokerStream final : public Connection {
 public:
  BrokerStream(World& world, testing::EndpointId client, SimServer* server, Executor& executor,
               pubsub::BrokerLinkHandler& handler, BrokerKind kind)
      : Connection(world, client, server), executor_(executor), handler_(handler), kind_(kind) {}

  void Greet() {
    Open();
    ToServer([self = Self()](SimServer& server) { self->Welcome(server); });
  }
  void Send(const pubsubpb::FeedFrame& frame) {
    ToServer([self = Self(), frame](SimServer& server) {
      if (self->feed_ == nullptr || self->over()) return;
      self->BrokerAt(server).broker().Handle(*self->feed_, frame);
    });
  }
  // The broker of signals tells its feeds itself, when its term has ended.
  void Announce(const std::string& leader) override {
    if (kind_ == BrokerKind::kMessages) Redirect(leader);
  }

 private:
  std::shared_ptr<BrokerStream> Self() {
    return std::static_pointer_cast<BrokerStream>(shared_from_this());
  }
  void Welcome(SimServer& server) {
    if (server.kv() == nullptr) return CloseAtServer(true);
    const bool signals = kind_ == BrokerKind::kSignals;
    const uint64_t term = signals ? server.kv()->signals().leads_in() : 0;
    if (signals ? term == 0 : !server.leads()) return Redirect(server.LeaderAddress());
    feed_ = BrokerAt(server).Open(Self(), term, [this](const auto& frame) { Tell(frame); });
  }
  SimBroker& BrokerAt(SimServer& server) const {
    return kind_ == BrokerKind::kSignals ? server.kv()->signals().feeds() : server.kv()->broker();
  }
  void Redirect(const std::string& leader) {
    pubsubpb::BrokerFrame frame;
    frame.mutable_not_leading()->set_leader_address(leader);
    Tell(frame);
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
  const BrokerKind kind_;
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

pubsub::Broker::Feed* SimBroker::Open(std::shared_ptr<Connection> connection, uint64_t term,
                                      const Send& send) {
  pubsubpb::BrokerFrame first;
  first.set_term(term);
  send(first);
  feeds_.push_back({std::move(connection), broker_.Open(send), send});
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
      world_, endpoint_, world_.HostAt(address), executor_, handler, kind_));
}

}  // namespace kdb::sim
