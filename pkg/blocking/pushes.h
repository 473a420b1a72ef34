// Finds the pushes of an op, so that the pops of blocked clients can follow them.
#pragma once

#include <cstddef>
#include <string>

#include "absl/functional/function_ref.h"
#include "pkg/routing/shard_op.h"

namespace kdb::blocking {

struct Push {
  std::string signal;        // names the key and its type: redis::SignalName
  size_t elements = 1;       // an estimate from the arguments
  bool conditional = false;  // it may well add nothing, like LPUSHX, LMOVE or any push after WATCH
};

// Leaves out scripts, RENAME and the like, whose arguments do not tell what they push. It also
// leaves out BLMOVE, so a try is never a push.
void ForEachPush(const routing::ShardOp& op, absl::FunctionRef<void(Push)> visit);

}  // namespace kdb::blocking
