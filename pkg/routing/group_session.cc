#include "pkg/routing/group_session.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "pkg/routing/router_errors.h"
#include "pkg/wire/quarantine_refusal.h"

namespace kdb::routing {
namespace {

using std::chrono::milliseconds;

constexpr auto kMinBusyBackoff = milliseconds(2);
constexpr auto kMaxBusyBackoff = milliseconds(100);
// What is refused was carried in vain: large batches may not fill the way there.
constexpr size_t kRefusedBytesPerMs = 100'000;
// A shard group reads several batches at a time, each on one thread: none should have it all.
constexpr size_t kMostReadOps = 128;
constexpr size_t kReadsInFlight = 4;
// The servers of a retired group usually run a little longer, and answer.
constexpr auto kRetiredPatience = milliseconds(2000);
constexpr auto kLookForRoomEvery = milliseconds(2);

ReadWindow NewWindow(wire::ReadLane lane, const GroupLimits& limits) {
  const size_t most_ops = lane == wire::ReadLane::kWalks ? SIZE_MAX : kMostReadOps;
  return {std::min(limits.max_batch_ops, most_ops), limits.max_batch_bytes, wire::FirstIdOf(lane)};
}

}  // namespace

GroupSession::GroupSession(uint64_t gid, const GroupLimits& limits, ShardLinkFactory& links,
                           Executor& executor, const Clock& clock, uint64_t seed,
                           RouterMetrics& metrics, SessionListener& listener)
    : gid_(gid),
      limits_(limits),
      executor_(executor),
      clock_(clock),
      random_(seed),
      metrics_(metrics),
      listener_(listener),
      reads_{NewWindow(wire::ReadLane::kFirst, limits), NewWindow(wire::ReadLane::kWalks, limits),
             NewWindow(wire::ReadLane::kComplete, limits)},
      held_(limits.reply_room),
      leader_(gid, links, executor, clock, random_.Next(), metrics, *this, [this] { Connect(); }) {}

void GroupSession::SetMembers(std::vector<std::string> members, const std::string& leader) {
  leader_.SetMembers(std::move(members), leader);
  if (!idle()) leader_.Want();
}

// A read that has come back may need the disk, so other clients' new reads must not share its
// batch. But one client's reads stay together, because each change of lane costs a round trip.
size_t GroupSession::WindowOf(const ShardOp& op) const {
  wire::ReadLane lane = op.retried_read() ? wire::ReadLane::kComplete : wire::ReadLane::kFirst;
  const uint64_t of_client = op.order == nullptr ? 0 : op.order->ReadBatchAt(gid_);
  if (of_client != 0 && !wire::OfWalks(of_client)) lane = wire::LaneOf(of_client);
  return static_cast<size_t>(op.walks() ? wire::ReadLane::kWalks : lane);
}

// An op that has come back takes no room. Otherwise deferred scripts would keep other clients out
// of the queue, where TakeTurns lets those clients go first.
void GroupSession::Enqueue(OpPtr op) {
  const size_t by_args = op->args.size() * limits_.max_batch_bytes / kMaxBatchArgs;
  op->room = op->was_sent() ? 0 : std::max({op->bytes(), by_args, least_room_});
  if (op->place == Place::kReading) {
    ReadWindow& window = reads_[WindowOf(*op)];
    window.Add(std::move(op));
  } else {
    if (!writes_wait_since_) writes_wait_since_ = clock_.Monotonic();
    writes_.PushBack(std::move(op));
  }
  listener_.WantFlush();
}

void GroupSession::HoldForResume() {
  holding_ = true;
  listener_.WantFlush();
}

bool GroupSession::idle() const {
  return window_.empty() && std::ranges::all_of(reads_, &ReadWindow::empty) && writes_.empty() &&
         held_.empty();
}

void GroupSession::Close() {
  if (window_.session() == 0 || leader_.link() == nullptr || !window_.empty()) return;
  leader_.link()->CloseSession(window_.session());
  window_.Reset(0);
  blocked_.Clear();
}

void GroupSession::CloseWhenIdle() {
  closing_ = true;
  listener_.WantFlush();
}

void GroupSession::Retire() {
  if (std::exchange(retired_, true)) return;
  listener_.WantFlush();
  auto give_up = [this] {
    given_up_ = true;
    listener_.WantFlush();
  };
  executor_.PostAfter(kRetiredPatience, lifetime_.Guard(give_up));
}

// Its old majority may be back. Whatever that executes or reads is not the cluster's state.
void GroupSession::Abandon() {
  if (std::exchange(abandoned_, true)) return;
  retired_ = given_up_ = true;
  Leave({});
  listener_.WantFlush();
}

void GroupSession::EvictAll() {
  if (!window_.empty() && (given_up_ || !window_.AnyDoubtful())) {
    window_.NoteLinkLost();
    AbandonSession();
  }
  while (!writes_.empty()) listener_.Evict(writes_.PopFront());
  for (ReadWindow& window : reads_) {
    for (OpPtr& op : window.TakeAll()) listener_.Evict(std::move(op));
  }
  for (OpPtr& op : held_.TakeAll()) listener_.Evict(std::move(op));
}

void GroupSession::Flush() {
  if (retired_) EvictAll();
  if (holding_ && window_.empty()) {
    holding_ = false;
    // What is queued behind ops that were refused goes back to its place behind them. Then those
    // are queued, and lead: a slot must be resumed by its oldest op.
    Requeue();
    listener_.OnReadyToResume(gid_);
    Requeue();
  }
  DropUnwanted();
  if (idle()) {
    if (!opening_ && std::exchange(closing_, false)) Close();
    return;
  }
  if (leader_.link() == nullptr) return leader_.Want();
  if (leaving_) return;
  if (!ReachedFloor()) return AskForLevel();
  if (!backing_off_[kReads]) {
    auto& [first, walks, complete] = reads_;
    SendReads(complete, std::max(limits_.max_in_flight, kReadsInFlight));
    SendReads(first, std::max(limits_.max_in_flight, kReadsInFlight));
    SendReads(walks, limits_.max_in_flight);
  }
  if (!backing_off_[kWrites]) SendWrites();
}

void GroupSession::SendReads(ReadWindow& window, size_t max_in_flight) {
  for (ReadBatch& batch : window.in_flight()) {
    if (!batch.outstanding) SendReadBatch(batch);
  }
  while (window.in_flight().size() < max_in_flight) {
    bool idle = window.in_flight().empty();
    if (!idle && !WorthABatch(window.waiting(), window.in_flight().back().ops.size())) return;
    ReadBatch* batch = window.Next();
    if (batch == nullptr) return;
    metrics_.read_batches.Increment();
    metrics_.ops_per_read_batch.Observe(static_cast<double>(batch->ops.size()));
    SendReadBatch(*batch);
  }
}

void GroupSession::SendReadBatch(ReadBatch& batch) {
  DropUnwanted(batch.ops);
  RefuseLater(batch.ops);
  Clock::Duration now = clock_.Monotonic();
  int64_t log_now = log_time_.At(now);
  for (const OpPtr& op : batch.ops) {
    op->NoteSent(now);
    encoder_.Add(*op, log_now, now, /*resume=*/false);
  }
  batch.outstanding = true;
  leader_.link()->SendRead(batch.id, encoder_.Finish({}));
  leader_.Expect();
}

void GroupSession::WatchHeld() {
  if (held_.empty() || std::exchange(watching_held_, true)) return;
  auto look = [this] {
    watching_held_ = false;
    for (OpPtr& op : held_.TakeReady()) listener_.ReadAgain(std::move(op));
    WatchHeld();
  };
  executor_.PostAfter(kLookForRoomEvery, lifetime_.Guard(look));
}

void GroupSession::DropUnwanted() {
  while (!writes_.empty() && writes_.front().unwanted()) listener_.Drop(writes_.PopFront());
  for (ReadWindow& window : reads_) {
    for (OpPtr& op : window.TakeUnwanted()) listener_.Drop(std::move(op));
  }
}

void GroupSession::DropUnwanted(std::vector<OpPtr>& ops) {
  if (std::ranges::none_of(ops, &ShardOp::unwanted)) return;  // stable_partition would allocate
  auto unwanted = std::stable_partition(ops.begin(), ops.end(),
                                        [](const OpPtr& op) { return !op->unwanted(); });
  std::vector<OpPtr> dropped(std::make_move_iterator(unwanted), std::make_move_iterator(ops.end()));
  ops.erase(unwanted, ops.end());
  for (OpPtr& op : dropped) listener_.Drop(std::move(op));
}

void GroupSession::Connect() {
  if (abandoned_ || idle() || !leader_.Connect()) return;
  backing_off_ = {};
  Flush();
}

// A read that needs more memory than a server has would kill one member after the other. Neither a
// silent member nor one that was never reached has died of it.
void GroupSession::OnBroken(const absl::Status& why) {
  if (std::string(why.message()) == wire::kQuarantineRefusal) met_quarantine_ = true;
  std::vector<OpPtr> suspects;
  if ((greeted_ || leader_.confirmed()) && !absl::IsDeadlineExceeded(why)) {
    for (ReadWindow& window : reads_) {
      std::ranges::move(window.TakeSuspects(), std::back_inserter(suspects));
    }
  }
  Leave({});
  for (OpPtr& op : suspects) {
    listener_.OnFailed(std::move(op), {SuspectReadReply(gid_), ReplyKind::kTimeout});
  }
}

void GroupSession::Leave(std::string_view hint) {
  greeted_ = false;
  leader_.Leave(hint);
  leaving_ = false;
  opening_ = asking_level_ = false;
  leave_hint_.clear();
  window_.NoteLinkLost();
  for (ReadWindow& window : reads_) window.NoteLinkLost();
}

bool GroupSession::AnyOutstanding() const {
  return opening_ || asking_level_ || window_.AnyOutstanding() ||
         std::ranges::any_of(reads_, &ReadWindow::AnyOutstanding);
}

void GroupSession::NoteAnswer() {
  if (leader_.confirmed()) met_quarantine_ = false;
  leader_.Answered(AnyOutstanding());
  listener_.WantFlush();
}

// What is cut off without an answer has an unknown fate; a member that does not lead answers the
// rest at once.
void GroupSession::LeaveWhenAnswered(std::string_view hint) {
  leaving_ = true;
  if (!hint.empty()) leave_hint_ = hint;
  if (AnyOutstanding()) return;
  Leave(leave_hint_);
}

void GroupSession::BackOff(Direction direction, size_t refused_bytes) {
  if (std::exchange(backing_off_[direction], true)) return;
  int refusals = std::min(refusals_[direction]++, 10);
  Clock::Duration full = std::min(kMinBusyBackoff * (1 << refusals), kMaxBusyBackoff);
  auto jitter = Clock::Duration(random_.Uniform(static_cast<uint64_t>(full.count())));
  auto carrying = milliseconds(refused_bytes / kRefusedBytesPerMs);
  auto go_on = [this, direction] {
    backing_off_[direction] = false;
    Flush();
  };
  executor_.PostAfter(full / 2 + jitter + carrying, lifetime_.Guard(go_on));
}

void GroupSession::OnReadReply(std::string_view batch_reply) {
  absl::StatusOr<wire::BatchReply> reply = wire::DecodeBatchReply(batch_reply);
  if (!reply.ok()) return Leave({});
  if (reply->seq == kLevelQuestionId) return OnLevelQuestionAnswered(*reply);
  ReadWindow& window = reads_[static_cast<size_t>(wire::LaneOf(reply->seq))];
  ReadBatch batch = window.Take(reply->seq);
  if (batch.id == 0) return;
  batch.outstanding = false;
  bool executed =
      reply->code == wire::BatchCode::kExecuted && reply->results.size() == batch.ops.size();
  if (executed) {
    leader_.Confirm();
    refusals_[kReads] = 0;
    if (!batch.ops.empty())
      log_time_.Note(reply->log_time_ms, batch.ops.front()->sent(), clock_.Monotonic());
    for (size_t i = 0; i < batch.ops.size(); ++i) {
      if (held_.Holds(batch.ops[i], batch.id, reply->results[i].reply.size())) continue;
      listener_.OnResult(std::move(batch.ops[i]), reply->results[i]);
    }
    WatchHeld();
  } else {
    if (reply->code == wire::BatchCode::kNotLeader) {
      leaving_ = true;
    } else {
      BackOff(kReads, batch.bytes);
    }
    window.in_flight().push_front(std::move(batch));
  }
  NoteAnswer();
  if (leaving_) LeaveWhenAnswered(reply->hint);
}

}  // namespace kdb::routing
