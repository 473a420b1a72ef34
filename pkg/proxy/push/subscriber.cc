#include "pkg/proxy/push/subscriber.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "pkg/base/check.h"
#include "pkg/pubsub/limits.h"

namespace kdb::proxy {
namespace {

// Ways beside those to shard groups.
constexpr uint64_t kSubscribing = UINT64_MAX;
constexpr uint64_t kAsking = UINT64_MAX - 1;  // alone

constexpr size_t kShownBytes = 128;  // of an argument in an error

std::string LongName(size_t bytes) {
  return fmt::format(
      "ERR a name of {} bytes exceeds the limit of {} bytes for channels; use a shorter name",
      bytes, pubsub::kMaxNameBytes);
}

}  // namespace

struct Subscriber::Row {
  std::string_view name;
  void (Subscriber::*run)(const Row& row, Args args, uint64_t number);
  pubsubpb::Kind kind;
  pubsubpb::Query::About about = pubsubpb::Query::MATCHING;
};

const Subscriber::Row& Subscriber::RowOf(const redis::Command& command) {
  using pubsubpb::Query;
  static constexpr Row kRows[] = {
      {"publish", &Subscriber::Publish, pubsubpb::CHANNEL},
      {"spublish", &Subscriber::Publish, pubsubpb::SHARD_CHANNEL},
      {"subscribe", &Subscriber::Subscribe, pubsubpb::CHANNEL},
      {"psubscribe", &Subscriber::Subscribe, pubsubpb::PATTERN},
      {"ssubscribe", &Subscriber::Subscribe, pubsubpb::SHARD_CHANNEL},
      {"unsubscribe", &Subscriber::Unsubscribe, pubsubpb::CHANNEL},
      {"punsubscribe", &Subscriber::Unsubscribe, pubsubpb::PATTERN},
      {"sunsubscribe", &Subscriber::Unsubscribe, pubsubpb::SHARD_CHANNEL},
      {"pubsub|channels", &Subscriber::Query, pubsubpb::CHANNEL, Query::MATCHING},
      {"pubsub|shardchannels", &Subscriber::Query, pubsubpb::SHARD_CHANNEL, Query::MATCHING},
      {"pubsub|numsub", &Subscriber::Query, pubsubpb::CHANNEL, Query::SUBSCRIBERS},
      {"pubsub|shardnumsub", &Subscriber::Query, pubsubpb::SHARD_CHANNEL, Query::SUBSCRIBERS},
      {"pubsub|numpat", &Subscriber::Query, pubsubpb::PATTERN, Query::COUNT},
  };
  const Row* row = std::find_if(std::begin(kRows), std::end(kRows),
                                [&](const Row& r) { return r.name == command.name; });
  KDB_CHECK(row != std::end(kRows), "{}", command.name);
  return *row;
}

Subscriber::Subscriber(std::unique_ptr<SubscriberClient> client, SubscriberIndex& index)
    : client_(std::move(client)), index_(index) {
  index_.Enter(client_->id(), *this);
}

size_t Subscriber::Count(pubsubpb::Kind kind) const {
  if (kind == pubsubpb::SHARD_CHANNEL) return shard_channels();
  return topics_[pubsubpb::CHANNEL].size() + topics_[pubsubpb::PATTERN].size();
}

// --- Order.

uint64_t Subscriber::WayOf(const Row& row, Args args) const {
  if (row.run == &Subscriber::Publish) return broker_ ? *broker_ : index_.OwnerOf(args[1]);
  return row.run == &Subscriber::Query ? kAsking : kSubscribing;
}

bool Subscriber::MayStart(uint64_t way) const {
  if (client_->pending() - 1 != under_way_) return false;
  return under_way_ == 0 || (way == way_ && way != kAsking);
}

bool Subscriber::HasOnly(absl::FunctionRef<bool(Args)> allowed) const {
  constexpr std::string_view kCommands[] = {"subscribe", "psubscribe", "ssubscribe"};  // by kind
  for (const auto& topics : topics_) {
    for (const Topic* topic : topics) {
      const std::string_view args[] = {kCommands[topic->kind], topic->name};
      if (!allowed(args)) return false;
    }
  }
  if (!deferred_.has_value() || deferred_->row->run != &Subscriber::Subscribe) return true;
  return allowed(std::vector<std::string_view>(deferred_->args.begin(), deferred_->args.end()));
}

bool Subscriber::publishing() const {
  return under_way_ > 0 && newest_->run == &Subscriber::Publish;
}

void Subscriber::Run(const redis::Command& command, Args args, uint64_t number) {
  const Row& row = RowOf(command);
  const uint64_t way = WayOf(row, args);
  if (MayStart(way)) return Start(row, args, number, way);
  deferred_ = Deferred{&row, {args.begin(), args.end()}, number};
}

void Subscriber::Start(const Row& row, Args args, uint64_t number, uint64_t way) {
  way_ = way;
  newest_ = &row;
  ++under_way_;
  (this->*row.run)(row, args, number);
}

void Subscriber::Reply(uint64_t number, std::string reply) {
  --under_way_;
  client_->Reply(number, std::move(reply));
}

void Subscriber::ReplyError(uint64_t number, std::string_view text) {
  Reply(number, resp::ErrorReply(text));
}

void Subscriber::OnSent() {
  for (; !held_.empty() && held_.front().until <= client_->first_pending(); held_.pop_front()) {
    held_bytes_ -= held_.front().bytes.size();
    client_->Push(held_.front().bytes);
  }
}

void Subscriber::OnReply() {
  OnSent();
  if (!deferred_.has_value()) return;
  const std::vector<std::string_view> args(deferred_->args.begin(), deferred_->args.end());
  const uint64_t way = WayOf(*deferred_->row, args);
  if (!MayStart(way)) return;
  const Deferred next = *std::exchange(deferred_, std::nullopt);
  const std::vector<std::string_view> own(next.args.begin(), next.args.end());
  Start(*next.row, own, next.number, way);
}

void Subscriber::Push(std::string_view message) {
  if (missed_) return;
  if (held_.empty() && hold_until_ <= client_->first_pending()) return client_->Push(message);
  if (held_bytes_ + message.size() > pubsub::kMaxUnreadBytes) return client_->CutOff();
  if (held_.empty() || held_.back().until != hold_until_) held_.push_back({hold_until_});
  held_.back().bytes.append(message);
  held_bytes_ += message.size();
}

// --- Subscriptions.

std::string Subscriber::CheckNames(const Row& row, Args names) const {
  size_t bytes = index_.metrics().bytes;
  for (std::string_view name : names) {
    bytes += name.size() + pubsub::kSubscriptionBytes;
    if (name.size() > pubsub::kMaxNameBytes) return LongName(name.size());
  }
  if (topics_[row.kind].size() + names.size() > pubsub::kMaxSubscriptions) {
    return fmt::format(
        "ERR too many subscriptions: a client may have {} of each kind; use a pattern, or another "
        "connection",
        pubsub::kMaxSubscriptions);
  }
  if (bytes > pubsub::kMaxSubscriptionBytes) {
    return "ERR too many subscriptions: the clients of this proxy have no room for more; use "
           "patterns, or add proxies";
  }
  return {};
}

void Subscriber::Subscribe(const Row& row, Args args, uint64_t number) {
  const Args names = args.subspan(1);
  if (std::string error = CheckNames(row, names); !error.empty()) return ReplyError(number, error);
  std::string text;
  resp::ReplyWriter reply(client_->version(), text);
  std::vector<pubsub::Change> changes;
  for (std::string_view name : names) {
    if (const Topic* topic = index_.Add(row.kind, name, *this)) {
      topics_[row.kind].insert(topic);
      changes.push_back({row.kind, std::string(name), true});
    }
    reply.Push(3);
    reply.Bulk(row.name);
    reply.Bulk(name);
    reply.Integer(static_cast<int64_t>(Count(row.kind)));
  }
  Confirm(number, std::move(text), std::move(changes));
}

void Subscriber::Unsubscribe(const Row& row, Args args, uint64_t number) {
  std::vector<std::string> names(args.begin() + 1, args.end());
  if (names.empty()) {
    for (const Topic* topic : topics_[row.kind]) names.push_back(topic->name);
  }
  std::string text;
  resp::ReplyWriter reply(client_->version(), text);
  std::vector<pubsub::Change> changes;
  const size_t replies = std::max<size_t>(names.size(), 1);
  for (size_t i = 0; i < replies; ++i) {
    if (i < names.size() && Remove(row.kind, names[i])) {
      changes.push_back({row.kind, names[i], false});
    }
    reply.Push(3);
    reply.Bulk(row.name);
    i < names.size() ? reply.Bulk(names[i]) : reply.Null();
    reply.Integer(static_cast<int64_t>(Count(row.kind)));
  }
  Confirm(number, std::move(text), std::move(changes));
}

bool Subscriber::Remove(pubsubpb::Kind kind, std::string_view name) {
  const Topic* topic = index_.Find(kind, name);
  if (topic == nullptr || topics_[kind].erase(topic) == 0) return false;
  index_.Remove(*topic, *this);
  return true;
}

// Whoever reads the confirmation may rely on it: a message published now arrives, or does not any
// more.
void Subscriber::Confirm(uint64_t number, std::string reply, std::vector<pubsub::Change> changes) {
  if (changes.empty()) return Reply(number, std::move(reply));
  HoldBehind(number);
  confirmations_.push_back({number, std::move(reply)});
  index_.Announce(client_->id(), number, pubsub::Share(std::move(changes)));
}

void Subscriber::Clear() {
  std::vector<pubsub::Change> all;
  for (const auto& topics : topics_) {
    for (const Topic* topic : topics) all.push_back({topic->kind, topic->name, false});
  }
  for (const pubsub::Change& change : all) Remove(change.kind, change.name);
  if (!all.empty()) index_.Announce(0, 0, pubsub::Share(std::move(all)));
  held_.clear();
  held_bytes_ = 0;
}

void Subscriber::Close() {
  Clear();
  index_.Leave(client_->id());
}

// --- Messages and questions.

void Subscriber::Publish(const Row& row, Args args, uint64_t number) {
  if (args[1].size() > pubsub::kMaxNameBytes) {
    return ReplyError(number, LongName(args[1].size()));
  }
  pubsubpb::Request request;
  pubsubpb::Message& message = *request.mutable_publish();
  message.set_kind(row.kind);
  message.set_channel(args[1].data(), args[1].size());
  message.set_payload(args[2].data(), args[2].size());
  broker_ = way_;
  index_.Ask(client_->id(), number, way_, std::move(request));
}

void Subscriber::Query(const Row& row, Args args, uint64_t number) {
  if (row.about == pubsubpb::Query::MATCHING && args.size() > 3) {
    const std::string_view name = args[1].substr(0, args[1].find('\0')).substr(0, kShownBytes);
    return ReplyError(number, fmt::format("ERR unknown subcommand or wrong number of arguments for "
                                          "'{}'. Try PUBSUB HELP.",
                                          name));
  }
  pubsubpb::Request request;
  pubsubpb::Query& query = *request.mutable_query();
  query.set_about(row.about);
  query.set_kind(row.kind);
  for (std::string_view name : args.subspan(2)) query.add_names(name.data(), name.size());
  index_.Ask(client_->id(), number, /*gid=*/0, std::move(request));
}

std::string Subscriber::QueryReply(const pubsubpb::Answer& answer) const {
  std::string text;
  resp::ReplyWriter reply(client_->version(), text);
  if (answer.too_many()) {
    reply.Error("ERR the reply would be too large: narrow the pattern");
  } else if (newest_->about == pubsubpb::Query::COUNT) {
    reply.Integer(static_cast<int64_t>(answer.count()));
  } else {
    const bool counts = newest_->about == pubsubpb::Query::SUBSCRIBERS;
    reply.Array(static_cast<size_t>(answer.names_size()) * (counts ? 2 : 1));
    for (int i = 0; i < answer.names_size(); ++i) {
      reply.Bulk(answer.names(i));
      if (counts) reply.Integer(static_cast<int64_t>(answer.subscribers(i)));
    }
  }
  return text;
}

void Subscriber::OnOutcome(const pubsub::Outcome& outcome) {
  const uint64_t number = outcome.ticket.number;
  const bool done = outcome.error.empty();
  if (!confirmations_.empty() && confirmations_.front().number == number) {
    Confirmation confirmation = std::move(confirmations_.front());
    confirmations_.pop_front();
    return Reply(number, std::move(confirmation.reply));
  }
  // The group may stay down. Its next channel may belong to one that works.
  if (!done && newest_->run == &Subscriber::Publish) broker_.reset();
  if (!done) return ReplyError(number, outcome.error);
  if (outcome.answer != nullptr) return Reply(number, QueryReply(*outcome.answer));
  std::string reply;
  resp::ReplyWriter(client_->version(), reply).Integer(static_cast<int64_t>(outcome.receivers));
  Reply(number, std::move(reply));
}

}  // namespace kdb::proxy
