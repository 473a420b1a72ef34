// The thread on which a proxy process has its feed.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "pkg/base/clock.h"
#include "pkg/net/loop.h"
#include "pkg/pubsub/feed.h"
#include "pkg/pubsub/frame_broker_link.h"

namespace kdb::pubsub {

// Thread-safe, but for Start and Stop.
class FeedThread final : public Uplink {
 public:
  // `client` names this proxy in the servers' logs. `clock` outlives it.
  FeedThread(std::string client, const Clock& clock, tls::Policy tls = {});
  ~FeedThread() override { Stop(); }

  // `receivers` outlive Stop.
  void Start(const FeedOptions& options, uint64_t seed, std::vector<Receiver*> receivers);
  // Receivers hear nothing any more, and tasks are dropped.
  void Stop();

  void SetCatalog(std::shared_ptr<const shard::SlotTable> table);
  void Subscribe(const Ticket& ticket, Changes changes) override;
  void Submit(const Ticket& ticket, uint64_t gid, pubsubpb::Request request) override;

 private:
  // Runs `task` on the thread, unless it has stopped.
  void Post(absl::AnyInvocable<void(Feed& feed)> task);

  const Clock& clock_;
  net::Loop loop_;
  // The loop's.
  FrameBrokerLinks links_;
  std::unique_ptr<Feed> feed_;
};

}  // namespace kdb::pubsub
