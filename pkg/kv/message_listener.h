// Who takes the messages that executed entries make for subscribers (pkg/exec/outbox.h).
#pragma once

#include <cstdint>
#include <vector>

#include "pkg/exec/outbox.h"
#include "pkg/raft/types.h"

namespace kdb::kv {

// Called on the apply thread; must not block.
class MessageListener {
 public:
  virtual ~MessageListener() = default;
  // Whether messages of entries of `term` are wanted.
  virtual bool Wants(raft::Term term) const = 0;
  // Whether some proxy wants the names of changed keys.
  virtual bool WantsChangedKeys() const { return false; }
  // Gets them in order, before the entries' results go out. `dropped` counts those that were lost
  // because there were too many.
  virtual void OnMessages(std::vector<exec::Outbox::Message> messages, uint64_t dropped) = 0;
  // The log has reached `term`: all messages of earlier terms were handed over.
  virtual void OnTerm(raft::Term term) = 0;
};

}  // namespace kdb::kv
