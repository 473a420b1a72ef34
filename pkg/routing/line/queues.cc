#include "pkg/routing/line/queues.h"

#include <fmt/format.h>

#include <algorithm>

#include "pkg/base/free_memory.h"
#include "pkg/base/mutant.h"
#include "pkg/redis/databases.h"
#include "pkg/routing/router_errors.h"
#include "pkg/shard/database.h"

namespace kdb::routing {
namespace {

constexpr size_t kNoRoom = SIZE_MAX / 4;
// A group may have this many ops even above max-queued, so other groups cannot stop it.
constexpr size_t kAssuredOps = 64;
constexpr size_t kKeptKeyPositions = 1024;

QueueId::Kind QueueKind(bool writes) { return writes ? QueueId::kWrites : QueueId::kReads; }

}  // namespace

std::span<const Queues::Need> Queues::NeedsOf(const NextCommand& next) {
  needs_.clear();
  if (next.command != nullptr) {
    AddCommand(*next.command, next.args, next.database, QueueKind(redis::Writes(*next.command)));
    // The router may try a script as a read.
    if (redis::RunsScript(*next.command)) {
      AddCommand(*next.command, next.args, next.database, QueueId::kReads);
    }
  } else {
    auto writes = [](const QueuedCommand& queued) { return redis::Writes(*queued.command); };
    const QueueId::Kind kind = QueueKind(std::ranges::any_of(next.transaction, writes));
    std::vector<std::string_view> args;
    for (const QueuedCommand& queued : next.transaction) {
      if (queued.command->is(redis::kAnyGroup)) continue;
      queued.args.Views(&args);
      AddCommand(*queued.command, args, queued.database, kind);
    }
  }
  auto is_elsewhere = [this](const Need& need) { return need.queue.gid != needs_[0].queue.gid; };
  if (needs_.empty() || std::ranges::any_of(needs_, is_elsewhere)) Add({{QueueId::kUnbounded}});
  if (next.pipelined) {
    Add({{QueueId::kPipelined}});
  } else {
    std::erase_if(needs_, [](const Need& need) { return need.queue.kind == QueueId::kPipelined; });
  }
  return needs_;
}

// SCAN and commands for all groups need no group's queue, because walks have batches of their own.
void Queues::AddCommand(const redis::Command& command, std::span<const std::string_view> args,
                        uint8_t database, QueueId::Kind kind) {
  if (command.route != redis::Route::kSingle && command.route != redis::Route::kSplitKeys) return;
  redis::KeyPositions(command, args, &positions_);
  redis::ForEachKey(command, args, positions_, database, [&](std::string_view key, uint8_t in) {
    AddSlot(shard::SlotOf(key, in), kind);
  });
  if (positions_.empty() && redis::IsEval(command)) AddSlot(shard::SlotOfDatabase(database), kind);
  if (positions_.capacity() > kKeptKeyPositions) FreeCapacity(positions_);
}

void Queues::AddSlot(shard::Slot slot, QueueId::Kind kind) {
  const SlotRoute& route = routes_[slot];
  if (route.owner.gid != 0) Add({{kind, route.owner.gid}, slot});
  if (route.open()) return;
  Add({{QueueId::kUnbounded}});
  // Parked ops take no room, and all enter the queue when their slot opens. So pipelines wait.
  if (route.owner.gid != 0 && !KDB_MUTANT(pipeline_piles_up)) {
    Add({{QueueId::kPipelined, route.owner.gid}, slot});
  }
}

void Queues::Add(const Need& need) {
  if (std::ranges::find(needs_, need.queue, &Need::queue) == needs_.end()) needs_.push_back(need);
}

size_t Queues::LoadOf(QueueId queue) const {
  if (queue.kind == QueueId::kAnswered) return 0;
  if (KDB_MUTANT(line_is_shared)) return groups_.LargestLoad();
  const bool exhausted =
      live_.bytes() > options_.max_queued_bytes && !KDB_MUTANT(max_queued_is_ignored);
  if (queue.gid == 0) {
    if (exhausted) return kNoRoom;
    return queue.kind == QueueId::kPipelined && memory_is_short() ? limit() : 0;
  }
  if (queue.kind == QueueId::kPipelined) return live_.bytes() > 2 * limit() ? kNoRoom : 0;
  const Groups::Load load = groups_.LoadOf(queue.gid);
  if (exhausted && load.ops >= kAssuredOps) return kNoRoom;
  return queue.kind == QueueId::kWrites ? load.writes : load.reads;
}

std::string Queues::TimeoutTextOf(const Need& need) const {
  if (need.queue.gid == 0) return TimeoutText(Awaited::kMemory, {}, options_.deadline);
  const GroupView view = groups_.ViewOf(need.queue.gid);
  if (view.below_floor) return BelowFloorText(need.queue.gid, view.level);
  return TimeoutText(view.has_leader ? Awaited::kEntry : Awaited::kLeader,
                     fmt::format("slot {}", need.slot), options_.deadline) +
         (view.damaged ? DamageNote(need.queue.gid) : "");
}

}  // namespace kdb::routing
