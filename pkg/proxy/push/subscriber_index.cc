#include "pkg/proxy/push/subscriber_index.h"

#include <utility>
#include <variant>

#include "pkg/proxy/push/subscriber.h"
#include "pkg/pubsub/limits.h"
#include "pkg/redis/databases.h"

namespace kdb::proxy {
namespace {

constexpr uint64_t kFenceClient = UINT64_MAX;

size_t Cost(std::string_view name) { return name.size() + pubsub::kSubscriptionBytes; }

// Returns the database if the channel is one of keyspace notifications.
std::optional<uint8_t> DatabaseOfEvent(std::string_view channel) {
  constexpr std::string_view kKeyspace = "__keyspace@", kKeyevent = "__keyevent@";
  if (!channel.starts_with(kKeyspace) && !channel.starts_with(kKeyevent)) return std::nullopt;
  channel.remove_prefix(kKeyspace.size());
  const absl::StatusOr<uint8_t> database =
      redis::ParseDatabase(channel.substr(0, channel.find("__:")));
  return database.ok() ? std::optional(*database) : std::nullopt;
}

// As Redis sends it to a subscriber of `topic`.
std::string Encode(const pubsubpb::Message& message, const Topic& topic, resp::Version version) {
  std::string out;
  resp::ReplyWriter reply(version, out);
  const bool by_pattern = topic.kind == pubsubpb::PATTERN;
  reply.Push(by_pattern ? 4 : 3);
  reply.Bulk(by_pattern                              ? "pmessage"
             : topic.kind == pubsubpb::SHARD_CHANNEL ? "smessage"
                                                     : "message");
  if (by_pattern) reply.Bulk(topic.name);
  reply.Bulk(message.channel());
  reply.Bulk(message.payload());
  return out;
}

}  // namespace

SubscriberMetrics::SubscriberMetrics(obs::Registry& registry)
    : subscriptions(registry.AddGauge("kdb_proxy_subscriptions",
                                      "Channels and patterns that clients subscribe to")),
      published(registry.AddCounter("kdb_proxy_published_messages_total",
                                    "Messages that clients published")),
      delivered(registry.AddCounter("kdb_proxy_delivered_messages_total",
                                    "Messages sent to subscribers, one for each subscription")),
      cut_off(registry.AddCounter(
          "kdb_proxy_subscribers_cut_off_total",
          "Subscribers disconnected because they left too many messages unread")) {}

SubscriberIndex::SubscriberIndex(size_t number, pubsub::Uplink& uplink, Executor& executor,
                                 SubscriberMetrics& metrics)
    : number_(number), uplink_(uplink), executor_(executor), metrics_(metrics) {}

SubscriberIndex::~SubscriberIndex() = default;

const Topic* SubscriberIndex::Add(pubsubpb::Kind kind, std::string_view name,
                                  Subscriber& subscriber) {
  Topics& topics = topics_[kind];
  auto found = topics.find(name);
  if (found == topics.end()) {
    auto topic = std::make_unique<Topic>(Topic{.kind = kind, .name = std::string(name)});
    const std::string_view key = topic->name;
    found = topics.emplace(key, std::move(topic)).first;
    if (kind == pubsubpb::PATTERN) patterns_.Add(name);
  }
  if (!found->second->subscribers.insert(&subscriber).second) return nullptr;
  metrics_.subscriptions.Increment();
  metrics_.bytes += Cost(name);
  return found->second.get();
}

void SubscriberIndex::Remove(const Topic& topic, Subscriber& subscriber) {
  Topics& topics = topics_[topic.kind];
  auto found = topics.find(topic.name);
  metrics_.subscriptions.Decrement();
  metrics_.bytes -= Cost(topic.name);
  found->second->subscribers.erase(&subscriber);
  if (!found->second->subscribers.empty()) return;
  if (topic.kind == pubsubpb::PATTERN) patterns_.Remove(topic.name);
  topics.erase(found);
}

const Topic* SubscriberIndex::Find(pubsubpb::Kind kind, std::string_view name) const {
  auto found = topics_[kind].find(name);
  return found == topics_[kind].end() ? nullptr : found->second.get();
}

void SubscriberIndex::Announce(uint64_t client, uint64_t number, pubsub::Changes changes) {
  uplink_.Subscribe({number_, client, number}, std::move(changes));
}

void SubscriberIndex::Ask(uint64_t client, uint64_t number, uint64_t gid,
                          pubsubpb::Request request) {
  if (request.has_publish()) metrics_.published.Increment();
  uplink_.Submit({number_, client, number}, gid, std::move(request));
}

void SubscriberIndex::Fence(uint64_t gid, Task then) {
  fences_.emplace(++last_fence_, std::move(then));
  uplink_.Submit({number_, kFenceClient, last_fence_}, gid, pubsub::BareFence());
}

uint64_t SubscriberIndex::OwnerOf(std::string_view channel) const {
  return table_ == nullptr ? 0 : table_->owner(shard::SlotOf(channel)).gid;
}

void SubscriberIndex::Deliver(std::vector<pubsub::Happening> happenings) {
  executor_.Post([this, happenings = std::move(happenings)] {
    for (const pubsub::Happening& happening : happenings) {
      if (const auto* message = std::get_if<pubsub::MessageRef>(&happening)) {
        Take(**message);
      } else if (const auto* outcome = std::get_if<pubsub::Outcome>(&happening)) {
        Take(*outcome);
      } else if (std::holds_alternative<pubsub::Gap>(happening)) {
        Take(pubsub::Gap());
      }
    }
  });
}

// Client libraries repair what depends on messages only when their connection ends.
void SubscriberIndex::Take(pubsub::Gap) {
  for (const auto& [id, subscriber] : clients_) subscriber->OnGap();
}

void SubscriberIndex::Take(const pubsub::Outcome& outcome) {
  if (outcome.ticket.client == kFenceClient) {
    return fences_.extract(outcome.ticket.number).mapped()();
  }
  auto client = clients_.find(outcome.ticket.client);
  if (client != clients_.end()) client->second->OnOutcome(outcome);
}

void SubscriberIndex::Take(const pubsubpb::Message& message) {
  if (message.kind() == pubsubpb::SIGNAL) return;
  size_t delivered = 0;
  const Topic* exact = Find(message.kind(), message.channel());
  if (exact != nullptr) delivered += Hand(message, *exact);
  if (message.kind() == pubsubpb::CHANNEL) {
    patterns_.Match(message.channel(), [&](const std::string& pattern) {
      delivered += Hand(message, *Find(pubsubpb::PATTERN, pattern));
    });
  }
  if (delivered > 0) metrics_.delivered.Increment(static_cast<double>(delivered));
}

// Subscribers only queue it: none of them can leave meanwhile.
size_t SubscriberIndex::Hand(const pubsubpb::Message& message, const Topic& topic) {
  std::array<std::string, 2> encoded;
  const std::optional<uint8_t> database = DatabaseOfEvent(message.channel());
  size_t handed = 0;
  for (Subscriber* subscriber : topic.subscribers) {
    if (database && !subscriber->MayUse(*database)) continue;
    ++handed;
    const resp::Version version = subscriber->version();
    std::string& text = encoded[version == resp::Version::kResp3 ? 1 : 0];
    if (text.empty()) text = Encode(message, topic, version);
    subscriber->Push(text);
  }
  return handed;
}

}  // namespace kdb::proxy
