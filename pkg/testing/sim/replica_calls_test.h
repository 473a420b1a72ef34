// Calls to a server::KvReplica by tests that have no proxy.
#pragma once

#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "pkg/base/check.h"
#include "pkg/shard/slot.h"
#include "pkg/testing/sim_loop.h"
#include "pkg/wire/batch.h"

namespace kdb::sim {

// What `call` gives to the callback that it is called with.
template <typename T, typename Call>
T Await(testing::SimLoop& loop, Call call) {
  auto result = std::make_shared<std::optional<T>>();  // shared with a callback that may be late
  call([result](T value) { *result = std::move(value); });
  KDB_CHECK(loop.RunUntil([&] { return result->has_value(); }, std::chrono::seconds(10)));
  return *std::move(*result);
}

// A batch of one command, whose key is its first argument. KEYS covers all slots.
inline std::string Encoded(const wire::BatchHeader& header, wire::CommandArgs args) {
  wire::BatchBuilder builder;
  wire::Op op;
  if (args[0] != "KEYS") op.slots.push_back(shard::SlotOf(args[1]));
  op.commands.push_back(std::move(args));
  builder.AddOp(op);
  return builder.Finish(header);
}

}  // namespace kdb::sim
