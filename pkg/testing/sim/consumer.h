// Pops from the queues (queues.h) with one blocking command at a time, as proxy::Session does.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "pkg/blocking/waiters.h"
#include "pkg/testing/sim/queue_user.h"

namespace kdb::sim {

// As QueueUser says.
class Consumer final : public QueueUser {
 public:
  // Has a producer push one element to the key.
  using AskForReply = std::function<void(const QueueKey&)>;
  // `id` is unique among the consumers of a proxy.
  Consumer(World& world, SimProxy& proxy, uint64_t id, AskForReply ask);

  // Whether its command has no reply yet.
  bool blocked() const { return call_ != nullptr && call_->proxy_life == proxy_.life(); }
  // These two are for a blocked consumer.
  bool has_timeout() const { return call_->request->timeout_ms() != 0; }
  std::vector<QueueKey> AwaitedKeys() const;
  // Waits without a timeout for a key that no other client uses.
  QueueKey BlockOnNewKey();
  // Closes its connection, if it is blocked.
  void Leave();

 private:
  struct Blocked {
    Pool pool;
    Words args;
    blocking::Waiters::RequestRef request;
    uint64_t proxy_life;
    testing::SimLoop::Duration began;
  };
  // Shared with the tasks that may follow the consumer's departure.
  using BlockedRef = std::shared_ptr<const Blocked>;

  void Step() override;
  void AwaitReply();
  void Block(Pool pool, Words args);
  void LeaveLater();
  void OnReply(const BlockedRef& call, const std::string& bytes);
  void CheckTimeWasUp(const Blocked& call);

  const uint64_t id_;
  const AskForReply ask_;
  BlockedRef call_;
  uint64_t replies_ = 0;
};

}  // namespace kdb::sim
