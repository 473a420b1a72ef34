#include "pkg/pubsub/feed.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "pkg/pubsub/limits.h"
#include "pkg/shard/rescues.h"

namespace kdb::pubsub {
namespace {

constexpr std::chrono::milliseconds kTick{100};

}  // namespace

Feed::Feed(const FeedOptions& options, BrokerLinks& links, Executor& executor, const Clock& clock,
           Random random, std::vector<Receiver*> receivers)
    : options_(options),
      links_(links),
      executor_(executor),
      clock_(clock),
      random_(random),
      receivers_(std::move(receivers)),
      subscriptions_(receivers_.size()),
      happenings_(receivers_.size()) {
  Tick();
}

void Feed::SetCatalog(const shard::SlotTable& table) {
  const std::vector<uint64_t>& serving = table.serving_groups();
  DropAbandoned(table.catalog());
  for (const catalog::Group& listed : table.catalog().groups()) {
    if (shard::IsAbandoned(table.catalog(), listed.gid())) continue;
    const bool serves = std::binary_search(serving.begin(), serving.end(), listed.gid());
    const bool joined =
        listed.state() == catalog::Group::JOINED || listed.state() == catalog::Group::LEAVING;
    if (serves || joined) Join(listed, serves);
  }
  for (auto& [gid, group] : groups_) {
    if (table.group(gid) != nullptr || group.left_at.has_value()) continue;
    group.serves = false;
    group.leaving = true;
    group.left_at = clock_.Monotonic();
  }
  NoteAwaited();
  DropLeft();
  PlaceHeld();
  AnswerWaiters();
}

void Feed::Join(const catalog::Group& listed, bool serves) {
  Group& group = groups_[listed.gid()];
  if (group.feed == nullptr) {
    group.feed = std::make_unique<GroupFeed>(
        listed.gid(), options_.deadline,
        GroupFeed::Parts{.links = links_, .executor = executor_, .clock = clock_, .owner = *this},
        Random(random_.Next()));
  }
  group.serves = serves;
  group.leaving = listed.state() == catalog::Group::LEAVING;
  group.feed->SetMembers(shard::MemberAddressesOf(listed), shard::LeaderAddressOf(listed));
}

void Feed::DropLeft() {
  std::erase_if(groups_, [this](const auto& entry) {
    const Group& group = entry.second;
    if (!group.left_at.has_value()) return false;
    if (group.feed->has_leader() && clock_.Monotonic() - *group.left_at < kLinger) return false;
    group.feed->Close(fmt::format(
        "TIMEOUT shard group {} has left the cluster; nothing was published", entry.first));
    return true;
  });
}

// Its slots may go back in time without any event. So this is a gap even if the group still
// answers.
void Feed::DropAbandoned(const catalog::Catalog& catalog) {
  const int before = std::exchange(abandoned_, catalog.abandoned_size());
  if (before == abandoned_ || groups_.empty()) return;
  std::erase_if(groups_, [&catalog](const auto& entry) {
    if (!shard::IsAbandoned(catalog, entry.first)) return false;
    entry.second.feed->Close(fmt::format(
        "CLUSTERDOWN shard group {} is in quorum-loss recovery; nothing was published. Try again",
        entry.first));
    return true;
  });
  OnHappening(Gap());
}

// --- Subscriptions.

void Feed::Subscribe(const Ticket& ticket, const Changes& changes) {
  ++change_;
  for (const Change& change : *changes) Count(ticket.receiver, change);
  FlushSoon();
  if (ticket.client == 0) return;
  waiters_.push_back({change_, ticket, clock_.Monotonic() + kSubscribePatience});
  AnswerWaiters();
}

void Feed::Count(size_t receiver, const Change& change) {
  auto& interests = interests_[change.kind];
  auto interest = interests.try_emplace(change.name, 0).first;
  const uint32_t subscribers = change.more ? ++interest->second : --interest->second;
  change.more ? ++subscriptions_[receiver] : --subscriptions_[receiver];
  for (const auto& [gid, group] : groups_) {
    if (group.feed->has_leader()) group.feed->AddInterest(change.kind, change.name, subscribers);
  }
  if (subscribers == 0) interests.erase(interest);
}

void Feed::OnLeader(GroupFeed& group) {
  for (int kind = 0; kind < static_cast<int>(interests_.size()); ++kind) {
    for (const auto& [name, subscribers] : interests_[kind]) {
      group.AddInterest(static_cast<pubsubpb::Kind>(kind), name, subscribers);
    }
  }
  group.Flush(change_);
}

void Feed::AnswerWaiters() {
  if (waiters_.empty()) return;
  uint64_t known = groups_.empty() ? 0 : UINT64_MAX;
  for (const auto& [gid, group] : groups_) {
    // A spare group that is down must not slow every SUBSCRIBE.
    const bool away = group.feed->LeaderlessFor(kSubscribePatience);
    if (group.left_at.has_value() || (!group.serves && away)) continue;
    known = std::min(known, group.feed->known());
  }
  const Clock::Duration now = clock_.Monotonic();
  while (!waiters_.empty()) {
    const Waiter& waiter = waiters_.front();
    if (waiter.change > known && waiter.deadline > now) return;
    for (const auto& [gid, group] : groups_) group.feed->TellWhenKnown(waiter.change);
    OnHappening(Outcome{.ticket = waiter.ticket});
    waiters_.pop_front();
    if (!std::exchange(confirmed_any_, true)) NoteAwaited();
  }
}

void Feed::NoteAwaited() {
  for (const auto& [gid, group] : groups_) {
    if (confirmed_any_ && group.serves) group.feed->NoteAwaited();
  }
}

// A cross-shard transaction signals at its home, which may be any of its groups. Other proxies may
// still reach that group, while this one goes on reading the keys of the others.
void Feed::RemindOfUnheardHomes() {
  const Clock::Duration now = clock_.Monotonic();
  auto serves = [](const auto& entry) { return entry.second.serves; };
  if (now < remind_at_ || std::ranges::count_if(groups_, serves) < 2) return;
  for (const auto& [gid, group] : groups_) {
    if (!group.serves) continue;
    if (!group.feed->LeaderlessFor(kGapPatience)) continue;
    remind_at_ = now + kGapPatience;
    return OnHappening(Listening());
  }
}

// --- Messages and queries.

void Feed::Submit(const Ticket& ticket, uint64_t gid, pubsubpb::Request request) {
  if (IsBareFence(request)) return SubmitFence(ticket, gid);
  // The publisher's next message may come from a script at another group. Signals have no order.
  request.set_fence(request.has_publish() && !IsSignal(request) && groups_.size() > 1);
  size_t bytes = held_bytes_;
  for (const auto& [_, group] : groups_) bytes += group.feed->bytes();
  if (bytes > 0 && bytes + request.ByteSizeLong() > kMaxPublishingBytes) {
    return OnHappening(Outcome{.ticket = ticket,
                               .error = "TIMEOUT too many messages are queued in this proxy; "
                                        "nothing was published. Try again later"});
  }
  if (IsSignal(request) && PassOn(/*gid=*/0, ticket, request)) return;
  Place({ticket, gid, std::move(request), clock_.Monotonic() + options_.deadline});
}

// An acknowledged write waits for it, so it does not wait for an election.
void Feed::SubmitFence(const Ticket& ticket, uint64_t gid) {
  const auto group = groups_.find(gid);
  if (group == groups_.end() || !group->second.feed->takes_fences()) {
    return OnHappening(Outcome{.ticket = ticket});
  }
  group->second.feed->Submit(ticket, BareFence());
  FlushSoon();
}

// A leaving group gets nothing, because its publishers wait until it is quiet.
bool Feed::PassOn(uint64_t gid, const Ticket& ticket, const pubsubpb::Request& request) {
  const auto next = std::find_if(groups_.upper_bound(gid), groups_.end(), [](const auto& entry) {
    return entry.second.feed->has_leader() && !entry.second.leaving;
  });
  if (next == groups_.end()) return false;
  next->second.feed->Submit(ticket, request);
  FlushSoon();
  return true;
}

GroupFeed* Feed::AnyGroup() {
  auto rank = [](const Group& group) { return std::pair(group.feed->has_leader(), group.serves); };
  const Group* best = nullptr;
  for (const auto& [gid, group] : groups_) {
    if (!group.leaving && (best == nullptr || rank(group) > rank(*best))) best = &group;
  }
  return best == nullptr ? nullptr : best->feed.get();
}

// Brokers do not know of each other. So the next one gets messages only after the former one has
// answered all of its own, and these have had some time to reach the other proxies.
GroupFeed* Feed::BrokerOf(uint64_t gid) {
  uint64_t& broker = brokers_.try_emplace(gid, gid).first->second;
  const auto found = groups_.find(broker);
  const Group* former = found == groups_.end() ? nullptr : &found->second;
  if (former != nullptr && !former->leaving) return former->feed.get();
  GroupFeed* next = AnyGroup();
  if (next == nullptr) return former == nullptr || former->left_at ? nullptr : former->feed.get();
  if (former != nullptr && !former->feed->QuietFor(kHandOverPause)) return nullptr;
  broker = next->gid();
  return next;
}

void Feed::Place(Held held) {
  GroupFeed* group = nullptr;
  if (!held_gids_.contains(held.gid)) {
    group = held.request.has_query() ? AnyGroup() : nullptr;
    if (group == nullptr) group = BrokerOf(held.gid);
  }
  if (group != nullptr) {
    group->Submit(held.ticket, std::move(held.request));
    return FlushSoon();
  }
  held_gids_.insert(held.gid);
  held_bytes_ += held.request.ByteSizeLong();
  held_.push_back(std::move(held));
  if (AnyGroup() == nullptr || std::exchange(retry_posted_, true)) return;  // else SetCatalog tries
  auto retry = [this] {
    retry_posted_ = false;
    PlaceHeld();
  };
  executor_.PostAfter(kHandOverPause / 2, lifetime_.Guard(retry));
}

void Feed::PlaceHeld() {
  held_bytes_ = 0;
  held_gids_.clear();
  for (Held& held : std::exchange(held_, {})) Place(std::move(held));
}

void Feed::ExpireHeld() {
  for (; !held_.empty() && held_.front().deadline <= clock_.Monotonic(); held_.pop_front()) {
    held_bytes_ -= held_.front().request.ByteSizeLong();
    const std::string why =
        AnyGroup() == nullptr
            ? "no shard group owns any slot"
            : "a shard group that is being removed did not answer earlier messages";
    OnHappening(Outcome{.ticket = held_.front().ticket,
                        .error = "TIMEOUT " + why + "; nothing was published"});
  }
}

// --- What happens.

void Feed::OnHappening(Happening happening) {
  if (std::holds_alternative<Listening>(happening) && interests_[pubsubpb::SIGNAL].empty()) return;
  FlushSoon();
  if (const Outcome* outcome = std::get_if<Outcome>(&happening)) {
    const size_t receiver = outcome->ticket.receiver;
    return happenings_[receiver].push_back(std::move(happening));
  }
  for (size_t i = 0; i < receivers_.size(); ++i) {
    if (subscriptions_[i] > 0) happenings_[i].push_back(happening);
  }
}

void Feed::FlushSoon() {
  if (!std::exchange(flush_posted_, true)) executor_.Post(lifetime_.Guard([this] { Flush(); }));
}

void Feed::Flush() {
  flush_posted_ = false;
  for (const auto& [gid, group] : groups_) group.feed->Flush(change_);
  for (size_t i = 0; i < receivers_.size(); ++i) {
    if (!happenings_[i].empty()) receivers_[i]->Deliver(std::exchange(happenings_[i], {}));
  }
  options_.on_names({interests_[0].size(), interests_[1].size(), interests_[2].size()});
}

void Feed::Tick() {
  for (const auto& [gid, group] : groups_) group.feed->Tick();
  DropLeft();
  AnswerWaiters();
  ExpireHeld();
  RemindOfUnheardHomes();
  executor_.PostAfter(kTick, lifetime_.Guard([this] { Tick(); }));
}

}  // namespace kdb::pubsub
