// The settings of a router, and those of a client's connection.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>

#include "pkg/resp/reply_writer.h"
#include "pkg/routing/scripts/script_hints.h"
#include "pkg/routing/shard_op.h"

namespace kdb::routing {

struct RouterOptions {
  std::chrono::milliseconds deadline{10000};  // of a command; beyond, it is answered
  size_t max_batch_ops = 512;
  size_t max_batch_bytes = 256 << 10;   // or one op
  int max_batches_in_flight = 2;        // per session; at most kv::kRepliesAlwaysKept
  size_t max_queued_bytes = 64 << 20;   // of all ops; above half of it, pipelines wait
  size_t max_key_bytes = 1 << 20;       // of a key that a command may create
  size_t max_reply_bytes = SIZE_MAX;    // of one command, from all groups together
  ScriptTexts* script_texts = nullptr;  // of the process; outlives the router. Null: none are kept
  ReplyRoom* reply_room = nullptr;      // the same. Null: replies take any memory
  TryPauses try_pauses = {};
  bool strict_order = false;     // every op meets all earlier ops of its client
  bool atomic_multi_key = true;  // false: MSET, MGET and their like are cut by group
  bool ordered_deletes = true;   // a delete meets all earlier writes of its client
  // Gets an op that may wake a client, when it is first queued for a group's log. A write that it
  // submits to that group comes directly after the op. Ops that were parked are left out.
  std::function<void(const ShardOp&)> on_push = nullptr;
};

// The settings of a client's connection that its commands depend on.
struct ClientMode {
  // NOLINTNEXTLINE(google-explicit-constructor)
  ClientMode(resp::Version version, uint8_t database = 0) : version(version), database(database) {}

  resp::Version version;
  uint8_t database;
  // Only for a command or a transaction with a script. It need not outlive the call that gets it.
  const ScriptUser* user = nullptr;
  uint64_t writer = 0;  // wire::Op::writer
};

}  // namespace kdb::routing
