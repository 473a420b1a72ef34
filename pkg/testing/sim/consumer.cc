#include "pkg/testing/sim/consumer.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <utility>

#include "pkg/redis/databases.h"

namespace kdb::sim {
namespace {

// A consumer without a timeout leaves after this long: its element may never come.
constexpr std::chrono::seconds kConsumerPatience{3};

}  // namespace

Consumer::Consumer(World& world, SimProxy& proxy, uint64_t id, AskForReply ask)
    : QueueUser(world, proxy, fmt::format("{}pop{}", proxy.name(), id)),
      id_(id),
      ask_(std::move(ask)) {}

void Consumer::Step() {
  if (blocked()) return;
  if (random_.OneIn(5)) return AwaitReply();
  const Pool pool = AnySharedPool();
  const char* timeout = random_.OneIn(4) ? "0" : random_.OneIn(2) ? "0.002" : "0.2";
  if (pool.lists && random_.OneIn(4)) {
    return Block(pool, {"blmove", kMoveSource, kMoveTarget, "left", "right", timeout});
  }
  Words args{!pool.lists ? "bzpopmin" : random_.OneIn(2) ? "blpop" : "brpop"};
  const Words keys = SharedQueues(pool);
  const uint64_t first = random_.Uniform(keys.size());
  for (uint64_t i = 0, n = 1 + random_.Uniform(keys.size()); i < n; ++i) {
    args.push_back(keys[(first + i) % keys.size()]);
  }
  args.emplace_back(timeout);
  Block(pool, std::move(args));
}

// The key is not in database 0, whose size the other clients check.
QueueKey Consumer::BlockOnNewKey() {
  const auto database = static_cast<uint8_t>(1 + random_.Uniform(redis::kDatabases - 1));
  QueueKey key{{database, random_.OneIn(2)}, fmt::format("{}.{}", name_, ++replies_)};
  Block(key.pool, {key.pool.lists ? "blpop" : "bzpopmin", key.name, "0"});
  return key;
}

// Nobody else pops from the key, so nothing hides a lost signal. The push often races with the
// key's registration.
void Consumer::AwaitReply() {
  const QueueKey key = BlockOnNewKey();
  const auto delay = UpTo(std::chrono::milliseconds(random_.OneIn(4) ? 500 : 10));
  world_.loop.After(delay, [this, key] {
    if (!stopped()) ask_(key);
  });
}

void Consumer::Block(Pool pool, Words args) {
  world_.trace.Note(name_, "database {}: {}", pool.database, fmt::join(args, " "));
  const std::vector<std::string_view> views(args.begin(), args.end());
  auto request = std::make_shared<const blocking::Request>(
      *redis::FindCommand(args[0]), views,
      routing::ClientMode(resp::Version::kResp2, pool.database));
  call_ = std::make_shared<const Blocked>(
      Blocked{pool, std::move(args), std::move(request), proxy_.life(), world_.loop.Now()});
  auto done = [this, call = call_](std::string reply, Clock::Duration) {
    proxy_.executor().Post([this, call, reply = std::move(reply)] { OnReply(call, reply); });
  };
  proxy_.executor().Post([this, request = call_->request, done] {
    proxy_.blocked().waiters().Block(id_, request, done);
  });
  LeaveLater();
}

// Those that leave at once often have a try under way.
void Consumer::LeaveLater() {
  const bool at_once = random_.OneIn(6);
  if (!at_once && has_timeout()) return;
  const auto delay = at_once ? UpTo(std::chrono::milliseconds(10)) : kConsumerPatience;
  world_.loop.After(delay, [this, call = call_] {
    if (call == call_ && !stopped()) Leave();
  });
}

void Consumer::Leave() {
  if (!blocked() || !proxy_.running()) return;
  world_.trace.Note(name_, "leaves");
  call_ = nullptr;
  proxy_.executor().Post([this] { proxy_.blocked().waiters().Cancel(id_); });
}

void Consumer::OnReply(const BlockedRef& call, const std::string& bytes) {
  if (call != call_) return proxy_.blocked().waiters().PutBack(call->request, bytes);
  call_ = nullptr;
  const resp::Reply reply = Read(call->args, call->began, bytes);
  if (blocking::FoundNothing(bytes)) return CheckTimeWasUp(*call);
  if (IsError(reply)) return;
  if (call->args[0] == "blmove") return world_.elements.Moved(reply.text);
  proxy_.blocked().Deliver(std::string(reply.elements.at(1).text));
}

// A proxy's clock may run 5 % fast.
void Consumer::CheckTimeWasUp(const Blocked& call) {
  const std::chrono::milliseconds timeout(call.request->timeout_ms());
  if (timeout.count() != 0 && 10 * (world_.loop.Now() - call.began) >= 9 * timeout) return;
  world_.Problem(fmt::format("{} got nil before its timeout", fmt::join(call.args, " ")));
}

std::vector<QueueKey> Consumer::AwaitedKeys() const {
  std::vector<QueueKey> keys;
  for (size_t i = 0; i < call_->request->keys(); ++i) {
    keys.push_back({call_->pool, std::string(call_->request->key(i))});
  }
  return keys;
}

}  // namespace kdb::sim
