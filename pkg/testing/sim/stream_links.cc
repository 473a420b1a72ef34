#include "pkg/testing/sim/stream_links.h"

#include <functional>
#include <utility>

#include "pkg/testing/sim/stream.h"

namespace kdb::sim {

class StreamLinks::Link final : public routing::ShardLink {
 public:
  Link(StreamLinks& owner, uint64_t gid, SimServer* server, routing::ShardLinkHandler& handler)
      : owner_(owner),
        gid_(gid),
        stream_(Stream::Open(owner.world_, owner.endpoint_, owner.executor_, server, handler)) {
    owner_.links_.push_back(this);
    if (owner_.watch_ == nullptr) return;
    stream_->on_answer = [watch = owner_.watch_, gid] { watch->NoteAnswer(gid); };
    stream_->on_write_reply = [watch = owner_.watch_, gid](std::string_view reply) {
      watch->NoteWriteReply(gid, reply);
    };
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
    if (owner_.watch_ != nullptr) owner_.watch_->NoteSent(gid_, LinkWatch::kWrites, batch);
    Send([stream = stream_, batch = std::move(batch)] { stream->SendWrite(batch); });
  }
  void SendRead(uint64_t id, std::string batch) override {
    if (owner_.watch_ != nullptr) owner_.watch_->NoteSent(gid_, LinkWatch::kReads, batch);
    stream_->SendRead(id, std::move(batch));
  }

  void Break(const std::string& why) { stream_->Break(why); }

 private:
  void Send(const std::function<void()>& send) {
    const auto& hold_back = owner_.world_.hold_back;
    if (owner_.user_ == User::kProxy || !hold_back || !hold_back(owner_.endpoint_, send)) send();
  }

  StreamLinks& owner_;
  const uint64_t gid_;
  const std::shared_ptr<Stream> stream_;  // shared with what is under way
};

std::unique_ptr<routing::ShardLink> StreamLinks::Connect(uint64_t gid, const std::string& address,
                                                         routing::ShardLinkHandler& handler) {
  return std::make_unique<Link>(*this, gid, world_.HostAt(address), handler);
}

void StreamLinks::Break(const std::string& why) {
  for (Link* link : links_) link->Break(why);
}

}  // namespace kdb::sim
