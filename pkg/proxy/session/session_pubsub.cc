// Runs SUBSCRIBE, PUBLISH and their like for a session, and sends its pushes.
#include <fmt/format.h>

#include <utility>

#include "pkg/proxy/connection.h"
#include "pkg/proxy/io_thread.h"
#include "pkg/pubsub/limits.h"
#include "pkg/redis/ping.h"

namespace kdb::proxy {

class Session::PubsubSide final : public SubscriberClient {
 public:
  explicit PubsubSide(Session& session) : session_(session), connection_(session.connection_) {}

  uint64_t id() const override { return session_.info_.id; }
  resp::Version version() const override { return session_.info_.version; }
  bool MayUse(uint8_t database) const override {
    return !session_.restricted() || session_.info_.login.account->user.AllowsDatabase(database);
  }
  size_t pending() const override { return session_.replies_.pending(); }
  uint64_t first_pending() const override { return session_.replies_.first(); }
  void Reply(uint64_t number, std::string reply) override {
    session_.FinishLocal(number, std::move(reply));
  }

  void Push(std::string_view bytes) override { session_.Push(bytes); }
  void CutOff() override { session_.CutOff(); }

  void EndAfterGap() override { connection_.DrainAlone(CloseReason::kMissedMessages); }

 private:
  Session& session_;
  Connection& connection_;
};

void Session::Push(std::string_view bytes) {
  if (closed_ || connection_.ended() || cut_off_) return;
  const size_t unread = connection_.untaken_bytes() + bytes.size();
  if (unread > pubsub::kMaxUnreadBytes) return CutOff();
  if (unread > kFairOutput && thread_.output_over_total()) return CutOff();
  thread_.stats().NoteOutput(static_cast<int64_t>(bytes.size()));
  connection_.Send(std::string(bytes));
  thread_.MarkDirty(connection_);
}

void Session::CutOff() {
  if (std::exchange(cut_off_, true)) return;
  if (subscriber_ != nullptr) thread_.subscribers().metrics().cut_off.Increment();
  thread_.executor().Post([weak = connection_.weak_from_this()] {
    if (std::shared_ptr<Connection> self = weak.lock()) self->Close(CloseReason::kSlowReader);
  });
}

void Session::PushInvalidation(std::string_view keys) {
  if (info_.version == resp::Version::kResp3) {
    Push(EncodeInvalidation(keys, info_.version));
  } else if (OnlySubscribes()) {  // other RESP2 clients would take it for a reply
    subscriber_->Push(EncodeInvalidation(keys, info_.version));
  }
}

void Session::BreakRedirect(uint64_t target) {
  if (!tracking_.BreakRedirect(target) || info_.version != resp::Version::kResp3) return;
  std::string out;
  resp::ReplyWriter reply(info_.version, out);
  reply.Push(2);
  reply.Bulk("tracking-redir-broken");
  reply.Integer(static_cast<int64_t>(target));
  Push(out);
}

bool Session::OnlySubscribes() const {
  return info_.version == resp::Version::kResp2 && subscriber_ != nullptr &&
         subscriber_->subscribed();
}

bool Session::Subscribes(const redis::Command& command) {
  constexpr uint32_t kSubscribes = redis::kPubSub | redis::kNoScript;
  return (command.flags & kSubscribes) == kSubscribes;
}

bool Session::AllowsSubscribers(const redis::Command& command) {
  return Subscribes(command) || redis::IsPing(command) || command.name == "quit" ||
         command.name == "reset";
}

void Session::StartPubsub(const redis::Command& command, ArgSpan args, uint64_t number) {
  // Each name takes about 100 bytes here, and again in every group that is asked.
  constexpr size_t kMostPubsubWords = 1'000'000;
  if (args.size() > kMostPubsubWords) {
    return Complete(number, resp::ErrorReply(fmt::format(
                                "ERR '{}' can have at most {} words; name fewer channels at once",
                                command.name, kMostPubsubWords)));
  }
  served_ = true;
  if (subscriber_ == nullptr) {
    subscriber_ =
        std::make_unique<Subscriber>(std::make_unique<PubsubSide>(*this), thread_.subscribers());
  }
  subscriber_->Run(command, args, number);
  info_.subscriptions = {subscriber_->names(pubsubpb::CHANNEL),
                         subscriber_->names(pubsubpb::PATTERN),
                         subscriber_->names(pubsubpb::SHARD_CHANNEL)};
}

std::string Session::Pong(ArgSpan args) const {
  std::string out;
  resp::ReplyWriter reply(info_.version, out);
  reply.Array(2);
  reply.Bulk("pong");
  reply.Bulk(args.size() == 2 ? args[1] : "");
  return out;
}

}  // namespace kdb::proxy
