// Takes resolved commands to the shards that own their slots and brings back replies, in doubt only
// when that cannot be helped. One router per I/O thread; all of it runs on that thread's executor;
// no sockets, so the simulation runs it as it is.
//
// Guarantees (design 4): a retry never applies twice (a batch with unknown outcome goes only to the
// same group under the same session and number); commands of one client take effect in the order
// of order/client_order.h; a command sent after a reply was received takes effect after it.
// At the deadline a command is answered -TIMEOUT when it is known that nothing
// happened, else -UNKNOWN; then, too, it has happened by the deadline plus the error of the group's
// clock, or never will.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "pkg/base/clock.h"
#include "pkg/base/executor.h"
#include "pkg/base/random.h"
#include "pkg/obs/metrics.h"
#include "pkg/redis/command.h"
#include "pkg/redis/databases.h"
#include "pkg/routing/client_handle.h"
#include "pkg/routing/cross_group.h"
#include "pkg/routing/groups.h"
#include "pkg/routing/line/lines.h"
#include "pkg/routing/ops/live_ops.h"
#include "pkg/routing/ops/op_places.h"
#include "pkg/routing/ops/op_slots.h"
#include "pkg/routing/parts/validated_reads.h"
#include "pkg/routing/refusals.h"
#include "pkg/routing/reply.h"
#include "pkg/routing/router_errors.h"
#include "pkg/routing/router_options.h"
#include "pkg/routing/session_listener.h"
#include "pkg/routing/shard_link.h"
#include "pkg/shard/slot_table.h"

namespace kdb::routing {

// Not thread-safe. It decides where each op goes next: router_submit.cc makes ops, router.cc sends
// them, and router_results.cc takes them back.
class Router final : private SessionListener {
 public:
  // All references outlive the router.
  Router(const RouterOptions& options, ShardLinkFactory& links, Executor& executor,
         const Clock& clock, Random random, obs::Registry& metrics);
  ~Router() override;
  Router(const Router&) = delete;
  Router& operator=(const Router&) = delete;

  // A newer catalog; older versions are ignored. Parked commands go on. After the call, nothing is
  // sent to a group that the catalog lists as abandoned, and no answer of it is accepted.
  void SetCatalog(std::shared_ptr<const shard::SlotTable> table);

  // Runs a command of route kSingle, kSplitKeys, kAllGroups or kScan. `args` need not outlive the
  // call. `done` may be called before Submit returns (an error known at once), and is called
  // exactly once unless `client` is forgotten or the router destroyed: then it is dropped.
  void Submit(const redis::Command& command, const std::vector<std::string_view>& args,
              ClientMode mode, ClientHandle& client, ReplyDone done);
  // Runs `commands` as one step, which also checks `watches`, or not at
  // all. `done` gets one reply: an array; or Null, as a watched key has changed; or an error, and
  // then nothing was executed, unless it is -UNKNOWN. `client` and `done` as above.
  void SubmitTransaction(std::vector<QueuedCommand> commands, std::vector<WatchedKey> watches,
                         ClientMode mode, ClientHandle& client, ReplyDone done);
  // Runs a read at every group that owns slots; the replies are not merged. `client` as above, or
  // null: nobody's, in no order.
  void SubmitToAll(const redis::Command& command, const std::vector<std::string_view>& args,
                   resp::Version version, ClientHandle* client, RepliesDone done,
                   Coverage coverage = Coverage::kAllGroups);
  // Runs a command that names no key at group `gid` alone, which the catalog has.
  void SubmitToGroup(uint64_t gid, const redis::Command& command,
                     const std::vector<std::string_view>& args, ClientHandle& client,
                     ReplyDone done);
  // The same for no client. Writes for one group keep their order. `done` never runs during this
  // call.
  void SubmitToLeader(uint64_t gid, const redis::Command& command,
                      const std::vector<std::string_view>& args, ReplyDone done);
  // `client`'s connection is gone: `done` is dropped, `client` is as new. Its writes go on, unless
  // it had a deadline; what else was not sent is not executed.
  void Forget(ClientHandle& client) { client.Abandon(); }

  // The group that owns the slot, as far as the router knows; 0: none.
  uint64_t OwnerOf(shard::Slot slot) const { return routes_[slot].owner.gid; }
  bool HasOneGroup() const { return OwnerOf(0) != 0 && !routes_.several_groups(); }
  // Stays true after the group's rescue has ended.
  bool IsAbandoned(uint64_t gid) const { return routes_.IsAbandoned(gid); }

  // --- For pkg/rounds.

  // Without one, an op whose keys lie in several groups gets -CROSSSLOT. Null detaches it.
  void SetCrossGroup(CrossGroup* cross_group) { cross_group_ = cross_group; }
  GroupView ViewOf(uint64_t gid) const { return groups_.ViewOf(gid); }
  const RouterOptions& options() const { return options_; }
  // A group has said where a slot went. Owner 0: it does not know.
  void NoteMoved(shard::Slot slot, const shard::SlotOwner& owner) {
    if (slot < shard::kSlots && owner.gid != 0) groups_.LearnOwner(slot, owner);
  }
  void WantCatalog() {
    if (catalog_wanted_) catalog_wanted_();
  }
  // The op's script has needed a slot of another group that it does not name.
  void NoteStrayed(ShardOp& op);
  // Each of these three takes an op back from CrossGroup, and may free it at once.
  void EndRound(ShardOp& op, uint64_t home, const wire::Result& result);  // a reply or kLate
  void FailRound(ShardOp& op, Reply reply);
  void LeaveRound(ShardOp& op) { live_.Drop(places_.Take(op)); }  // it is unwanted

  // --- Load.

  // A client's command asks these before it is submitted. The proxy's own commands do not.
  Lines& lines() { return lines_; }
  // The shard groups that have answered a command since the last call.
  std::vector<uint64_t> TakeAnswered() { return std::exchange(answered_, {}); }
  // The commands with keys in several slots since the last call.
  CrossSlotTally TakeCrossSlots() { return std::exchange(slots_.tally(), {}); }
  // Nothing queued or in flight: for draining.
  bool idle() const { return live_.idle(); }
  // The newest catalog asks to be refreshed (a shard answered with a newer epoch): for the watcher.
  void SetCatalogWanted(absl::AnyInvocable<void()> wanted) { catalog_wanted_ = std::move(wanted); }
  // `fence` runs `then` on this thread once all proxies have what group `gid` has published so far.
  // With several groups, the reply of an op that published waits for it: the client's next message
  // may take another way.
  using Fence = absl::AnyInvocable<void(uint64_t gid, Task then)>;
  void SetFence(Fence fence) { fence_ = std::move(fence); }
  // When idle, before the end: gives the groups back what they keep for this router.
  void CloseSessions() { groups_.Close(); }

 private:
  // Answers a new op at once with `reply`, or routes it if that is empty.
  void Start(OpPtr op, std::string reply);

  // --- Sending.
  void Route(OpPtr op);
  // Routes an op whose slots have different owners.
  void RouteAcross(OpPtr op);
  void Cut(OpPtr op);
  // These two leave the op waiting if its client's order says so.
  void Dispatch(OpPtr op, uint64_t gid);
  void Borrow(OpPtr op);
  // Says whether a round is faster for an op that takes turns, and then sets its `crossing`.
  bool PrefersRound(ShardOp& op, const Way& way);
  // Answers the op and returns true if it needs an abandoned group, or has watched a key there.
  bool FailsForRescue(OpPtr& op);
  void Unpark();
  void Flush();

  // --- SessionListener.
  void OnResult(OpPtr op, const wire::Result& result) override;
  void OnFailed(OpPtr op, Reply reply) override;
  void OnBlocked(OpPtr op) override;
  void OnDeferred(OpPtr op) override;
  void OnOutcomeUnknown(OpPtr op) override;
  void ReadAgain(OpPtr op) override;
  void Drop(OpPtr op) override { live_.Drop(std::move(op)); }
  void Evict(OpPtr op) override;
  bool MustWait(const ShardOp& op) const override;
  void TakeBack(OpPtr op) override;
  void NoteTurn(const ShardOp& op) override;
  void WantFlush() override { wakeups_.WantFlush(); }
  void OnReadyToResume(uint64_t gid) override;

  // --- Results of ops that have no answer yet.
  // The op has its final result from group `gid`.
  void OnReply(OpPtr op, uint64_t gid, const wire::Result& result);
  void OnTried(OpPtr op, const wire::Result& result);
  void OnRefused(OpPtr op, const wire::Result& result);
  // A script or a SORT needs a slot of another group.
  void OnNeeds(OpPtr op);
  // The group has executed one step of the op.
  void OnUnfinished(OpPtr op, std::string_view cursor);
  void Expire(ShardOp& op);
  void NoteAnswered(uint64_t gid);

  const RouterOptions options_;
  Random random_;
  RouterMetrics metrics_;
  absl::AnyInvocable<void()> catalog_wanted_;
  Fence fence_;
  CrossGroup* cross_group_ = nullptr;
  uint64_t turns_ = 0;
  std::vector<uint64_t> answered_;  // see TakeAnswered

  Wakeups wakeups_;
  SlotRoutes routes_;
  OpSlots slots_{routes_, metrics_, options_.max_key_bytes};
  ScriptHints hints_{options_.try_pauses};
  Groups groups_;
  OpPlaces places_{groups_, wakeups_};
  LiveOps live_;
  Refusals refusals_;
  ValidatedReads validated_;
  Lines lines_;
};

}  // namespace kdb::routing
