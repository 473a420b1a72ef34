#include "pkg/pubsub/frame_broker_link.h"

#include <utility>

#include "pkg/net/connection.h"

namespace kdb::pubsub {
namespace {

// Shared by a link and its connection; null once the link is gone.
using Owner = std::shared_ptr<BrokerLinkHandler*>;

class Reader final : public net::Handler {
 public:
  explicit Reader(Owner owner) : owner_(std::move(owner)) {}

  absl::Status OnFrame(std::string_view body) override {
    if (*owner_ == nullptr) return absl::OkStatus();
    // Shared: its messages go to several threads.
    auto frame = std::make_shared<pubsubpb::BrokerFrame>();
    if (!frame->ParseFromArray(body.data(), static_cast<int>(body.size()))) {
      return absl::InvalidArgumentError("the broker sent a malformed frame");
    }
    (*owner_)->OnFrame(std::move(frame));
    return absl::OkStatus();
  }
  void OnClosed(const absl::Status& why) override {
    if (*owner_ != nullptr) (*owner_)->OnClosed(why);
  }

 private:
  const Owner owner_;
};

class Link final : public BrokerLink {
 public:
  Link(net::Dialer& dialer, const std::string& address, BrokerLinkHandler& handler)
      : owner_(std::make_shared<BrokerLinkHandler*>(&handler)),
        connection_(net::Connection::Dial(dialer, address, net::Service::kPubsub,
                                          std::make_unique<Reader>(owner_))) {}
  ~Link() override {
    *owner_ = nullptr;
    connection_->Close();
  }

  void Send(const pubsubpb::FeedFrame& frame) override { connection_->Send(net::ToFrame(frame)); }

 private:
  const Owner owner_;
  const std::shared_ptr<net::Connection> connection_;  // shared with its asynchronous operations
};

}  // namespace

std::unique_ptr<BrokerLink> FrameBrokerLinks::Connect(uint64_t gid, const std::string& address,
                                                      BrokerLinkHandler& handler) {
  auto link = std::make_unique<Link>(dialer_, address, handler);
  pubsubpb::FeedFrame frame;
  pubsubpb::Hello& hello = *frame.mutable_hello();
  hello.set_cluster_id(cluster_id_);
  hello.set_gid(gid);
  hello.set_client(client_);
  hello.set_confirms(true);  // a broker of 0.10.0 reads it
  link->Send(frame);
  return link;
}

}  // namespace kdb::pubsub
