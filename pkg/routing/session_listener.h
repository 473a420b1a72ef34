// A GroupSession gives its ops back through this interface.
#pragma once

#include <cstdint>

#include "pkg/routing/shard_op.h"

namespace kdb::routing {

class SessionListener {
 public:
  virtual ~SessionListener() = default;

  // The group has answered the op. `result` points into a buffer that is gone afterwards.
  virtual void OnResult(OpPtr op, const wire::Result& result) = 0;
  // The session refuses to send the op, or to send it again.
  virtual void OnFailed(OpPtr op, Reply reply) = 0;
  // The group may have refused a logged op only because it had refused an earlier one.
  virtual void OnBlocked(OpPtr op) = 0;
  // The group has left the op for a later entry.
  virtual void OnDeferred(OpPtr op) = 0;
  // Nobody can know whether the op was executed.
  virtual void OnOutcomeUnknown(OpPtr op) = 0;
  // A read was not done, or its answer does not count.
  virtual void ReadAgain(OpPtr op) = 0;
  // Ends an op that is unwanted.
  virtual void Drop(OpPtr op) = 0;
  // The op's group has left the cluster, and has not executed it.
  virtual void Evict(OpPtr op) = 0;
  // Whether an op that was not executed has to go back behind older ones, with TakeBack.
  virtual bool MustWait(const ShardOp& op) const = 0;
  virtual void TakeBack(OpPtr op) = 0;

  // `op` was the last that fitted into an entry, so other clients go before its client.
  virtual void NoteTurn(const ShardOp& op) = 0;
  // Asks for a call of the session's Flush.
  virtual void WantFlush() = 0;
  // After HoldForResume: every earlier batch is answered.
  virtual void OnReadyToResume(uint64_t gid) = 0;
};

}  // namespace kdb::routing
