// The command streams of one process, a proxy or a mover, over the simulated network.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "pkg/routing/shard_link.h"
#include "pkg/testing/sim/excuses/link_watch.h"
#include "pkg/testing/sim/world.h"

namespace kdb::sim {

// Not thread-safe. It outlives its links.
class StreamLinks final : public routing::ShardLinkFactory {
 public:
  enum class User { kProxy, kMover };  // what a mover sends passes World::hold_back

  // `world` and `executor`, on which handlers are called, outlive it. So does `watch`, if any.
  StreamLinks(World& world, testing::EndpointId endpoint, testing::SimExecutor& executor, User user,
              LinkWatch* watch = nullptr)
      : world_(world), endpoint_(endpoint), executor_(executor), user_(user), watch_(watch) {}

  std::unique_ptr<routing::ShardLink> Connect(uint64_t gid, const std::string& address,
                                              routing::ShardLinkHandler& handler) override;
  void Break(const std::string& why);

 private:
  class Link;

  World& world_;
  const testing::EndpointId endpoint_;
  testing::SimExecutor& executor_;
  const User user_;
  LinkWatch* const watch_;
  std::vector<Link*> links_;  // open ones, oldest first
};

}  // namespace kdb::sim
