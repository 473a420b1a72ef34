// Sends each op to its group, to a round, or to where it waits.
#include "pkg/routing/router.h"

#include <algorithm>
#include <utility>

#include "pkg/base/mutant.h"
#include "pkg/routing/parts/cut.h"
#include "pkg/routing/scripts/bursts.h"
#include "pkg/routing/scripts/op_scripts.h"

namespace kdb::routing {
namespace {

constexpr char kCrossDatabaseReply[] =
    "-CROSSSLOT The databases of this command are not all in one shard group\r\n";

// For a router without rounds.
Reply CrossSlotReply(const ShardOp& op) {
  const bool databases = op.database != 0 || op.command->reach == redis::Reach::kSwap ||
                         op.command->reach == redis::Reach::kMove;
  return {databases ? kCrossDatabaseReply : kCrossSlotReply, ReplyKind::kNoRound};
}

// For an op that no round can run.
Reply OneGroupReply(const ShardOp& op) {
  const bool plain_swap = op.transaction == nullptr && op.command->reach == redis::Reach::kSwap;
  if (!plain_swap) return {kWholeDatabaseReply, ReplyKind::kNoRound};
  const bool with_first = op.args[1] == "0" || op.args[2] == "0";
  return {with_first ? kCrossGroupSwapReply : kSwapOfTwoGroupsReply, ReplyKind::kNoRound};
}

// A script may not ride: with a reply too large for the log it fails, where other reads are done
// again. No op follows a riding read in a chain, so it must have only one slot.
bool MayRide(const ShardOp& op) {
  return !op.retried_read() && op.slots.size() == 1 && !op.any_slot && !op.walks() &&
         op.transaction == nullptr && !op.command->is(redis::kAboutScripts) &&
         !op.command->is(redis::kDerivesKeys);
}

Way WayOf(const ShardOp& op, uint64_t gid, const GroupSession& session) {
  if (!op.writes()) {
    return {Place::kReading, gid, session.forming_read_batch(op), /*may_ride=*/MayRide(op)};
  }
  const bool may_return = op.setback == Setback::kKeyIsCopied || !op.cursor().empty() || IsWide(op);
  return {.place = may_return ? Place::kAlone : Place::kLogged, .gid = gid, .is_step = op.step()};
}

// An op that a group has seen may have left a claim or a blocked slot there, which only the log
// ends.
bool MayBeTried(const ShardOp& op) {
  return redis::RunsScript(*op.command) && op.order != nullptr && !op.retried_read() &&
         !op.was_sent();
}

}  // namespace

Router::Router(const RouterOptions& options, ShardLinkFactory& links, Executor& executor,
               const Clock& clock, Random random, obs::Registry& metrics)
    : options_(options),
      random_(random),
      metrics_(metrics),
      wakeups_(executor, [this] { Flush(); }),
      groups_(routes_, wakeups_,
              [this, &links, &executor, &clock](uint64_t gid) {
                const GroupLimits limits{options_.max_batch_ops, options_.max_batch_bytes,
                                         static_cast<size_t>(options_.max_batches_in_flight),
                                         options_.reply_room};
                SessionListener& listener = *this;
                return std::make_unique<GroupSession>(gid, limits, links, executor, clock,
                                                      random_.Next(), metrics_, listener);
              }),
      live_({options_, clock, random_, metrics_, wakeups_, places_},
            [this](ShardOp& op) { Expire(op); }),
      refusals_({clock, wakeups_, routes_, groups_, places_, live_}),
      validated_(live_, places_, wakeups_, options_.reply_room,
                 [this](OpPtr op) { Route(std::move(op)); }),
      lines_({options_, clock, metrics_, wakeups_, routes_, groups_, live_}) {
  live_.SetClaimsEnded([this](const ShardOp& read) {
    if (cross_group_ != nullptr) cross_group_->EndClaims(read);
  });
}

Router::~Router() = default;

void Router::SetCatalog(std::shared_ptr<const shard::SlotTable> table) {
  if (routes_.table() != nullptr && table->version() <= routes_.table()->version()) return;
  groups_.SetTable(std::move(table));
  Unpark();
}

void Router::Route(OpPtr op) {
  if (op->unwanted()) return live_.Drop(std::move(op));
  if (op->in_long_pipeline()) live_.ExtendDeadline(*op);
  if (const uint64_t target = op->target(); target != 0) return Dispatch(std::move(op), target);
  if (op->slots.empty()) {
    if (!routes_.any_owner()) return places_.Park(std::move(op));
    places_.Move(*op, Place::kNew);
    std::string end = slots_.OfKeyless(*op);
    if (!end.empty()) return live_.Finish(std::move(op), std::move(end));
  }
  if (routes_.any_abandoned() && FailsForRescue(op)) return;
  if (op->step() && IsWide(*op)) return Cut(std::move(op));
  if (KDB_MUTANT(deletes_share_round) && op->deletes && op->crossing == Crossing::kAsNeeded) {
    op->crossing = Crossing::kBurst;
  }
  if (op->crossing == Crossing::kStrays || op->crossing == Crossing::kBurst) {
    return Borrow(std::move(op));
  }
  if (!routes_.HaveOneOwner(op->slots)) return RouteAcross(std::move(op));
  const uint64_t gid = OwnerOf(op->slots.front());
  if (op->refused_by() == gid || !routes_.AreOpen(op->slots)) return places_.Park(std::move(op));
  Refusals::EndRest(*op);
  Refusals::EndProbes(*op);
  Dispatch(std::move(op), gid);
}

void Router::RouteAcross(OpPtr op) {
  Refusals::EndRest(*op);
  const bool atomic = cross_group_ != nullptr && options_.atomic_multi_key &&
                      op->crossing == Crossing::kAsNeeded && MayBeAtomic(*op) &&
                      !(op->writes() && KDB_MUTANT(mset_is_cut));
  if (op->for_all_groups() || (op->splits() && !atomic)) return Cut(std::move(op));
  if (atomic && !op->writes() && op->failed_validations() < ValidatedReads::kMaxFailures) {
    op = places_.Admit(std::move(op), {.place = Place::kValidating});
    if (op != nullptr) validated_.Start(std::move(op));
    return;
  }
  if (!routes_.SpanGroups(op->slots) || refusals_.AwaitsProbes(*op)) {
    return places_.Park(std::move(op));
  }
  Borrow(std::move(op));
}

// All parts take the op's place before one of them can be answered.
void Router::Cut(OpPtr op) {
  std::vector<OpPtr> parts = CutByGroup(*op, routes_, options_.max_reply_bytes);
  for (const OpPtr& part : parts) {
    part->step = op->step();
    live_.AddPart(*part, *op);
  }
  live_.Drop(std::move(op));
  for (const OpPtr& part : parts) places_.Move(*part, Place::kParked);
  for (OpPtr& part : parts) Route(std::move(part));
}

void Router::Dispatch(OpPtr op, uint64_t gid) {
  GroupSession& session = groups_.SessionOf(gid);
  Way way = WayOf(*op, gid, session);
  if (cross_group_ != nullptr && routes_.several_groups() && TakesTurns(*op)) {
    // By the next flush, the rest of its pipeline has arrived.
    if (op->place == Place::kNew) return places_.Keep(std::move(op), Place::kBehind);
    if (PrefersRound(*op, way)) return Borrow(std::move(op));
  }
  if (MayBeTried(*op)) {
    const Way as_read{Place::kReading, gid, session.forming_read_batch(*op)};
    if (op->order->WouldAdmit(*op, as_read) && hints_.Admit(op->script_id())) way = as_read;
  }
  const bool is_new_push = op->announces && !op->was_sent() && !IsParked(op->place);
  op = places_.Admit(std::move(op), way);
  if (op == nullptr) return;
  const ShardOp& queued = *op;
  session.Enqueue(std::move(op));
  lines_.NoteLoad(session.largest_load());
  if (is_new_push && queued.place == Place::kLogged && options_.on_push) options_.on_push(queued);
}

// Only an op that begins a turn looks for a burst, so a long pipeline is not walked for each op.
bool Router::PrefersRound(ShardOp& op, const Way& way) {
  if (!op.order->WouldAdmit(op, way)) return false;
  if (op.crossing != Crossing::kAsNeeded || op.reach == Reach::kOneGroup) return false;
  if (op.script_id() != 0 && hints_.Borrows(ScriptUseOf(op))) {
    op.crossing = Crossing::kStrays;
    return true;
  }
  const bool begins_turn = op.place == Place::kBehind &&
                           op.order->In(Place::kLogged, way.gid) == nullptr &&
                           op.order->In(Place::kReading, way.gid) == nullptr;
  return begins_turn && MarkBurst(op, routes_, groups_, hints_);
}

void Router::Borrow(OpPtr op) {
  if (cross_group_ == nullptr || op->reach == Reach::kOneGroup) {
    Reply reply = cross_group_ == nullptr ? CrossSlotReply(*op) : OneGroupReply(*op);
    return live_.Finish(std::move(op), std::move(reply));
  }
  if (op->crossing == Crossing::kBurst && KDB_MUTANT(burst_is_never_sent)) {
    return places_.Park(std::move(op));
  }
  Refusals::EndRest(*op);
  op = places_.Admit(std::move(op), {.place = Place::kRound});
  if (op == nullptr) return;
  ShardOp& taken = *op;
  if (taken.script_id() != 0 && taken.crossing != Crossing::kStrays &&
      hints_.Borrows(ScriptUseOf(taken))) {
    taken.crossing = Crossing::kStrays;
  }
  taken.setback = Setback::kNone;
  taken.timeout_reason = Awaited::kRounds;
  taken.cursor.edit().clear();
  slots_.tally().CountRound(taken);
  places_.Keep(std::move(op), Place::kRound);
  cross_group_->Take(taken);
}

bool Router::FailsForRescue(OpPtr& op) {
  auto is_lost = [this](const WatchedKey& watched) { return IsAbandoned(watched.gid); };
  if (op->transaction != nullptr && std::ranges::any_of(op->transaction->watches, is_lost)) {
    std::string changed;
    resp::ReplyWriter(resp::Version{op->resp_version}, changed).NullArray();
    live_.Finish(std::move(op), std::move(changed));
    return true;
  }
  const uint64_t gid = routes_.AbandonedOwner(op->slots);
  if (gid == 0) return false;
  if (op->coverage() == Coverage::kLiveGroups) {
    places_.Move(*op, Place::kNew);
    auto is_abandoned = [this](shard::Slot slot) { return routes_[slot].abandoned; };
    op->slots.erase(std::remove_if(op->slots.begin(), op->slots.end(), is_abandoned),
                    op->slots.end());
    if (!op->slots.empty()) return false;
  }
  live_.Finish(std::move(op), {RescueReply(gid), ReplyKind::kAbandoned});
  return true;
}

// Later ops that are queued at a group, but not sent, come back first.
void Router::Unpark() {
  if (!places_.parked().empty()) groups_.Requeue();
  wakeups_.TakeUnpark();
  for (OpPtr& op : places_.TakeParked()) Route(std::move(op));
  while (OpPtr op = places_.TakeWoken()) Route(std::move(op));
}

void Router::Flush() {
  validated_.Advance();
  if (wakeups_.TakeUnpark()) Unpark();
  while (OpPtr op = places_.TakeWoken()) Route(std::move(op));
  groups_.Flush();
  lines_.Serve();
}

void Router::OnReadyToResume(uint64_t gid) {
  refusals_.OpenSlots(gid);
  Unpark();
}

}  // namespace kdb::routing
