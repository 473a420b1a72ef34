#include "pkg/testing/sim/producer.h"

#include <fmt/format.h>

namespace kdb::sim {

void Producer::Step() {
  const Pool pool = AnySharedPool();
  if (random_.OneIn(6)) return ChangeLargeKey(pool);
  Words keys = SharedQueues(pool);
  std::erase(keys, kMoveTarget);
  const QueueKey key{pool, keys[random_.Uniform(keys.size())]};
  Push(key, NewElements(random_.OneIn(30) ? 10 + random_.Uniform(20) : 1));
}

void Producer::Reply(const QueueKey& key) {
  const Words elements = NewElements(1);
  replies_.emplace_back(key, elements.front());
  Push(key, elements);
}

std::shared_ptr<const Producer::TakenPush> Producer::PushAndTake(const QueueKey& key) {
  auto as_script = [](Words args) {
    args.insert(args.begin(), {"eval", "return redis.call(ARGV[1], KEYS[1], unpack(ARGV, 3))", "1",
                               std::string(args[1])});
    return args;
  };
  const Words elements = NewElements(1);
  world_.elements.Offered(elements.front(), key.pool, world_.loop.Now().count());
  const std::vector<Words> takers = {
      {"del", key.name},
      {"pexpire", key.name, "1"},
      {key.pool.lists ? "rpop" : "zpopmax", key.name},
      {key.pool.lists ? "ltrim" : "zremrangebyscore", key.name, key.pool.lists ? "1" : "0", "9"}};
  const Words& taker = takers[random_.Uniform(takers.size())];
  std::vector<Words> pipeline = {PushCommand(key, elements), taker};
  for (Words& command : pipeline) {
    if (random_.OneIn(3)) command = as_script(std::move(command));
  }
  const auto push = std::make_shared<TakenPush>(TakenPush{taker.front()});
  auto on_reply = [push, replies = std::make_shared<int>()](const resp::Reply& reply) {
    if (++*replies == 1) push->failed = IsError(reply);
  };
  // This write tells the proxy the group's log time. No op is held near its deadline, and an old
  // estimate could put the deadline there.
  Send(key.pool.database, {"del", key.name},
       [this, database = key.pool.database, pipeline, on_reply](const resp::Reply&) {
         SendPipeline(database, pipeline, on_reply);
       });
  return push;
}

std::vector<QueueKey> Producer::UnreadReplies() const {
  std::vector<QueueKey> keys;
  for (const auto& [key, element] : replies_) {
    if (!world_.elements.WasDelivered(element)) keys.push_back(key);
  }
  return keys;
}

void Producer::Push(const QueueKey& key, const Words& elements) {
  ElementLedger& ledger = world_.elements;
  for (const std::string& element : elements) {
    ledger.Offered(element, key.pool, world_.loop.Now().count());
  }
  Send(key.pool.database, PushCommand(key, elements),
       [&ledger, elements](const resp::Reply& reply) {
         if (IsUnknown(reply)) return;
         for (const std::string& element : elements) {
           IsError(reply) ? ledger.Refused(element) : ledger.Pushed(element);
         }
       });
}

void Producer::ChangeLargeKey(Pool pool) {
  const QueueKey key{pool, pool.lists ? kLargeList : kLargeSet};
  if (!random_.OneIn(3)) return Send(pool.database, PushCommand(key, NewElements(25)));
  if (random_.OneIn(2)) return Send(pool.database, {"del", key.name});
  const uint64_t first = random_.Uniform(10);
  if (!pool.lists) {
    return Send(pool.database, {"zremrangebyrank", key.name, std::to_string(first), "-3"});
  }
  Send(pool.database, {"ltrim", key.name, std::to_string(first), std::to_string(first + 5)});
}

// With so few scores, equal ones span several leaves.
Words Producer::PushCommand(const QueueKey& key, const Words& elements) {
  Words args{!key.pool.lists ? "zadd" : random_.OneIn(2) ? "lpush" : "rpush", key.name};
  for (const std::string& element : elements) {
    if (!key.pool.lists) args.push_back(std::to_string(random_.Uniform(3)));
    args.push_back(element);
  }
  return args;
}

// Some are larger than a small page.
Words Producer::NewElements(uint64_t count) {
  Words elements;
  for (uint64_t i = 0; i < count; ++i) {
    elements.push_back(fmt::format("[{}.{}]", name_, ++elements_));
    if (random_.OneIn(8)) elements.back().append(random_.Uniform(200), '.');
  }
  return elements;
}

}  // namespace kdb::sim
