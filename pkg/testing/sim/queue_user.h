// The base of the producers and consumers of queues (queues.h), and of copiers (copies/copier.h).
#pragma once

#include <chrono>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "pkg/base/random.h"
#include "pkg/resp/reply_reader.h"
#include "pkg/testing/sim/sim_proxy.h"
#include "pkg/testing/sim/world.h"

namespace kdb::sim {

using Words = std::vector<std::string>;

struct QueueKey {
  Pool pool;
  std::string name;
};

// BLMOVE takes elements from one of the shared lists to another in the same slot.
inline constexpr char kMoveSource[] = "q0";
inline constexpr char kMoveTarget[] = "{q0}moved";
// A large list and a large sorted set whose elements nobody accounts for.
inline constexpr char kLargeList[] = "large-list";
inline constexpr char kLargeSet[] = "large-set";

// The keys that all producers and consumers use in a pool. kMoveTarget comes last.
Words SharedQueues(Pool pool);
// Database 0, or the one higher database that has shared queues in this scenario.
std::vector<Pool> SharedPools(const Scenario& scenario);

// A client of a proxy. Not thread-safe.
class QueueUser {
 public:
  // Both outlive it, and it outlives what it leaves in the loop.
  QueueUser(World& world, SimProxy& proxy, std::string name);
  virtual ~QueueUser() = default;

  // It takes steps until Stop, whenever its proxy runs.
  void Start();
  void Stop() { stopped_ = true; }

  // Sends a command on a connection of its own. `then` is not called if the proxy is killed first.
  using Then = std::function<void(const resp::Reply&)>;
  void Send(uint8_t database, Words args, Then then = {});
  // Sends commands on one connection, without waiting for their replies.
  void SendPipeline(uint8_t database, std::vector<Words> commands, Then then = {});

 protected:
  virtual void Step() = 0;
  // Whether its commands may get this error, besides those that any command may get.
  virtual bool MayFailWith(Troubles::Time /*began*/, std::string_view /*error*/) const {
    return false;
  }

  // The reply refers to `bytes`. An error that no fault explains is a problem of the world.
  resp::Reply Read(const Words& args, Troubles::Time began, const std::string& bytes);
  testing::SimLoop::Duration UpTo(testing::SimLoop::Duration longest);
  Pool AnySharedPool();
  bool stopped() const { return stopped_; }

  World& world_;
  SimProxy& proxy_;
  const std::string name_;
  Random random_;

 private:
  void ScheduleStep();

  bool stopped_ = true;
  bool scheduled_ = false;
};

inline bool IsError(const resp::Reply& reply) { return reply.type == resp::Reply::Type::kError; }
inline bool IsUnknown(const resp::Reply& reply) {
  return IsError(reply) && reply.text.starts_with("UNKNOWN ");
}

}  // namespace kdb::sim
