// Reads of one group whose replies were dropped because the proxy had no room (reply_room.h). They
// stay in kReading, as if the group's answer were late, so their clients' later ops wait.
#pragma once

#include <cstddef>
#include <cstdint>
#include <list>
#include <vector>

#include "pkg/routing/reply_room.h"
#include "pkg/routing/shard_op.h"

namespace kdb::routing {

// Not thread-safe.
class HeldReads {
 public:
  // `room` outlives the object. Null: all replies are taken.
  explicit HeldReads(ReplyRoom* room) : room_(room) {}
  ~HeldReads() { TakeAll(); }
  HeldReads(const HeldReads&) = delete;
  HeldReads& operator=(const HeldReads&) = delete;

  bool empty() const { return clients_.empty(); }
  // Takes `op`, which has a reply of `reply_bytes` in read batch `batch`, unless that reply may go
  // to its client. It also takes the client's later reads of that batch, to keep their order.
  bool Holds(OpPtr& op, uint64_t batch, size_t reply_bytes);
  // Returns those that have room now, or are unwanted, each client's in order.
  std::vector<OpPtr> TakeReady();
  std::vector<OpPtr> TakeAll();

 private:
  struct OfClient {
    uint64_t batch;
    size_t reply_bytes;  // of the first op
    std::vector<OpPtr> ops;
  };

  bool Claim(ShardOp& op, size_t reply_bytes, bool others_first);
  std::list<OfClient>::iterator Take(std::list<OfClient>::iterator client, std::vector<OpPtr>* out);

  ReplyRoom* const room_;
  std::list<OfClient> clients_;  // oldest first
};

}  // namespace kdb::routing
