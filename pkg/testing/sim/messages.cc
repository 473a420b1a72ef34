#include "pkg/testing/sim/messages.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <string>

#include "pkg/pubsub/feed.h"
#include "pkg/testing/sim/broker_stream.h"
#include "pkg/testing/sim/catalog_follower.h"

namespace kdb::sim {
namespace {

constexpr uint64_t kChannels = 6;
constexpr std::chrono::milliseconds kPublishEvery{60};

std::string ChannelName(uint64_t i) { return fmt::format("channel{}", i); }

}  // namespace

// It shares its proxy's place in the network, but does not die with it.
class Messages::Node final : private pubsub::Receiver {
 public:
  Node(Messages& all, size_t number, testing::EndpointId endpoint)
      : all_(all),
        world_(all.world_),
        number_(number),
        clock_(world_.loop, kEpochMs),
        executor_(world_.loop.NewExecutor("feed")),
        links_(world_, endpoint, *executor_, BrokerKind::kMessages),
        feed_({.deadline = world_.scenario.router.deadline}, links_, *executor_, clock_,
              Random(world_.loop.random().Next()), {static_cast<pubsub::Receiver*>(this)}),
        follower_(world_, endpoint, [this](const catalog::Catalog& catalog) {
          table_ = shard::SlotTable::Build(catalog).value();
          feed_.SetCatalog(*table_);
          NoteLeaving(catalog);
        }) {
    std::vector<pubsub::Change> changes;
    for (uint64_t i = 0; i < kChannels; ++i) changes.push_back({pubsubpb::CHANNEL, ChannelName(i)});
    feed_.Subscribe({}, std::make_shared<const std::vector<pubsub::Change>>(std::move(changes)));
    PublishRegularly();
  }

  void CheckGaps() {
    for (const auto& [way, last] : unbroken_) NoteOwed(last, all_.sent_.size());
    for (const size_t id : owed_) {
      const Sent& sent = all_.sent_[id];
      if (!sent.published || sent.receivers.contains(number_)) continue;
      return world_.Problem(fmt::format(
          "proxy {} lost message {} through group {}, and reported no gap", number_, id, sent.gid));
    }
  }

 private:
  void NoteLeaving(const catalog::Catalog& catalog) {
    for (const catalog::Group& group : catalog.groups()) {
      if (group.state() == catalog::Group::LEAVING) seen_leaving_.insert(group.gid());
    }
  }

  void PublishRegularly() {
    if (all_.stopped_) return;
    executor_->PostAfter(kPublishEvery, [this] { PublishRegularly(); });
    if (table_ == nullptr || table_->serving_groups().empty()) return;
    const size_t id = all_.sent_.size();
    const std::string channel = ChannelName(world_.loop.random().Uniform(kChannels));
    const auto& groups = table_->catalog().groups();
    const uint64_t gid = all_.probes_from_.has_value() ? groups[++probes_ % groups.size()].gid()
                                                       : table_->owner(shard::SlotOf(channel)).gid;
    if (gid == 0) return;
    all_.sent_.push_back({.publisher = number_, .gid = gid});
    all_.sent_.back().rerouted = seen_leaving_.contains(gid);
    pubsubpb::Request request;
    request.mutable_publish()->set_channel(channel);
    request.mutable_publish()->set_payload(std::to_string(id));
    feed_.Submit({.client = 1, .number = id}, gid, std::move(request));
  }

  void Deliver(std::vector<pubsub::Happening> happenings) override {
    for (const pubsub::Happening& happening : happenings) {
      if (const auto* message = std::get_if<pubsub::MessageRef>(&happening)) {
        Receive(std::stoull((*message)->payload()));
        continue;
      }
      if (std::holds_alternative<pubsub::Gap>(happening)) unbroken_.clear();
      const auto* outcome = std::get_if<pubsub::Outcome>(&happening);
      if (outcome == nullptr) continue;
      all_.sent_.at(outcome->ticket.number).published = outcome->receivers > 0;
      if (outcome->error.empty() || outcome->ticket.number < all_.reliable_from_) continue;
      world_.Problem(fmt::format("PUBLISH failed without a fault: {}", outcome->error));
    }
  }

  void Receive(size_t id) {
    Sent& sent = all_.sent_.at(id);
    if (!sent.receivers.insert(number_).second) {
      world_.Problem(fmt::format("message {} arrived twice", id));
    }
    size_t& newest = newest_[{sent.publisher, sent.gid}];
    // A feed sends to any group once the named one has left.
    // It changes brokers already when the group begins to leave, and does not wait for a proxy that
    // a fault has stalled.
    const bool excused =
        world_.IsRetired(sent.gid) || (id < all_.reliable_from_ && all_.sent_[newest].rerouted);
    if (id < newest && !excused) {
      world_.Problem(fmt::format("message {} arrived after message {}", id, newest));
    }
    newest = std::max(newest, id);
    if (sent.rerouted) return;
    size_t& last = unbroken_.try_emplace({sent.publisher, sent.gid}, id).first->second;
    NoteOwed(last, id);
    last = std::max(last, id);
  }

  // No gap was reported since message `last`, so this subscriber must get all later ones of the
  // same publisher and group, up to `end`.
  void NoteOwed(size_t last, size_t end) {
    const Sent& first = all_.sent_[last];
    for (size_t id = last + 1; id < end; ++id) {
      const Sent& sent = all_.sent_[id];
      if (sent.publisher == first.publisher && sent.gid == first.gid && !sent.rerouted) {
        owed_.push_back(id);
      }
    }
  }

  Messages& all_;
  World& world_;
  const size_t number_;
  testing::FakeClock clock_;
  const std::unique_ptr<testing::SimExecutor> executor_;
  SimBrokerLinks links_;
  pubsub::Feed feed_;
  std::shared_ptr<const shard::SlotTable> table_;
  CatalogFollower follower_;
  int probes_ = 0;
  std::set<uint64_t> seen_leaving_;
  std::map<std::pair<size_t, uint64_t>, size_t> newest_;    // received, by publisher and group
  std::map<std::pair<size_t, uint64_t>, size_t> unbroken_;  // the same since the last gap
  std::vector<size_t> owed_;
};

Messages::Messages(World& world, Cluster& cluster) : world_(world), cluster_(cluster) {}

Messages::~Messages() = default;

void Messages::Start() {
  for (const auto& proxy : cluster_.proxies()) {
    nodes_.push_back(std::make_unique<Node>(*this, nodes_.size(), proxy->endpoint()));
  }
}

// Each publisher counts on its own: one may have chosen another broker for a group that was
// leaving.
bool Messages::AllAreConnected() const {
  std::map<uint64_t, std::set<size_t>> publishers;  // that reach everybody, by group
  for (size_t id = probes_from_.value(); id < sent_.size(); ++id) {
    const Sent& sent = sent_[id];
    if (sent.receivers.size() == nodes_.size()) publishers[sent.gid].insert(sent.publisher);
  }
  const auto& groups = world_.catalog.groups();
  return std::all_of(groups.begin(), groups.end(), [&](const catalog::Group& group) {
    return publishers[group.gid()].size() == nodes_.size();
  });
}

void Messages::Rely() {
  probes_from_.reset();
  reliable_from_ = sent_.size();
}

void Messages::CheckDelivered() const {
  for (const auto& node : nodes_) node->CheckGaps();
  for (size_t id = reliable_from_; id < sent_.size(); ++id) {
    if (sent_[id].receivers.size() == nodes_.size()) continue;
    return world_.Problem(
        fmt::format("message {} through group {} was lost without a fault", id, sent_[id].gid));
  }
}

}  // namespace kdb::sim
