#include "pkg/testing/sim/queues.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "pkg/base/check.h"
#include "pkg/redis/databases.h"
#include "pkg/shard/database.h"
#include "pkg/testing/sim/kv_member.h"

namespace kdb::sim {
namespace {

constexpr uint64_t kConsumersPerProxy = 4;
// Without faults, a feed has found every leader long before, and every command has its reply.
constexpr std::chrono::seconds kQueueLimit{30};
constexpr std::chrono::milliseconds kLookEvery{500};
constexpr uint64_t kCalmDeliveries = 20;
constexpr int kShortLivedPushes = 4;
constexpr uint64_t kAllElements = 1'000'000;

}  // namespace

Queues::Queues(World& world, Cluster& cluster) : world_(world), cluster_(cluster) {
  if (!world.scenario.queues) return;
  auto ask = [this](const QueueKey& key) {
    producers_[world_.loop.random().Uniform(producers_.size())]->Reply(key);
  };
  for (const auto& proxy : cluster.proxies()) {
    producers_.push_back(std::make_unique<Producer>(world, *proxy, proxy->name() + "push"));
    for (uint64_t id = 1; id <= kConsumersPerProxy; ++id) {
      consumers_.push_back(std::make_unique<Consumer>(world, *proxy, id, ask));
    }
  }
}

size_t Queues::MostKeys(const Scenario& scenario) {
  if (!scenario.queues) return 0;
  constexpr size_t kLargeKeys = 2;
  return SharedQueues({.lists = true}).size() + SharedQueues({.lists = false}).size() + kLargeKeys;
}

void Queues::Start() {
  for (const auto& producer : producers_) producer->Start();
  for (const auto& consumer : consumers_) consumer->Start();
}

void Queues::Stop() {
  for (const auto& producer : producers_) producer->Stop();
  for (const auto& consumer : consumers_) consumer->Stop();
}

bool Queues::NoneSleeps() {
  const testing::SimLoop::Duration end = world_.loop.Now() + kQueueLimit;
  for (std::string sleeper; !(sleeper = FindSleeper()).empty(); world_.loop.RunFor(kLookEvery)) {
    if (world_.loop.Now() < end) continue;
    world_.Problem(sleeper);
    return false;
  }
  return true;
}

std::string Queues::FindSleeper() {
  for (const auto& consumer : consumers_) {
    if (!consumer->blocked()) continue;
    if (consumer->has_timeout()) return "a waiter sleeps beyond its timeout";
    for (const QueueKey& key : consumer->AwaitedKeys()) {
      int64_t exists = 0;
      auto note = [&exists](const resp::Reply& reply) { exists = reply.integer; };
      if (!Ask(key.pool.database, {"exists", key.name}, note)) return "a queue cannot be read";
      if (exists == 0) continue;
      return fmt::format("a waiter sleeps beside an element of {} in database {}", key.name,
                         key.pool.database);
    }
  }
  return "";
}

// Under faults, no command may have succeeded so far.
bool Queues::Finish(const std::vector<Call>& calls) {
  if (!world_.scenario.queues) return true;
  DismissConsumers();
  Start();
  const uint64_t goal = world_.elements.deliveries() + kCalmDeliveries;
  if (!world_.loop.RunUntil([&] { return world_.elements.deliveries() >= goal; }, kQueueLimit)) {
    world_.Problem("consumers get too few elements after all was healed");
  }
  Stop();
  if (!NoneSleeps()) return false;
  DismissConsumers();
  for (int i = 0; i < kShortLivedPushes && world_.problems.empty(); ++i) CheckShortLivedPush();
  Audit();
  EmptyAll();
  int64_t flushed = -1;
  for (const Call& call : calls) {
    if (call.args[0] == "flushall" && call.outcome != Outcome::kNothing) {
      flushed = std::max(flushed, call.ret);
    }
  }
  const bool sees_all_pops = ReplayLogs();
  for (std::string& problem : world_.elements.Check(flushed, sees_all_pops)) {
    world_.Problem(std::move(problem));
  }
  return world_.problems.empty();
}

// If a session expires in the apply round of its pop, the reply never reaches an engine.
bool Queues::ReplayLogs() {
  kv::ShardOptions options = world_.scenario.replica.shard;
  if (world_.scenario.backups) options.rules = {};  // as in KvMember
  bool whole = true;
  for (const auto& [gid, log] : world_.sent_logs) {
    const absl::Status status =
        log.Replay(world_.Watch(/*machine=*/0, gid, /*member=*/0).NewestApplied(), options,
                   [this](std::string_view result) { world_.elements.Logged(result); });
    KDB_CHECK(status.ok() || absl::IsNotFound(status), "{}", status.ToString());
    world_.trace.Note("queues", "replay of group {}: {}", gid, status.ToString());
    whole &= status.ok();
  }
  return whole;
}

// The first round waits for the last tries, the second for the elements that are put back.
void Queues::DismissConsumers() {
  for (const auto& consumer : consumers_) consumer->Leave();
  auto idle = [this] {
    return std::ranges::all_of(cluster_.proxies(),
                               [](const auto& proxy) { return proxy->router().idle(); });
  };
  auto holds = [](const auto& proxy) { return proxy->blocked().holds_elements(); };
  for (int round = 0; round < 2; ++round) {
    world_.loop.RunFor(std::chrono::milliseconds(1));  // for posted tasks
    if (!world_.loop.RunUntil(idle, kQueueLimit)) world_.Problem("a router does not come to rest");
  }
  if (!world_.loop.RunUntil([&] { return std::ranges::none_of(cluster_.proxies(), holds); },
                            kQueueLimit)) {
    world_.Problem("elements were lost: a proxy has not put one back");
  }
}

// A client counts as blocked once the leader knows of its key.
void Queues::CheckShortLivedPush() {
  Random& random = world_.loop.random();
  Consumer& consumer = *consumers_[random.Uniform(consumers_.size())];
  const QueueKey key = consumer.BlockOnNewKey();
  const std::string name =
      redis::SignalName(key.pool.database, key.name,
                        key.pool.lists ? redis::Awaited::kList : redis::Awaited::kSortedSet);
  const routing::Router& router = cluster_.proxies().front()->router();
  auto knows = [&](SimServer* server) {
    KvMember* member = server->kv();
    return member != nullptr && member->leads() &&
           member->self().gid == router.OwnerOf(shard::SlotOfDatabase(key.pool.database)) &&
           member->signals().feeds().broker().awaited().Has(name,
                                                            server->machine().clock.Monotonic());
  };
  if (!world_.loop.RunUntil([&] { return std::ranges::any_of(cluster_.servers(), knows); },
                            kQueueLimit)) {
    return world_.Problem("a leader does not learn of a blocked client");
  }
  const auto push = producers_[random.Uniform(producers_.size())]->PushAndTake(key);
  if (!world_.loop.RunUntil([&] { return push->failed || !consumer.blocked(); }, kQueueLimit)) {
    world_.Problem(fmt::format("a waiter has missed a push that a later {} took", push->taker));
  }
  if (push->failed) DismissConsumers();  // log time has stepped forward
}

void Queues::EmptyAll() {
  for (const Pool pool : SharedPools(world_.scenario)) {
    for (const std::string& name : SharedQueues(pool)) Empty({pool, name});
    Ask(pool.database, {"del", pool.lists ? kLargeList : kLargeSet});
  }
  for (const auto& producer : producers_) {
    for (const QueueKey& key : producer->UnreadReplies()) Empty(key);
  }
}

// A command can still fail here, when log time steps forward.
void Queues::Empty(const QueueKey& key) {
  auto take = [&](const resp::Reply& reply) {
    if (IsUnknown(reply)) world_.elements.Doubt(key.pool, kAllElements);
    const size_t stride = key.pool.lists ? 1 : 2;  // a score follows each member
    for (size_t i = 0; i < reply.elements.size(); i += stride) {
      world_.elements.Delivered(reply.elements[i].text);
    }
  };
  const Words args{key.pool.lists ? "lpop" : "zpopmin", key.name, std::to_string(kAllElements)};
  const testing::SimLoop::Duration end = world_.loop.Now() + kQueueLimit;
  for (; !Ask(key.pool.database, args, take); world_.loop.RunFor(kLookEvery)) {
    if (world_.loop.Now() >= end) return world_.Problem("a queue cannot be emptied");
  }
}

bool Queues::Ask(uint8_t database, Words args, const QueueUser::Then& then) {
  bool answered = false;
  bool succeeded = false;
  producers_.front()->Send(database, std::move(args), [&](const resp::Reply& reply) {
    answered = true;
    succeeded = !IsError(reply);
    if (then) then(reply);
  });
  world_.loop.RunUntil([&] { return answered; }, world_.scenario.router.deadline + kQueueLimit);
  KDB_CHECK(answered, "a command for a queue has no answer long after its deadline");
  return succeeded;
}

void Queues::CheckPages() {
  const Scenario& scenario = world_.scenario;
  if (!scenario.queues && !scenario.drawn && !scenario.copies && !scenario.has_bank() &&
      !scenario.has_deliveries()) {
    return;
  }
  const auto pause = std::chrono::seconds(1);
  const testing::SimLoop::Duration end = world_.loop.Now() + kQueueLimit;
  for (Leftovers left = Audit(); left.garbage + left.open_copies > 0; left = Audit()) {
    if (world_.loop.Now() >= end) {
      return world_.Problem(left.garbage > 0 ? "garbage is not collected" : "a copy stays open");
    }
    world_.loop.RunFor(pause);
  }
}

Leftovers Queues::Audit() {
  Leftovers left;
  for (const SimServer* server : cluster_.servers()) {
    if (server->kv() == nullptr) continue;
    const absl::StatusOr<Leftovers> found = AuditPages(server->kv()->engine());
    if (!found.ok()) {
      world_.Problem(std::string(found.status().message()));
      return {};
    }
    if (!server->leads()) continue;
    left.garbage += found->garbage;
    left.open_copies += found->open_copies;
  }
  return left;
}

}  // namespace kdb::sim
