// TIME, LASTSAVE, ROLE, WAIT and WAITAOF, which clients of a durable or replicated Redis use.
#include "pkg/proxy/commands/local_replication.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>

#include "pkg/proxy/commands/local_command.h"
#include "pkg/redis/parse.h"

namespace kdb::proxy {
namespace {

void Time(LocalCall& call) {
  const int64_t now_us = call.proxy.clock.WallMicros();
  call.reply.Array(2);
  call.reply.Bulk(std::to_string(now_us / 1'000'000));
  call.reply.Bulk(std::to_string(now_us % 1'000'000));
}

void LastSaveTime(LocalCall& call) {
  call.reply.Integer(call.proxy.info.last_save.Get(call.proxy.clock.WallMillis()).time_s);
}

// Every proxy takes writes, and its clients see no replicas.
void Role(LocalCall& call) {
  call.reply.Array(3);
  call.reply.Bulk("master");
  call.reply.Integer(0);
  call.reply.Array(0);
}

// An acknowledged write is synced on a majority, so there is nothing to wait for. The reply says at
// once how many replicas are certain to have it. A client that asks for none gets 0, as from a
// Redis without replicas, which is what INFO and ROLE describe.
template <bool kAof>
void Wait(LocalCall& call) {
  const std::optional<int64_t> local = kAof ? redis::ParseInteger(call.args[1]) : 0;
  const std::optional<int64_t> replicas = redis::ParseInteger(call.args[kAof ? 2 : 1]);
  const std::optional<int64_t> timeout = redis::ParseInteger(call.args.back());
  if (!local || !replicas) return call.reply.Error("ERR value is not an integer or out of range");
  if (!timeout.has_value())
    return call.reply.Error("ERR timeout is not an integer or out of range");
  if (*timeout < 0) return call.reply.Error("ERR timeout is negative");
  if (kAof) {
    call.reply.Array(2);
    call.reply.Integer(1);  // the leader counts as the local server
  }
  call.reply.Integer(*replicas > 0 ? call.proxy.info.certain_replicas.load() : 0);
}

}  // namespace

int64_t CertainReplicas(const catalog::Catalog& catalog) {
  int64_t certain = INT64_MAX;
  for (const catalog::Group& group : catalog.groups()) {
    if (group.state() != catalog::Group::JOINED && group.state() != catalog::Group::LEAVING)
      continue;
    int64_t voters =
        std::count_if(group.members().begin(), group.members().end(),
                      [](const auto& m) { return m.role() == catalog::Member::VOTER; });
    certain = std::min(certain, voters / 2);
  }
  return certain == INT64_MAX ? 0 : certain;
}

std::span<const LocalRow> ReplicationRows() {
  static constexpr LocalRow kRows[] = {{"lastsave", LastSaveTime},
                                       {"role", Role},
                                       {"time", Time},
                                       {"wait", Wait<false>},
                                       {"waitaof", Wait<true>}};
  return kRows;
}

}  // namespace kdb::proxy
