#include "pkg/testing/sim/stream_links.h"

#include <functional>
#include <utility>

#include "pkg/testing/sim/stream.h"

namespace kdb::sim {

class StreamLinks::Link final : public routing::ShardLink {
 public:
  Link(StreamLinks& owner, SimServer* server, routing::ShardLinkHandler& handler)
      : owner_(owner),
        stream_(Stream::Open(owner.world_, owner.endpoint_, owner.executor_, server, handler)) {
    owner_.links_.push_back(this);
  }
  ~Link() override {
    stream_->Abandon();
    std::erase(owner_.links_, this);
  }

  void OpenSession(uint64_t request_id) override { stream_->OpenSession(request_id); }
  void CloseSession(uint64_t session) override {
    Send([stream = stream_, session] { stream->CloseSession(session); });
  }
  void SendWrite(std::string batch) override {
    Send([stream = stream_, batch = std::move(batch)] { stream->SendWrite(batch); });
  }
  void SendRead(uint64_t id, std::string batch) override {
    stream_->SendRead(id, std::move(batch));
  }

  void Break(const std::string& why) { stream_->Break(why); }

 private:
  void Send(const std::function<void()>& send) {
    const auto& hold_back = owner_.world_.hold_back;
    if (owner_.user_ == User::kProxy || !hold_back || !hold_back(owner_.endpoint_, send)) send();
  }

  StreamLinks& owner_;
  const std::shared_ptr<Stream> stream_;  // shared with what is under way
};

std::unique_ptr<routing::ShardLink> StreamLinks::Connect(uint64_t, const std::string& address,
                                                         routing::ShardLinkHandler& handler) {
  return std::make_unique<Link>(*this, world_.HostAt(address), handler);
}

void StreamLinks::Break(const std::string& why) {
  for (Link* link : links_) link->Break(why);
}

}  // namespace kdb::sim
