// Finds out which key locks an op can meet.
#pragma once

#include <cstdint>

#include "pkg/shard/key_set.h"
#include "pkg/wire/batch.h"

namespace kdb::kv {

// Covers database 0, because only that has key locks. A script may also use other keys.
struct OpKeys {
  shard::KeySet named;       // by its commands and watches
  bool whole_slots = false;  // a command uses all keys of the op's slots
};

// Skips commands that a group at `level` cannot resolve.
OpKeys KeysOf(const wire::Op& op, uint32_t level);

}  // namespace kdb::kv
