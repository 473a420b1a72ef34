// How a connection runs SUBSCRIBE, PUBLISH and their like, and what its client may do meanwhile.
#include <fmt/format.h>

#include <utility>

#include "pkg/proxy/connection.h"
#include "pkg/proxy/io_thread.h"
#include "pkg/pubsub/limits.h"

namespace kdb::proxy {
namespace {

constexpr uint32_t kSubscribes = redis::kPubSub | redis::kNoScript;

// In RESP2 messages look like replies, so that a subscriber may ask for nothing else.
bool AllowsSubscribers(const redis::Command& command) {
  return (command.flags & kSubscribes) == kSubscribes || command.name == "ping" ||
         command.name == "quit" || command.name == "reset";
}

}  // namespace

class Connection::PubsubSide final : public SubscriberClient {
 public:
  explicit PubsubSide(Connection& connection) : connection_(connection) {}

  uint64_t id() const override { return connection_.info_.id; }
  resp::Version version() const override { return connection_.info_.version; }
  size_t pending() const override { return connection_.replies_.pending(); }
  uint64_t first_pending() const override { return connection_.replies_.first(); }
  void Reply(uint64_t number, std::string reply) override {
    connection_.FinishPubsub(number, std::move(reply));
  }

  void Push(std::string_view bytes) override {
    Connection& c = connection_;
    if (c.closed_ || c.ended_ || cut_off_) return;
    const size_t unread = c.untaken_bytes() + bytes.size();
    if (unread > pubsub::kMaxUnreadBytes) return CutOff();
    if (unread > kFairOutput && c.thread_.output_over_total()) return CutOff();
    c.thread_.stats().NoteOutput(static_cast<int64_t>(bytes.size()));
    c.output_.Append(std::string(bytes));
    c.thread_.MarkDirty(c);
  }

  void CutOff() override {
    if (std::exchange(cut_off_, true)) return;
    connection_.thread_.subscribers().metrics().cut_off.Increment();
    connection_.thread_.executor().Post([weak = connection_.weak_from_this()] {
      if (std::shared_ptr<Connection> self = weak.lock()) self->Close(CloseReason::kSlowReader);
    });
  }

  void EndAfterGap() override {
    if (std::exchange(connection_.ended_, true)) return;
    connection_.end_reason_ = CloseReason::kMissedMessages;
    connection_.thread_.MarkDirty(connection_);
  }

 private:
  Connection& connection_;
  bool cut_off_ = false;
};

bool Connection::OnlySubscribes() const {
  return info_.version == resp::Version::kResp2 && subscriber_ != nullptr &&
         subscriber_->subscribed();
}

bool Connection::RunPubsub(const redis::Command& command, const resp::Args& args) {
  const bool pubsub = (command.flags & redis::kPubSub) != 0;
  if (!pubsub && subscriber_ == nullptr) return false;
  if (OnlySubscribes()) {
    if (!AllowsSubscribers(command)) {
      Refuse(&command, fmt::format("ERR Can't execute '{}': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE "
                                   "/ PING / QUIT / RESET are allowed in this context",
                                   command.name));
      return true;
    }
    if (command.name == "ping" && args.size() <= 2) {
      const uint64_t number = OpenReply(&command);
      NextReplyMode();
      Complete(number, Pong(args));
      return true;
    }
  }
  if (command.name == "reset") {
    subscriber_->Clear();
    info_.subscriptions = {};
  }
  if (!pubsub) return false;
  served_ = true;
  const uint64_t number = OpenReply(&command);
  // Confirmations are messages: CLIENT REPLY does not silence them.
  if ((command.flags & kSubscribes) == kSubscribes) replies_.SetSilent(number, false);
  NextReplyMode();
  StartPubsub(command, args, number);
  return true;
}

void Connection::StartPubsub(const redis::Command& command, ArgSpan args, uint64_t number) {
  if (subscriber_ == nullptr) {
    subscriber_ =
        std::make_unique<Subscriber>(std::make_unique<PubsubSide>(*this), thread_.subscribers());
  }
  subscriber_->Run(command, args, number);
  info_.subscriptions = {subscriber_->names(pubsubpb::CHANNEL),
                         subscriber_->names(pubsubpb::PATTERN),
                         subscriber_->names(pubsubpb::SHARD_CHANNEL)};
}

std::string Connection::Pong(ArgSpan args) const {
  std::string out;
  resp::ReplyWriter reply(info_.version, out);
  reply.Array(2);
  reply.Bulk("pong");
  reply.Bulk(args.size() == 2 ? args[1] : "");
  return out;
}

}  // namespace kdb::proxy
