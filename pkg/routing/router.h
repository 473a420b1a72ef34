// Takes resolved commands to the shards that own their slots and brings back replies, in doubt only
// when that cannot be helped. One router per I/O thread; all of it runs on that thread's executor;
// no sockets, so the simulation runs it as it is.
//
// Guarantees (design 4): a retry never applies twice (a batch with unknown outcome goes only to the
// same group under the same session and number); commands of one client take effect in the order
// sent, per group (client_lanes.h has the rules); a command sent after a reply was received takes
// effect after it. At the deadline a command is answered -TIMEOUT when it is known that nothing
// happened, else -UNKNOWN; then, too, it has happened by the deadline plus the error of the group's
// clock, or never will.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "pkg/base/clock.h"
#include "pkg/base/executor.h"
#include "pkg/base/random.h"
#include "pkg/obs/latency_buffer.h"
#include "pkg/obs/metrics.h"
#include "pkg/redis/command.h"
#include "pkg/redis/databases.h"
#include "pkg/resp/reply_writer.h"
#include "pkg/routing/client_lanes.h"
#include "pkg/routing/client_order.h"
#include "pkg/routing/cross_group.h"
#include "pkg/routing/cross_slot_tally.h"
#include "pkg/routing/deadline_list.h"
#include "pkg/routing/group_session.h"
#include "pkg/routing/router_errors.h"
#include "pkg/routing/router_metrics.h"
#include "pkg/routing/shard_link.h"
#include "pkg/routing/slot_routes.h"
#include "pkg/routing/split_call.h"
#include "pkg/routing/tries/script_tries.h"
#include "pkg/shard/slot_table.h"

namespace kdb::routing {

struct RouterOptions {
  std::chrono::milliseconds deadline{10000};  // of a command; beyond, it is answered
  size_t max_batch_ops = 512;
  size_t max_batch_bytes = 256 << 10;   // or one op
  int max_batches_in_flight = 2;        // per session; at most kv::kRepliesAlwaysKept
  bool strict_order = false;
  bool atomic_multi_key = true;
  size_t max_queued_bytes = 64 << 20;   // over it the connections stop reading (see backlogged())
  size_t max_key_bytes = 1 << 20;       // of a key that a command may create
  size_t max_reply_bytes = SIZE_MAX;    // of one command, from all groups together
  ScriptTexts* script_texts = nullptr;  // of the process; outlives the router. Null: none are kept
  ReplyRoom* reply_room = nullptr;      // the same. Null: replies take any memory
  TryPauses try_pauses = {};
};

// The settings of a client's connection that its commands depend on.
struct ClientMode {
  // NOLINTNEXTLINE(google-explicit-constructor)
  ClientMode(resp::Version version, uint8_t database = 0) : version(version), database(database) {}

  resp::Version version;
  uint8_t database;
  // Only for a command or a transaction with a script. It need not outlive the call that gets it.
  const ScriptUser* user = nullptr;
};

// Exactly one RESP reply in the version asked for.
using ReplyDone = absl::AnyInvocable<void(std::string reply)>;
// Replies that together cover every owned slot once, or a RESP error alone. A group sends several
// if slots moved to it meanwhile.
using RepliesDone = absl::AnyInvocable<void(std::vector<std::string> replies)>;

// Whether a question for all groups fails while one of them is abandoned, or leaves that one out.
enum class Coverage : uint8_t { kAllGroups, kLiveGroups };

// Not thread-safe. Moves ops from state to state (shard_op.h). Parts: submitting (router_submit.cc,
// router_transaction.cc), routing and results (router.cc), deadlines (router_deadlines.cc), parked
// ops, catalogs and rounds (router_park.cc), refusals (router_refusals.cc), scripts
// (router_scripts.cc).
class Router final {
 public:
  // All references outlive the router.
  Router(const RouterOptions& options, ShardLinkFactory& links, Executor& executor,
         const Clock& clock, Random random, obs::Registry& metrics);
  ~Router();
  Router(const Router&) = delete;
  Router& operator=(const Router&) = delete;

  // A newer catalog; older versions are ignored. Parked commands go on. After the call, nothing is
  // sent to a group that the catalog lists as abandoned, and no answer of it is accepted.
  void SetCatalog(std::shared_ptr<const shard::SlotTable> table);

  // Runs a command of route kSingle, kSplitKeys, kAllGroups or kScan. `args` need not outlive the
  // call. `done` may be called before Submit returns (an error known at once), and is called
  // exactly once unless `client` is forgotten or the router destroyed: then it is dropped.
  void Submit(const redis::Command& command, const std::vector<std::string_view>& args,
              ClientMode mode, ClientOrder& client, ReplyDone done);
  // Runs `commands` as one step, which also checks `watches`, or not at
  // all. `done` gets one reply: an array; or Null, as a watched key has changed; or an error, and
  // then nothing was executed, unless it is -UNKNOWN. `client` and `done` as above.
  void SubmitTransaction(std::vector<QueuedCommand> commands, std::vector<WatchedKey> watches,
                         ClientMode mode, ClientOrder& client, ReplyDone done);
  // Runs a read at every group that owns slots; the replies are not merged. `client` as above, or
  // null: nobody's, in no order.
  void SubmitToAll(const redis::Command& command, const std::vector<std::string_view>& args,
                   resp::Version version, ClientOrder* client, RepliesDone done,
                   Coverage coverage = Coverage::kAllGroups);
  // Runs a command that names no key at group `gid` alone, which the catalog has.
  void SubmitToGroup(uint64_t gid, const redis::Command& command,
                     const std::vector<std::string_view>& args, ClientOrder& client,
                     ReplyDone done);
  // The same for no client. Writes for one group keep their order. Any reply that begins with '-'
  // is an error of the router, and `done` never runs during this call.
  void SubmitToLeader(uint64_t gid, const redis::Command& command,
                      const std::vector<std::string_view>& args, ReplyDone done);
  // `client`'s connection is gone: `done` is dropped, `client` is as new. Its writes go on, unless
  // it had a deadline; what else was not sent is not executed.
  void Forget(ClientOrder& client) { client.Abandon(); }

  // The group that owns the slot, as far as the router knows; 0: none.
  uint64_t OwnerOf(shard::Slot slot) const { return routes_[slot].owner.gid; }
  // Stays true after the group's rescue has ended.
  bool IsAbandoned(uint64_t gid) const;

  // --- For pkg/rounds.

  // Without one, an op whose keys lie in several groups gets -CROSSSLOT. Null detaches it.
  void SetCrossGroup(CrossGroup* cross_group) { cross_group_ = cross_group; }
  GroupView ViewOf(uint64_t gid) const;
  ReplyRoom* reply_room() const { return options_.reply_room; }
  // A group has said where a slot went. Owner 0: it does not know.
  void NoteMoved(shard::Slot slot, const shard::SlotOwner& owner);
  void WantCatalog();
  // Replaces the digests of the op's scripts by their texts, where the proxy has them.
  static void AddScriptTexts(ShardOp& op);
  // Each of these three takes an op back from CrossGroup. `result` is a reply or kLate.
  void EndRound(ShardOp& op, uint64_t home, const wire::Result& result);
  // `gid` is the home, or a group of the round that is abandoned.
  void EndRoundInDoubt(ShardOp& op, uint64_t gid);
  void LeaveRound(ShardOp& op);  // it is unwanted

  // --- Load.

  // Too much is queued: stop reading sockets until false; `resume` of SetResume is called when that
  // happens, and must not call the router.
  bool backlogged() const { return backlogged_; }
  void SetResume(absl::AnyInvocable<void()> resume) { resume_ = std::move(resume); }
  // Whether a shard group has answered a command since the last call.
  bool TakeAnswered() { return std::exchange(answered_, false); }
  // The commands with keys in several slots since the last call.
  CrossSlotTally TakeCrossSlots() { return std::exchange(cross_slots_, {}); }
  // Nothing queued or in flight: for draining.
  bool idle() const { return queued_ops_ == 0; }
  // The newest catalog asks to be refreshed (a shard answered with a newer epoch): for the watcher.
  void SetCatalogWanted(absl::AnyInvocable<void()> wanted) { catalog_wanted_ = std::move(wanted); }
  // `fence` runs `then` on this thread once all proxies have what group `gid` has published so far.
  // With several groups, the reply of an op that published waits for it: the client's next message
  // may take another way.
  using Fence = absl::AnyInvocable<void(uint64_t gid, Task then)>;
  void SetFence(Fence fence) { fence_ = std::move(fence); }
  // When idle, before the end: gives the groups back what they keep for this router.
  void CloseSessions();

 private:
  using ArgSpan = std::span<const std::string_view>;

  struct Group {
    std::unique_ptr<GroupSession> session;
    std::vector<uint32_t> unresolved = std::vector<uint32_t>(shard::kSlots);  // ops there, by slot
    bool serves = false;  // it got slots, and no catalog has taken the last one away
    bool listed = false;  // some catalog had it
    size_t probes = 0;    // without an answer
  };

  // --- Submitting.
  OpPtr NewOp(const redis::Command& command, ClientMode mode, ClientRef client);
  // An op with all its arguments begins its life: it is answered at once with `reply`, if not
  // empty, or routed.
  void Start(OpPtr op, std::string reply);
  void Register(ShardOp& op);
  // Puts where the keys are into positions_; returns the reply if the command cannot run.
  std::string FindKeys(const redis::Command& command, ArgSpan args);
  // Adds the slots of the command's keys to those of the op; returns the reply if it cannot run.
  std::string Place(const redis::Command& command, ArgSpan args, uint8_t database, ShardOp& op);
  static void AddDatabases(redis::DatabaseSet databases, ShardOp& op);
  // Slots of a SCAN and of a transaction; returns the reply if there is one already.
  std::string PlaceCursor(ShardOp& op);
  std::string PlaceTransaction(ShardOp& op);
  // Slots of a SCAN or of a command for all groups, which depend on the owners. As above.
  std::string PlaceKeyless(ShardOp& op);
  // Counts a command with several slots. Two of its keys give examples.
  void CountCrossSlot(std::string_view name, bool atomic, std::string_view first_key,
                      std::string_view last_key);

  // --- Scripts.
  void NoteScripts(ShardOp& op);
  // Forgets the op's script if this error says that it does not compile.
  void NoteScriptError(const ShardOp& op, std::string_view error);
  void PlanScripts(ShardOp& op);
  // Whether a script that could go into the log now is tried as a read first. Sets `tried_as`.
  bool BeginTry(ShardOp& op, const GroupSession& session);
  void OnTried(OpPtr op, const wire::Result& result);

  // --- Routing.
  // To its group, or to where it waits for one.
  void Route(OpPtr op);
  // To a round, or to where it waits for its client's earlier ops.
  void Borrow(OpPtr op);
  // Whether it writes more keys than others should wait for: then it is executed in steps.
  static bool IsWide(const ShardOp& op);
  // Parts of it go on in its place: one for each group that has some of its keys, or some of its
  // slots. One that is wide has several parts for a group.
  void Split(OpPtr op);
  void FanOut(OpPtr op);
  void Divide(ShardOp& op, size_t keys);
  OpPtr NewPart(const ShardOp& whole, std::vector<uint32_t> keys);
  // With some of its keys; `outer`: where each stands in the client's command.
  OpPtr CutPart(const ShardOp& whole, std::span<const uint32_t> keys,
                const std::vector<uint32_t>& outer);
  void Dispatch(OpPtr op);
  // Lets go what waited for the client's earlier ops at the group.
  void Pump(ClientState* client, uint64_t gid);
  Group& GroupOf(uint64_t gid);

  // --- What the groups' sessions tell and ask.
  friend class GroupSession;
  // The shard's answer to an op. `result` points into a buffer that is gone afterwards.
  void OnResult(OpPtr op, const wire::Result& result);
  // The group may have refused a logged op only because it had refused an earlier one.
  void OnBlocked(OpPtr op);
  // The group has left the op for a later entry. `first`: the others only follow this one.
  void OnDeferred(OpPtr op, bool first);
  // A script or a SORT needs a slot of another group.
  void OnNeeds(OpPtr op);
  // The group has executed one step of the op.
  void OnUnfinished(OpPtr op, std::string_view cursor);
  // `op` was the last that fitted into an entry: other clients go before its client.
  void NoteTurn(const ShardOp& op);
  // It cannot be known whether the op was executed.
  void OnOutcomeUnknown(OpPtr op);
  // Ends an op that is unwanted.
  void Drop(OpPtr op);
  // Whether an op that was not sent, or not executed, has to go back behind older ones: TakeBack.
  bool MustWait(const ShardOp& op) const { return routes_.MustWait(op); }
  void TakeBack(OpPtr op);
  // Its group has left the cluster, and has not executed it.
  void Evict(OpPtr op);
  // Calls Flush soon, once for all that is queued until then.
  void WantFlush();
  // After HoldForResume: every earlier batch is answered.
  void OnReadyToResume(uint64_t gid);

  void Flush();
  void ReadAgain(OpPtr op);
  void AnswerBehindFence(ShardOp& op, uint64_t gid);
  // The op has its final result from the group.
  void OnReply(OpPtr op, const wire::Result& result);
  void NoteReply(const ShardOp& op, const wire::Result& result);
  // It is at no group any more.
  void Leave(ShardOp& op);
  // The same, and its client's next ops there go on.
  void LeaveGroup(ShardOp& op);
  // Its slots need not wait for it any more if they have moved.
  void Uncount(ShardOp& op);
  void Answer(ShardOp& op, PartEnd how, std::string text);
  // The end of an op that no group answers.
  void AnswerHere(OpPtr op, std::string reply);
  // Its client waits for it no more: it is not due, and no reason to stop reading.
  void Unload(ShardOp& op);
  // The end of an op.
  void Release(OpPtr op);

  // --- Deadlines.
  void ArmDeadline();
  void ExpireOps();
  void AnswerTimeout(ShardOp& op);
  void AnswerLate(ShardOp& op, uint64_t gid);
  // Answers with the text of a TIMEOUT, or UNKNOWN if earlier steps were executed.
  void AnswerNotExecuted(ShardOp& op, std::string text);
  // What it waits for.
  Awaited AwaitedBy(const ShardOp& op) const;
  // Frees unwanted ops in the queue that holds `op`, perhaps `op` itself.
  void SweepBeside(const ShardOp& op);

  // --- Parked ops.
  bool AnyOwner() const { return table_ != nullptr && !table_->serving_groups().empty(); }
  void LearnOwner(shard::Slot slot, const shard::SlotOwner& owner);
  // Drops what `moved` has said about slots that an abandoned group gave away or received.
  void ForgetHints();
  // Answers the op and returns true if it needs an abandoned group, or has watched a key there.
  bool FailsForRescue(OpPtr& op);
  // Ends the sessions with groups that have lost their slots, have left, or are abandoned.
  void ReviewGroups();
  // Unpark at the next Flush: some parked ops may go.
  void WantUnpark();
  void Unpark();
  void SweepParked(const ShardOp& expired);

  // --- Refusals.
  void OnRefused(OpPtr op, const wire::Result& result);
  // Closes the slots of a logged op that was refused; with `pause`, at least until the next retry.
  void CloseSlots(const ShardOp& op, bool pause);
  // Keeps the op from its group until the next retry.
  void Rest(ShardOp& op, Clock::Duration pause);
  // Asks the op's group about each of its slots: `moved` does not say which one it means.
  void Probe(const ShardOp& op);
  void SendProbe(shard::Slot slot);
  // Whether the op has to be parked before it is answered -CROSSSLOT, or cut. A retry follows.
  bool AwaitsProbes(ShardOp& op);
  bool AwaitsEarlierScripts(const ShardOp& op);
  void OnProbed(OpPtr probe, const wire::Result& result);
  void ArmRefusedTimer(Clock::Duration pause);
  void RetryRefused();

  // --- Load and metrics.
  void NoteLoad();
  void ArmPublish();
  void Publish();

  const RouterOptions options_;
  ShardLinkFactory& links_;
  Executor& executor_;
  const Clock& clock_;
  Random random_;
  RouterMetrics metrics_;
  // Shared with posted tasks, which outlive this object: null when it is gone.
  std::shared_ptr<Router*> self_;
  absl::AnyInvocable<void()> resume_;
  absl::AnyInvocable<void()> catalog_wanted_;
  Fence fence_;
  CrossGroup* cross_group_ = nullptr;

  std::shared_ptr<const shard::SlotTable> table_;  // null: none yet. Shared by all routers
  bool any_abandoned_ = false;                     // the catalog lists such a group
  SlotRoutes routes_;
  std::vector<int> positions_;  // scratch
  CrossSlotTally cross_slots_;
  ScriptTries tries_{options_.try_pauses};
  bool unpark_wanted_ = false;
  bool unparking_ = false;  // new ops may not go before those that Unpark has yet to look at
  // Whose op was taken back, and from which group: other ops may wait for it there.
  std::vector<std::pair<ClientRef, uint64_t>> taken_back_;

  // Before the groups: their queues refer to it at the end.
  DeadlineList deadlines_;
  std::map<uint64_t, Group> groups_;

  uint64_t last_number_ = 0;
  uint64_t turns_ = 0;
  size_t queued_ops_ = 0;
  size_t queued_bytes_ = 0;
  bool backlogged_ = false;
  bool answered_ = false;  // see TakeAnswered
  bool flush_posted_ = false;
  bool deadline_armed_ = false;
  bool refused_armed_ = false;

  obs::LatencyBuffer queue_latency_;
  obs::LatencyBuffer network_latency_;
  bool publish_armed_ = false;
  size_t published_ops_ = 0;
  size_t published_bytes_ = 0;
  size_t published_parked_ = 0;
};

}  // namespace kdb::routing
