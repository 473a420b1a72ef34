// The limits that decide the results of log entries.
#pragma once

#include <cstddef>
#include <cstdint>

#include "pkg/exec/executor.h"
#include "pkg/script/prices/limits.h"

namespace kdb::kv {

// These values are part of every apply level so far, so no setting changes them: a new value needs
// a new level. Only tests pass smaller ones, and they pass the same to every replica.
struct Rules {
  exec::Limits limits = {};
  // Once a batch has used this much, its other ops are deferred to a later entry.
  size_t batch_budget_bytes = 4 << 20;  // written, published and replied
  int64_t batch_budget_steps = 10'000'000;
  // A session stores this many replies, and always its newest (kRepliesAlwaysKept).
  size_t session_window_batches = 64;
  size_t session_window_bytes = 4 << 20;
  // A logged batch has room for two of the largest replies. It may exceed that by one value.
  size_t max_batch_reply_bytes = 256 << 20;
  // Bounds the values that a logged batch writes; a command that begins below it is executed whole.
  // A few bytes can write a large value (SETRANGE, EXPIRE), and all is in memory at once.
  size_t max_batch_written_bytes = 128 << 20;
  size_t garbage_pages_per_step = 4096;
  script::Limits scripts = {};
};

}  // namespace kdb::kv
