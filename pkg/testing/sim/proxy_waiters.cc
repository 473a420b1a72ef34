#include "pkg/testing/sim/proxy_waiters.h"

#include <algorithm>
#include <utility>

#include "pkg/redis/table/limit_rows.h"
#include "pkg/resp/reply_reader.h"
#include "pkg/testing/sim/drawn/table_client.h"

namespace kdb::sim {

ProxyWaiters::ProxyWaiters(const Parts& parts)
    : parts_(parts),
      links_(parts.world, parts.endpoint, parts.executor, BrokerKind::kSignals),
      waiters_({*this, *this, /*receiver=*/0, /*proxy=*/parts.world.loop.random().Next(),
                parts.executor, parts.clock, parts.metrics}),
      feed_({.deadline = parts.world.scenario.router.deadline}, links_, parts.executor, parts.clock,
            Random(parts.world.loop.random().Next()), {&waiters_}) {}

ProxyWaiters::~ProxyWaiters() {
  ElementLedger& ledger = parts_.world.elements;
  for (const std::string& element : held_) ledger.Excuse(element);
  for (const std::weak_ptr<const Pool>& pop : pops_) {
    if (const auto pool = pop.lock()) ledger.Doubt(*pool);
  }
}

void ProxyWaiters::Deliver(const std::string& element) {
  Release(element);
  parts_.world.elements.Delivered(element);
}

void ProxyWaiters::Release(const std::string& element) {
  if (const auto held = held_.find(element); held != held_.end()) held_.erase(held);
}

// BLMOVE is not watched: nothing excuses the loss of its element. Drawn keys have no ledger.
void ProxyWaiters::Submit(const redis::Command& command, const std::vector<std::string_view>& args,
                          routing::ClientMode mode, routing::ClientHandle& client,
                          routing::ReplyDone done) {
  if (!redis::Writes(command) || std::ranges::any_of(args, IsDrawnKey)) {
    return parts_.router.Submit(command, args, mode, client, std::move(done));
  }
  if (command.timeout_at == 0) {
    done = WatchPutBack(std::string(args.back()), std::move(done));
  } else if (redis::PopsKeysApart(command)) {
    done = WatchPop({mode.database, command.pop != redis::Pop::kScored}, std::move(done));
  }
  parts_.router.Submit(command, args, mode, client, std::move(done));
}

routing::ReplyDone ProxyWaiters::WatchPop(Pool pool, routing::ReplyDone done) {
  auto pop = std::make_shared<const Pool>(pool);
  std::erase_if(pops_, [](const auto& earlier) { return earlier.expired(); });
  pops_.push_back(pop);
  return [this, pop = std::move(pop), done = std::move(done)](routing::Reply answer) mutable {
    const resp::Reply reply = resp::ReadReply(answer.bytes).value();
    if (answer.kind == routing::ReplyKind::kUnknown) parts_.world.elements.Doubt(*pop);
    if (!reply.elements.empty()) {
      held_.emplace(reply.elements.at(1).text);
      parts_.world.elements.Received(reply.elements.at(1).text);
    }
    pop.reset();
    done(std::move(answer));
  };
}

routing::ReplyDone ProxyWaiters::WatchPutBack(std::string element, routing::ReplyDone done) {
  return
      [this, element = std::move(element), done = std::move(done)](routing::Reply reply) mutable {
        World& world = parts_.world;
        const bool ran = reply.bytes.starts_with(':');
        // A put-back has no deadline, so only a lost session leaves it in doubt.
        const bool unknown = reply.kind == routing::ReplyKind::kUnknown &&
                             !reply.bytes.starts_with("-UNKNOWN no answer");
        world.trace.Note("waiters", "{} {:.20}", ran ? "put back" : "cannot put back", element);
        if (ran) ++world.put_backs;
        if (unknown) world.elements.Excuse(element);
        if (ran || unknown) Release(element);
        done(std::move(reply));
      };
}

// Posted, because a proxy's feed has a thread of its own. A killed proxy drops its tasks.
void ProxyWaiters::Subscribe(const pubsub::Ticket& ticket, pubsub::Changes changes) {
  parts_.executor.Post(
      [this, ticket, changes = std::move(changes)] { feed_.Subscribe(ticket, changes); });
}

void ProxyWaiters::Submit(const pubsub::Ticket& ticket, uint64_t gid, pubsubpb::Request request) {
  parts_.executor.Post([this, ticket, gid, request = std::move(request)]() mutable {
    feed_.Submit(ticket, gid, std::move(request));
  });
}

}  // namespace kdb::sim
