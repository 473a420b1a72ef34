#include "pkg/routing/frame_shard_link.h"

#include <utility>

#include "pkg/net/bytes_field.h"
#include "pkg/net/connection.h"
#include "pkg/routing/receiver/reply_receiver.h"
#include "proto/shard.pb.h"

namespace kdb::routing {
using shardpb::CommandsRequest;

class FrameShardLinkFactory::Link final : public ShardLink {
 public:
  Link(net::Dialer& dialer, const std::string& address, net::Intake* intake, size_t max_read_bytes)
      : owner_(std::make_shared<LinkOwner>(
            LinkOwner{.intake = intake, .max_read_bytes = max_read_bytes})),
        connection_(net::Connection::Dial(dialer, address, net::Service::kCommands,
                                          std::make_unique<ReplyReceiver>(owner_))) {
    owner_->connection = connection_;
  }
  ~Link() override {
    owner_->handler = nullptr;
    connection_->Close();
  }

  // Until then nobody hears what comes.
  void Use(ShardLinkHandler& handler) {
    owner_->handler = &handler;
    if (owner_->apply_level > 0) handler.OnApplyLevel(owner_->apply_level);
  }
  const std::shared_ptr<net::Connection>& connection() const { return connection_; }

  void Send(const CommandsRequest& request) { connection_->Send(net::ToFrame(request)); }

  bool connected() const override { return owner_->connected; }
  void OpenSession(uint64_t request_id) override {
    CommandsRequest request;
    request.mutable_open_session()->set_request_id(request_id);
    Send(request);
  }
  void CloseSession(uint64_t session) override {
    CommandsRequest request;
    request.set_close_session(session);
    Send(request);
  }
  void SendWrite(std::string batch) override {
    std::string front = net::ToFieldFrameFront(CommandsRequest::kWriteBatchFieldNumber, batch);
    connection_->Send(std::move(front), Payload(std::move(batch)));
  }
  void SendRead(uint64_t id, std::string batch) override {
    CommandsRequest request;
    request.mutable_read_batch()->set_id(id);
    request.mutable_read_batch()->set_batch(std::move(batch));
    Send(request);
  }
  Traffic traffic() const override {
    return {.sent = connection_->sent_bytes(),
            .queued = connection_->queued_bytes(),
            .paused = owner_->paused};
  }

 private:
  // Shared with the connection's reader.
  const std::shared_ptr<LinkOwner> owner_;
  const std::shared_ptr<net::Connection> connection_;  // shared with its asynchronous operations
};

FrameShardLinkFactory::FrameShardLinkFactory(net::Dialer& dialer, std::string client,
                                             size_t max_held, net::Intake* replies,
                                             size_t max_read_bytes)
    : dialer_(dialer),
      client_(std::move(client)),
      max_held_(max_held),
      replies_(replies),
      max_read_bytes_(max_read_bytes) {}

FrameShardLinkFactory::~FrameShardLinkFactory() = default;

void FrameShardLinkFactory::NameProxy(const std::string& proxy, const std::string& address) {
  proxy_ = proxy;
  proxy_address_ = address;
}

void FrameShardLinkFactory::SetCatalog(const catalog::Catalog& catalog) {
  cluster_id_ = catalog.cluster_id();
  auto before = std::exchange(members_, {});
  for (const catalog::Group& group : catalog.groups()) {
    if (group.state() == catalog::Group::ABANDONED) continue;
    for (const catalog::Member& member : group.members()) {
      const std::pair key(group.gid(), member.address());
      auto known = before.find(key);
      if (known == before.end()) {
        members_[key];
      } else {
        members_.insert(before.extract(known));
      }
    }
  }
}

void FrameShardLinkFactory::Hold() {
  size_t held = 0;
  for (auto& [key, member] : members_) {
    const auto& [gid, address] = key;
    if (++held > max_held_) {
      dialer_.Prepare(address);
      continue;
    }
    if (member.waiting != nullptr && member.waiting->connection()->closed()) member.waiting.reset();
    if (member.waiting == nullptr && member.in_use.expired()) member.waiting = Dial(gid, address);
  }
}

std::unique_ptr<FrameShardLinkFactory::Link> FrameShardLinkFactory::Dial(
    uint64_t gid, const std::string& address) {
  auto link = std::make_unique<Link>(dialer_, address, replies_, max_read_bytes_);
  CommandsRequest hello;
  hello.mutable_hello()->set_cluster_id(cluster_id_);
  hello.mutable_hello()->set_gid(gid);
  hello.mutable_hello()->set_client(client_);
  hello.mutable_hello()->set_proxy(proxy_);
  hello.mutable_hello()->set_address(proxy_address_);
  link->Send(hello);
  return link;
}

std::unique_ptr<ShardLink> FrameShardLinkFactory::Connect(uint64_t gid, const std::string& address,
                                                          ShardLinkHandler& handler) {
  auto member = members_.find({gid, address});
  std::unique_ptr<Link> link;
  if (member != members_.end()) link = std::move(member->second.waiting);
  if (link == nullptr || link->connection()->closed()) link = Dial(gid, address);
  if (member != members_.end()) member->second.in_use = link->connection();
  link->Use(handler);
  return link;
}

}  // namespace kdb::routing
