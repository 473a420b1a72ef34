// Tells which of a router's queues a command needs, and how full each queue is.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "pkg/routing/groups.h"
#include "pkg/routing/ops/live_ops.h"

namespace kdb::routing {

// A command that has not started. The views need not outlive the call that gets them.
struct NextCommand {
  const redis::Command* command = nullptr;  // null for a transaction
  std::span<const std::string_view> args = {};
  uint8_t database = 0;
  std::span<const QueuedCommand> transaction = {};
  size_t bytes = 0;        // as the client sent it
  bool pipelined = false;  // earlier commands of the client have no reply yet
};

struct QueueId {
  enum Kind : uint8_t {
    kReads,
    kWrites,
    // The other kinds stand for the router's memory.
    kPipelined,  // is full above half of max-queued; with a gid, it waits for a closed slot
    kUnbounded,  // is full above max-queued; for commands that would wait outside a group's queue
    kAnswered,   // is never full; a client comes here from kPipelined when it has all its replies
  };

  bool operator==(const QueueId&) const = default;
  bool operator<(const QueueId& other) const {
    return gid != other.gid ? gid < other.gid : kind < other.kind;
  }

  Kind kind = kReads;
  uint64_t gid = 0;
};

// Not thread-safe. Loads are sums of ShardOp::room.
class Queues {
 public:
  struct Need {
    QueueId queue;
    shard::Slot slot = 0;  // for the text of a -TIMEOUT
  };

  // The references outlive this object.
  Queues(const RouterOptions& options, const SlotRoutes& routes, const Groups& groups,
         const LiveOps& live)
      : options_(options), routes_(routes), groups_(groups), live_(live) {}

  // The result is valid until the next call.
  std::span<const Need> NeedsOf(const NextCommand& next);
  size_t LoadOf(QueueId queue) const;
  // A queue with this load is full.
  size_t limit() const { return 2 * options_.max_batch_bytes; }
  bool AnyGroupIsFull() const { return groups_.LargestLoad() >= limit(); }
  bool memory_is_short() const { return live_.bytes() > options_.max_queued_bytes / 2; }
  // Returns the error for a command that has waited for `need` until its deadline.
  std::string TimeoutTextOf(const Need& need) const;

 private:
  void AddCommand(const redis::Command& command, std::span<const std::string_view> args,
                  uint8_t database, QueueId::Kind kind);
  void AddSlot(shard::Slot slot, QueueId::Kind kind);
  void Add(const Need& need);

  const RouterOptions& options_;
  const SlotRoutes& routes_;
  const Groups& groups_;
  const LiveOps& live_;
  std::vector<Need> needs_;
  std::vector<int> positions_;
};

}  // namespace kdb::routing
