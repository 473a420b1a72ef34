#include "pkg/routing/router.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "pkg/redis/changed_keys.h"

namespace kdb::routing {
namespace {

constexpr char kCrossDatabaseReply[] =
    "-CROSSSLOT The databases of this command are not all in one shard group\r\n";
constexpr auto kPublishInterval = std::chrono::milliseconds(250);

// A key in another slot of the same group counts, too: an earlier command on it may be refused.
bool StayedInItsSlots(const ShardOp& op, const wire::Result& result) {
  if (result.script_keys.empty()) return true;  // the group is of an earlier release
  const redis::ScriptKeys used = redis::DecodeScriptKeys(result.script_keys);
  auto is_named = [&op](std::string_view key) {
    return std::ranges::binary_search(op.slots, shard::SlotOf(key));
  };
  return !used.incomplete && std::ranges::all_of(redis::ReadKeyList(used.read), is_named) &&
         std::ranges::all_of(redis::ReadKeyList(used.written), is_named);
}

}  // namespace

Router::Router(const RouterOptions& options, ShardLinkFactory& links, Executor& executor,
               const Clock& clock, Random random, obs::Registry& metrics)
    : options_(options),
      links_(links),
      executor_(executor),
      clock_(clock),
      random_(random),
      metrics_(metrics),
      self_(std::make_shared<Router*>(this)),
      queue_latency_(metrics_.queue_seconds),
      network_latency_(metrics_.network_seconds) {}

Router::~Router() {
  *self_ = nullptr;
  Publish();
}

void Router::CloseSessions() {
  for (auto& [gid, group] : groups_) group.session->Close();
}

// --- Routing.

Router::Group& Router::GroupOf(uint64_t gid) {
  Group& group = groups_[gid];
  if (group.session == nullptr) {
    GroupLimits limits{options_.max_batch_ops, options_.max_batch_bytes,
                       static_cast<size_t>(options_.max_batches_in_flight), options_.reply_room};
    group.session = std::make_unique<GroupSession>(gid, limits, links_, executor_, clock_,
                                                   random_.Next(), metrics_, *this);
    if (IsAbandoned(gid)) group.session->Abandon();
  }
  return group;
}

void Router::Route(OpPtr op) {
  if (op->in_round) return routes_.Park(std::move(op));
  if (op->unwanted()) return Release(std::move(op));
  if (op->slots.empty()) {
    if (!AnyOwner()) return routes_.Park(std::move(op));
    std::string end = PlaceKeyless(*op);
    if (!end.empty()) return AnswerHere(std::move(op), std::move(end));
  }
  if (any_abandoned_ && FailsForRescue(op)) return;
  if (op->strays) return Borrow(std::move(op));
  if (IsWide(*op)) return Split(std::move(op));
  if (!routes_.HaveOneOwner(op->slots)) {
    // First: a part that has to wait must not hold up the others, whose slots later ops may use.
    if (op->command->route == redis::Route::kSplitKeys) return Split(std::move(op));
    if (op->for_all_groups()) {
      return AwaitsEarlierScripts(*op) ? routes_.Park(std::move(op)) : FanOut(std::move(op));
    }
    if (routes_.SpanGroups(op->slots)) {
      if (AwaitsProbes(*op)) return routes_.Park(std::move(op));
      if (cross_group_ != nullptr && !op->whole_database) return Borrow(std::move(op));
      if (cross_group_ != nullptr) return AnswerHere(std::move(op), kWholeDatabaseReply);
      const bool databases = op->database != 0 || op->command->reach == redis::Reach::kSwap ||
                             op->command->reach == redis::Reach::kMove;
      return AnswerHere(std::move(op), databases ? kCrossDatabaseReply : kCrossSlotReply);
    }
  }
  const uint64_t gid = routes_[op->slots.front()].owner.gid;
  if (op->refused_by == gid || routes_.MustWait(*op)) return routes_.Park(std::move(op));
  if (op->client != nullptr && op->client->HasGuardBefore(*op, gid)) {
    return routes_.Park(std::move(op));
  }
  op->refused_by = 0;
  op->probed = false;
  op->deferred = false;
  op->gid = gid;
  Dispatch(std::move(op));
}

// The op has its group: its client's earlier ops there decide whether it may go, and which way.
void Router::Dispatch(OpPtr op) {
  Group& group = GroupOf(op->gid);
  if (op->probe) {  // no op has to wait for it
    ++group.probes;
  } else {
    for (shard::Slot slot : op->slots) ++group.unresolved[slot];
  }
  op->counted = true;
  if (op->client == nullptr) {
    op->state = op->writes() ? OpState::kLogged : OpState::kReading;
    return group.session->Enqueue(std::move(op));
  }
  Lane& lane = op->client->FindOrAdd(op->gid);
  op->client->NoteSent(*op, lane);
  const uint64_t forming = group.session->forming_read_batch(*op);
  const bool tries =
      redis::RunsScript(*op->command) && lane.ReadsAtOnce(forming) && BeginTry(*op, *group.session);
  const OpState state = tries ? OpState::kReading : lane.NextState(*op, forming);
  if (state == OpState::kTurn) return lane.PushWaiting(std::move(op));
  lane.Enter(*op, state, forming);
  group.session->Enqueue(std::move(op));
}

void Router::Pump(ClientState* client, uint64_t gid) {
  const ClientRef hold(client);
  GroupSession& session = *GroupOf(gid).session;
  for (;;) {
    Lane* lane = client->Find(gid);
    if (lane == nullptr || lane->waiting.empty()) break;
    const ShardOp& next = lane->waiting.front();
    const uint64_t forming = session.forming_read_batch(next);
    const OpState state = lane->NextState(next, forming);
    if (next.unwanted()) {
      OpPtr op = lane->PopWaiting();
      Leave(*op);
      Release(std::move(op));
    } else if (state == OpState::kTurn) {
      break;
    } else if (MustWait(next)) {
      TakeBack(lane->PopWaiting());
    } else {
      OpPtr op = lane->PopWaiting();
      lane->Enter(*op, state, forming);
      session.Enqueue(std::move(op));
    }
  }
  client->EraseIfIdle(gid);
  if (client->lanes.empty() && std::exchange(client->borrower_waits, false)) WantUnpark();
}

void Router::WantFlush() {
  if (std::exchange(flush_posted_, true)) return;
  executor_.Post([self = self_] {
    if (*self != nullptr) (*self)->Flush();
  });
}

void Router::Flush() {
  flush_posted_ = false;
  for (const auto& [client, gid] : std::exchange(taken_back_, {})) Pump(client.get(), gid);
  if (unpark_wanted_) Unpark();
  for (auto& [gid, group] : groups_) group.session->Flush();
  if (!taken_back_.empty()) return;  // lanes may still have ops for a group that has left
  std::erase_if(groups_, [](const auto& group) { return group.second.session->ended(); });
}

// --- Results.

void Router::OnResult(OpPtr op, const wire::Result& result) {
  answered_ = true;
  if (op->probe) return OnProbed(std::move(op), result);
  if (op->tries()) return OnTried(std::move(op), result);
  const bool failed = result.code == wire::ResultCode::kFailed;
  switch (result.code) {
    case wire::ResultCode::kPublished:
      AnswerBehindFence(*op, op->gid);
      [[fallthrough]];
    case wire::ResultCode::kReply:
    case wire::ResultCode::kFailed:
      if (op->rides() && (failed || op->client->Find(op->gid)->IsOvertaken(*op))) {
        return ReadAgain(std::move(op));
      }
      // An older read of the client was refused, and will see a later moment than this one saw.
      if (op->state == OpState::kReading && routes_.BehindParked(*op)) {
        return TakeBack(std::move(op));
      }
      if (op->state == OpState::kReading && op->client != nullptr &&
          op->client->Find(op->gid)->FollowsFailedTry(*op)) {
        return ReadAgain(std::move(op));
      }
      return OnReply(std::move(op), result);
    case wire::ResultCode::kLate: {
      const uint64_t gid = op->gid;
      LeaveGroup(*op);
      AnswerLate(*op, gid);
      return Release(std::move(op));
    }
    case wire::ResultCode::kByIndex:
      return OnOutcomeUnknown(std::move(op));
    case wire::ResultCode::kMoved:
    case wire::ResultCode::kNotOwner:
    case wire::ResultCode::kFrozen:
      return OnRefused(std::move(op), result);
    case wire::ResultCode::kDeferred:
      return OnDeferred(std::move(op), /*first=*/true);
    case wire::ResultCode::kUnfinished:
      return OnUnfinished(std::move(op), result.reply);
    case wire::ResultCode::kHeld:
      op->met_copy = true;
      return OnDeferred(std::move(op), /*first=*/false);
    case wire::ResultCode::kNeeds:
      return OnNeeds(std::move(op));
  }
}

void Router::NoteReply(const ShardOp& op, const wire::Result& result) {
  if (result.reply.starts_with('-')) NoteScriptError(op, result.reply);
  ClientState* client = op.client;
  if (!result.script_keys.empty() && client != nullptr && !client->gone && client->script_keys) {
    client->script_keys(redis::DecodeScriptKeys(result.script_keys));
  }
}

void Router::OnReply(OpPtr op, const wire::Result& result) {
  NoteReply(*op, result);
  if (op->guards && cross_group_ != nullptr && !result.reply.starts_with('-')) {
    cross_group_->NoteStayed(*op, StayedInItsSlots(*op, result));
  }
  LeaveGroup(*op);
  if (op->partly_executed() && result.reply.starts_with('-')) {
    metrics_.unknowns.Increment();
    Answer(*op, PartEnd::kUnknown, PartlyText(result.reply.substr(1, result.reply.find('\r') - 1)));
  } else {
    Answer(*op, PartEnd::kReply, std::string(result.reply));
  }
  Release(std::move(op));
}

void Router::AnswerBehindFence(ShardOp& op, uint64_t gid) {
  if (!fence_ || !op.done || table_->catalog().groups_size() < 2) return;
  op.done = [this, gid, client = op.hold, done = std::move(op.done)](std::string reply) mutable {
    fence_(gid, [client, done = std::move(done), reply = std::move(reply)]() mutable {
      if (client.get() == nullptr || !client->gone) done(std::move(reply));
    });
  };
}

void Router::OnOutcomeUnknown(OpPtr op) {
  if (!op->writes()) return ReadAgain(std::move(op));
  const uint64_t gid = op->gid;
  LeaveGroup(*op);
  metrics_.unknowns.Increment();
  Answer(*op, PartEnd::kUnknown,
         IsAbandoned(gid) ? AbandonedText(gid, /*in_round=*/false) : ForgottenText(gid));
  Release(std::move(op));
}

void Router::Drop(OpPtr op) {
  LeaveGroup(*op);
  Release(std::move(op));
}

// A read that was not done (too large for the log, or there was no room in its batch) goes outside
// the log, before the client's later ops. A script that was tried goes into the log instead.
void Router::ReadAgain(OpPtr op) {
  const uint64_t gid = op->gid;
  if (op->client == nullptr) return GroupOf(gid).session->Enqueue(std::move(op));
  const ClientRef hold = op->hold;
  Lane& lane = *hold->Find(gid);
  lane.Leave(*op);
  op->rode = true;
  lane.PushWaiting(std::move(op));
  Pump(hold.get(), gid);
}

void Router::Leave(ShardOp& op) {
  if (op.client != nullptr && op.state != OpState::kTurn) op.client->Find(op.gid)->Leave(op);
  Uncount(op);
  op.state = OpState::kParked;
  op.gid = 0;
}

void Router::Uncount(ShardOp& op) {
  if (!std::exchange(op.counted, false)) return;
  if (op.probe) {
    --GroupOf(op.gid).probes;
    return;
  }
  if (op.guards && --op.client->Find(op.gid)->guards == 0 && op.client->parked > 0) WantUnpark();
  std::vector<uint32_t>& unresolved = GroupOf(op.gid).unresolved;
  for (shard::Slot slot : op.slots) {
    if (--unresolved[slot] > 0 || routes_[slot].draining != op.gid) continue;
    routes_[slot].draining = 0;
    WantUnpark();
  }
}

void Router::LeaveGroup(ShardOp& op) {
  const uint64_t gid = op.gid;
  Leave(op);
  if (op.client != nullptr) Pump(op.client, gid);
}

void Router::Answer(ShardOp& op, PartEnd how, std::string text) {
  if (op.answered) return;
  op.answered = true;
  Unload(op);
  if (op.sent != Clock::Duration::zero()) {
    queue_latency_.Observe(op.sent - op.submitted);
    network_latency_.Observe(clock_.Monotonic() - op.sent);
  }
  // The op may live on in a batch, but its claim ends when the client has the reply.
  const ReplyRoom::Claim claim = std::move(op.claim);
  if (op.client != nullptr && op.client->gone) {
    if (op.call != nullptr) op.call->claim() = {};
    return;
  }
  if (how == PartEnd::kReply && op.client != nullptr && text.size() > options_.max_reply_bytes) {
    how = op.writes() ? PartEnd::kUnknown : PartEnd::kReply;
    text = op.writes() ? std::string(kLargeWriteText) : std::string(kLargeReadReply);
  }
  if (op.call == nullptr) {
    if (how != PartEnd::kReply) text = fmt::format("-{}\r\n", text);
    return op.done(std::move(text));
  }
  if (!op.call->End(op.part, how, std::move(text))) return;
  op.call->Finish(random_);
  op.call->claim() = {};
}

void Router::AnswerHere(OpPtr op, std::string reply) {
  Answer(*op, PartEnd::kReply, std::move(reply));
  Release(std::move(op));
}

void Router::Release(OpPtr op) {
  if (op->claims && cross_group_ != nullptr) cross_group_->EndClaims(*op);
  if (!op->answered) Unload(*op);
  --queued_ops_;
}

void Router::Unload(ShardOp& op) {
  deadlines_.Remove(op);
  queued_bytes_ -= op.accounted;
  NoteLoad();
}

// --- Load and metrics.

void Router::NoteLoad() {
  if (!backlogged_) {
    backlogged_ = queued_bytes_ > options_.max_queued_bytes;
  } else if (queued_bytes_ < options_.max_queued_bytes / 2) {
    backlogged_ = false;
    if (resume_) resume_();
  }
}

void Router::ArmPublish() {
  if (publish_armed_) return;
  publish_armed_ = true;
  executor_.PostAfter(kPublishInterval, [self = self_] {
    if (*self == nullptr) return;
    (*self)->publish_armed_ = false;
    (*self)->Publish();
    if (!(*self)->idle()) (*self)->ArmPublish();
  });
}

void Router::Publish() {
  auto step = [](obs::Gauge& gauge, size_t now, size_t& published) {
    gauge.Increment(static_cast<double>(now) - static_cast<double>(published));
    published = now;
  };
  step(metrics_.queued_ops, queued_ops_, published_ops_);
  step(metrics_.queued_bytes, queued_bytes_, published_bytes_);
  step(metrics_.parked_ops, routes_.parked(), published_parked_);
  queue_latency_.Publish();
  network_latency_.Publish();
}

}  // namespace kdb::routing
