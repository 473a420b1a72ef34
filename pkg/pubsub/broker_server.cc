#include "pkg/pubsub/broker_server.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "pkg/base/status.h"
#include "pkg/pubsub/limits.h"

namespace kdb::pubsub {
namespace {

// A stream for which there is no member is told so.
class Refused final : public net::Handler {
 public:
  absl::Status OnFrame(std::string_view) override {
    return absl::UnavailableError("this server is not a member of a group (yet)");
  }
  void OnClosed(const absl::Status&) override {}
};

size_t TotalBytes(const std::vector<pubsubpb::Message>& messages) {
  size_t bytes = 0;
  for (const pubsubpb::Message& message : messages) {
    bytes += message.channel().size() + message.payload().size();
  }
  return bytes;
}

}  // namespace

// A proxy. Shared by its stream, on the loop, and tasks on the broker's thread.
struct BrokerServer::Feed {
  explicit Feed(std::shared_ptr<net::Connection> connection) : connection(std::move(connection)) {}

  const std::shared_ptr<net::Connection> connection;
  std::atomic<size_t> unhandled_bytes = 0;
  // The broker's thread's.
  Broker::Feed* entry = nullptr;
  bool cut_off = false;
};

class BrokerServer::Stream final : public net::Handler {
 public:
  Stream(BrokerServer& server, std::shared_ptr<net::Connection> connection)
      : server_(server), feed_(std::make_shared<Feed>(std::move(connection))) {}

  absl::Status OnFrame(std::string_view body) override {
    pubsubpb::FeedFrame frame;
    if (!frame.ParseFromArray(body.data(), static_cast<int>(body.size()))) {
      return absl::InvalidArgumentError("a malformed frame");
    }
    if (!welcome_) return Welcome(frame);
    if (feed_->unhandled_bytes.fetch_add(body.size()) > kMaxFeedBytes) {
      return absl::ResourceExhaustedError("the broker cannot keep up with this proxy's messages");
    }
    server_.thread_->Post(
        [&server = server_, feed = feed_, bytes = body.size(), frame = std::move(frame)] {
          server.broker_.Handle(*feed->entry, frame);
          server.NotePublished();
          feed->unhandled_bytes -= bytes;
        });
    return absl::OkStatus();
  }
  void OnClosed(const absl::Status&) override;

  void Tell(const pubsubpb::BrokerFrame& frame) { feed_->connection->Send(net::ToFrame(frame)); }
  bool welcome() const { return welcome_; }
  void End(const absl::Status& why) { feed_->connection->Fail(why); }

 private:
  absl::Status Welcome(const pubsubpb::FeedFrame& frame) {
    if (!frame.has_hello())
      return absl::InvalidArgumentError("the stream did not open with a hello");
    KDB_RETURN_IF_ERROR(server_.Check(frame.hello()));
    MutexLock lock(server_.mu_);  // keeps its place among the ends of terms
    if (!server_.leads_) return Tell(server_.RedirectionLocked()), absl::OkStatus();
    welcome_ = true;
    pubsubpb::BrokerFrame first;
    first.set_term(server_.term());
    Tell(first);
    server_.thread_->Post([&server = server_, feed = feed_] {
      feed->entry = server.broker_.Open(
          [&server, feed](const pubsubpb::BrokerFrame& out) { server.Send(*feed, out); });
    });
    return absl::OkStatus();
  }

  BrokerServer& server_;
  const std::shared_ptr<Feed> feed_;
  bool welcome_ = false;  // the broker knows it
};

BrokerServer::BrokerServer(net::Loop& loop, obs::Registry& metrics)
    : loop_(loop),
      open_feeds_(metrics.AddGauge("kdb_pubsub_feeds",
                                   "Proxies connected for pub/sub; only a leader has any")),
      published_(
          metrics.AddCounter("kdb_pubsub_messages_total",
                             "Messages published at this leader, with or without receivers")),
      cut_off_(
          metrics.AddCounter("kdb_pubsub_feeds_cut_off_total",
                             "Proxies disconnected because they left too many messages unread")),
      dropped_(metrics.AddCounter("kdb_pubsub_messages_dropped_total",
                                  "Messages of scripts, transactions and keyspace notifications "
                                  "dropped from a full queue")),
      thread_(NewThreadExecutor("pubsub")),
      tick_(std::make_unique<Periodic>(*thread_, kReassureEvery, [this] { broker_.Tick(); })),
      reassure_(std::make_unique<Periodic>(loop, kReassureEvery, [this] { Reassure(); })) {}

BrokerServer::~BrokerServer() {
  reassure_.reset();
  tick_.reset();
  thread_.reset();
}

void BrokerServer::Attach(Member member) {
  MutexLock lock(mu_);
  member_ = std::move(member);
}

void BrokerServer::Detach() {
  {
    const auto until = std::chrono::steady_clock::now() + kHandOverPatience;
    MutexLock lock(mu_);
    while (((!leads_ && term_ != 0) || ends_under_way_ > 0) && term_ended_.WaitUntil(mu_, until)) {
    }
  }
  // On the loop, and so not while a frame is handled.
  loop_.RunAndWait([this] {
    MutexLock lock(mu_);
    member_.reset();
    if (term_ != 0) EndTermLocked(0);
    for (Stream* stream : streams_) stream->End(absl::UnavailableError("shutting down"));
  });
}

pubsubpb::BrokerFrame BrokerServer::RedirectionLocked() const {
  pubsubpb::BrokerFrame frame;
  pubsubpb::NotLeading& not_leading = *frame.mutable_not_leading();
  if (member_.has_value()) not_leading.set_leader_address(member_->leader_address());
  return frame;
}

void BrokerServer::SetLeading(uint64_t term) {
  MutexLock lock(mu_);
  if (term != 0 && term != term_) {
    if (term_ != 0) EndTermLocked(0);
    term_ = term;
    thread_->Post([this, term] { broker_.StartTerm(/*is_first=*/term == 1); });
  }
  if (std::exchange(leads_, term != 0) && term == 0) {
    handing_over_for_ = 0;
    thread_->Post([this] { broker_.StopRequests(); });
  }
}

void BrokerServer::NoteApplied(uint64_t term) {
  if (const uint64_t own = term_; own == 0 || term <= own) return;
  MutexLock lock(mu_);
  if (term_ != 0 && term > term_) EndTermLocked(term);
}

void BrokerServer::EndTermLocked(uint64_t next_term) {
  term_ = 0;
  leads_ = false;
  pubsubpb::BrokerFrame last = RedirectionLocked();
  last.mutable_not_leading()->set_next_term(next_term);
  ++ends_under_way_;
  thread_->Post([this, last = std::move(last)] {
    broker_.EndTerm(last);
    MutexLock lock(mu_);
    --ends_under_way_;
    term_ended_.NotifyAll();
  });
}

void BrokerServer::Reassure() {
  MutexLock lock(mu_);
  if (!leads_ && term_ != 0 && ++handing_over_for_ > kHandOverPatience / kReassureEvery) {
    EndTermLocked(0);
  }
  for (Stream* stream : streams_) {
    if (stream->welcome()) stream->Tell({});
  }
}

std::unique_ptr<net::Handler> BrokerServer::Open(std::shared_ptr<net::Connection> connection) {
  MutexLock lock(mu_);
  if (!member_.has_value()) return std::make_unique<Refused>();
  auto stream = std::make_unique<Stream>(*this, std::move(connection));
  streams_.push_back(stream.get());
  open_feeds_.Set(static_cast<double>(streams_.size()));
  return stream;
}

void BrokerServer::Stream::OnClosed(const absl::Status&) {
  if (welcome_) {
    server_.thread_->Post([&server = server_, feed = feed_] { server.broker_.Close(feed->entry); });
  }
  MutexLock lock(server_.mu_);
  auto& streams = server_.streams_;
  streams.erase(std::find(streams.begin(), streams.end(), this));
  server_.open_feeds_.Set(static_cast<double>(streams.size()));
}

absl::Status BrokerServer::Check(const pubsubpb::Hello& hello) const {
  MutexLock lock(mu_);
  if (!member_.has_value()) return absl::UnavailableError("shutting down");
  if (hello.cluster_id() != member_->cluster_id) {
    return absl::FailedPreconditionError(fmt::format(
        "this server's cluster is {}, the proxy's is {}", member_->cluster_id, hello.cluster_id()));
  }
  if (hello.gid() != member_->gid) {
    return absl::FailedPreconditionError(fmt::format(
        "this server's group is {}, the stream is meant for {}", member_->gid, hello.gid()));
  }
  return absl::OkStatus();
}

void BrokerServer::Send(Feed& feed, const pubsubpb::BrokerFrame& frame) {
  if (feed.cut_off) return;
  feed.connection->Send(net::ToFrame(frame));
  if (feed.connection->queued_bytes() <= kMaxFeedBytes) return;
  feed.cut_off = true;
  cut_off_.Increment();
  feed.connection->Close();
}

void BrokerServer::NotePublished() {
  published_.Increment(static_cast<double>(broker_.published() - counted_));
  counted_ = broker_.published();
}

void BrokerServer::Publish(std::vector<pubsubpb::Message> messages, uint64_t dropped) {
  size_t bytes = TotalBytes(messages);
  if (logged_bytes_.load() + bytes > kMaxLoggedBytes) {
    dropped += std::exchange(messages, {}).size();
    bytes = 0;
  }
  dropped_.Increment(static_cast<double>(dropped));
  logged_bytes_ += bytes;
  thread_->Post([this, bytes, dropped, messages = std::move(messages)] {
    broker_.Publish(messages);
    if (dropped > 0) broker_.NoteGap();
    NotePublished();
    logged_bytes_ -= bytes;
  });
}

}  // namespace kdb::pubsub
