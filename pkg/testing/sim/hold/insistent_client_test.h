// The one client of a run that is written as a sequence of commands.
#pragma once

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "pkg/exec/keyspace/ordered_scan.h"
#include "pkg/testing/sim/cluster.h"
#include "pkg/testing/sim/queue_user.h"

namespace kdb::sim {

// Every command may be repeated, so it is sent until it is answered. The world runs meanwhile.
class InsistentClient {
 public:
  using Submit = std::function<void(routing::Router&, routing::ClientHandle&, routing::ReplyDone)>;

  InsistentClient(World& world, Cluster& cluster) : world_(world), cluster_(cluster) {}

  std::string Ask(const Words& args, uint8_t database = 0) {
    return Insist([args, database](routing::Router& router, routing::ClientHandle& order,
                                   routing::ReplyDone done) {
      const redis::Command* internal = exec::FindInternalCommand(args[0]);
      router.Submit(internal != nullptr ? *internal : *redis::FindCommand(args[0]),
                    {args.begin(), args.end()}, {resp::Version::kResp2, database}, order,
                    std::move(done));
    });
  }

  void Expect(const Words& args, std::string_view wanted, uint8_t database = 0) {
    const std::string reply = Ask(args, database);
    if (reply != wanted) world_.Problem(fmt::format("{} got {}", fmt::join(args, " "), reply));
  }

  // An error that lasts for a minute is the reply, and so is that of a full database.
  std::string Insist(const Submit& submit) {
    const auto end = world_.loop.Now() + std::chrono::minutes(1);
    std::string reply = Try(submit);
    while (reply.starts_with('-') && !reply.starts_with("-OOM database") &&
           world_.loop.Now() < end) {
      world_.loop.RunFor(std::chrono::milliseconds(100));
      reply = Try(submit);
    }
    return reply;
  }

 private:
  std::string Try(const Submit& submit) {
    SimProxy& proxy = *cluster_.proxies()[++tries_ % cluster_.proxies().size()];
    if (!proxy.running()) return "-the proxy is down";
    auto reply = std::make_shared<std::optional<std::string>>();  // the callback may outlive this
    proxy.executor().Post([&proxy, submit, reply] {
      auto order = std::make_unique<routing::ClientHandle>();
      routing::ClientHandle& client = *order;
      submit(proxy.router(), client,
             [reply, order = std::move(order)](std::string bytes) { *reply = std::move(bytes); });
    });
    auto over = [&, life = proxy.life()] {
      return reply->has_value() || !proxy.running() || proxy.life() != life;
    };
    world_.loop.RunUntil(over, std::chrono::minutes(1));
    return reply->value_or("-no answer");
  }

  World& world_;
  Cluster& cluster_;
  size_t tries_ = 0;
};

}  // namespace kdb::sim
