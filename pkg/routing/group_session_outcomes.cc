// What the answers to a session's opening and to its write batches mean.
#include <algorithm>
#include <utility>

#include "pkg/base/mutant.h"
#include "pkg/routing/group_session.h"
#include "pkg/routing/router_errors.h"

namespace kdb::routing {

void GroupSession::OnSessionOpened(uint64_t request_id, uint64_t session, int64_t log_time_ms) {
  leader_.Confirm();
  if (request_id != open_request_ || !opening_) return;
  opening_ = false;
  metrics_.sessions_opened.Increment();
  window_.Reset(session);
  log_time_.Note(log_time_ms, open_asked_at_, clock_.Monotonic());
  NoteAnswer();
  if (leaving_) LeaveWhenAnswered({});
}

void GroupSession::OnSessionRefused(uint64_t request_id, wire::BatchCode why,
                                    std::string_view leader_address) {
  const bool leads = why == wire::BatchCode::kBusy || why == wire::BatchCode::kDiskFull;
  if (leads) leader_.Confirm();
  if (!leads && why != wire::BatchCode::kFullNoLeader) return Leave(leader_address);
  if (request_id != open_request_ || !opening_) return;
  opening_ = false;
  if (why != wire::BatchCode::kBusy) AnswerWaitingFull();
  leaving_ |= why == wire::BatchCode::kFullNoLeader;
  BackOff(kWrites, 0);
  NoteAnswer();
  if (leaving_) LeaveWhenAnswered({});
}

void GroupSession::OnWriteReply(std::string_view batch_reply) {
  absl::StatusOr<wire::BatchReply> reply = wire::DecodeBatchReply(batch_reply);
  // Bytes that make no sense: another release, or damage. The stream is not to be trusted any
  // further.
  if (!reply.ok()) return Leave({});
  if (reply->session != window_.session()) return;
  WriteBatch* batch = window_.Find(reply->seq);
  if (batch == nullptr || !batch->outstanding) return;
  const bool unled =
      reply->code == wire::BatchCode::kNotLeader || reply->code == wire::BatchCode::kFullNoLeader;
  if (!unled) leader_.Confirm();
  if (!batch->ops.empty())
    log_time_.Note(reply->log_time_ms, batch->ops.front()->sent(), clock_.Monotonic());
  switch (reply->code) {
    case wire::BatchCode::kExecuted:
      OnExecuted(*batch, reply->results);
      break;
    case wire::BatchCode::kGap:
      OnGap(*batch, reply->last);
      break;
    case wire::BatchCode::kExpired:
      metrics_.sessions_expired.Increment();
      AbandonSession();
      break;
    case wire::BatchCode::kBusy:
      BackOff(kWrites, batch->bytes.size());  // before they are forgotten
      WriteWindow::NoteRefused(*batch);
      break;
    case wire::BatchCode::kNotLeader:
      WriteWindow::NoteRefused(*batch);
      leaving_ = true;
      break;
    case wire::BatchCode::kTrimmed:
      OnTrimmed(reply->seq);
      break;
    case wire::BatchCode::kMalformed:
      OnMalformed(reply->seq);
      break;
    case wire::BatchCode::kFullNoLeader:
      leaving_ = true;
      [[fallthrough]];
    case wire::BatchCode::kDiskFull:
      OnDiskFull(*batch);
      break;
  }
  NoteAnswer();
  if (leaving_) LeaveWhenAnswered(reply->hint);
}

void GroupSession::OnExecuted(const WriteBatch& batch, std::span<const wire::Result> results) {
  refusals_[kWrites] = 0;
  const bool early = batch.seq != window_.ack_below();  // an earlier batch has to be sent again
  const bool complete = results.size() == batch.lifts.size() + batch.ops.size();
  if (complete) blocked_.BeginAnswer(batch, results.first(batch.lifts.size()));
  std::vector<OpPtr> ops = window_.Take(batch.seq);  // `batch` is gone
  writes_wait_since_.reset();
  if (!window_.empty() || !writes_.empty()) writes_wait_since_ = clock_.Monotonic();
  if (!complete) {
    for (OpPtr& op : ops) listener_.OnOutcomeUnknown(std::move(op));
    return;
  }
  results = results.last(ops.size());
  for (size_t i = 1; i < ops.size(); ++i) {
    if (results[i].code == wire::ResultCode::kDeferred) listener_.NoteTurn(*ops[i - 1]);
  }
  for (size_t i = 0; i < ops.size(); ++i) {
    OpPtr& op = ops[i];
    const wire::Result& result = results[i];
    const bool follows = blocked_.NoteResult(*op, result.code);
    if (result.code == wire::ResultCode::kLocked) listener_.NoteTurn(*op);
    if (follows && blocked_.deferring()) {
      NoteFollower(*op);
      listener_.OnDeferred(std::move(op));
    } else if (follows) {
      listener_.OnBlocked(std::move(op));
    } else if (early && op->rides() && result.code == wire::ResultCode::kReply) {
      // An older read in that batch may have to be done again, and would see a later moment.
      listener_.ReadAgain(std::move(op));
    } else {
      listener_.OnResult(std::move(op), result);
    }
  }
}

void GroupSession::NoteFollower(ShardOp& op) {
  if (!op.cursor().empty()) {
    // It goes first next time. Otherwise a stream of held writes could keep it from its steps.
    if (op.client) op.client->last_turn = 0;
    return;
  }
  // Finding out would cost all clients a trip for each such write. A client's later ops wait
  // anyway.
  if (blocked_.WritesCopiedKey(op) && !op.overtakes()) op.setback = Setback::kKeyIsCopied;
}

void GroupSession::OnTrimmed(uint64_t seq) {
  for (OpPtr& op : window_.Take(seq)) listener_.OnOutcomeUnknown(std::move(op));
}

// Earlier numbers must go first; ResendRefused sends all from the first unresolved one. If the
// group forgot a number that it had answered, this session can never go on.
void GroupSession::OnGap(WriteBatch& batch, uint64_t last) {
  WriteWindow::NoteRefused(batch);
  if (last + 1 < window_.ack_below()) AbandonSession();
}

// The batch took its number in the log all the same (pkg/kv), so those behind it go on: they may
// have been executed by now, and must not be sent again under other numbers. Should the group not
// have used the number, it answers the next one with a gap.
void GroupSession::OnMalformed(uint64_t seq) {
  wire::Result failed;
  failed.code = wire::ResultCode::kFailed;
  failed.reply = kMalformedReply;
  for (OpPtr& op : window_.Take(seq)) listener_.OnResult(std::move(op), failed);
}

// The numbers stay, and stand for the next ops when there is room. Answered is everything that is
// certain to be in no log; a batch that may be in one waits for its fate, and so does one that
// lifts a freeze: the ops behind it rely on that.
void GroupSession::OnDiskFull(WriteBatch& refused) {
  WriteWindow::NoteRefused(refused);
  for (const auto& batch : window_.batches()) {
    if (!batch->bytes.empty() || batch->resumes) continue;
    for (OpPtr& op : batch->TakeOps())
      KeepOut(std::move(op), {kDiskFullReply, ReplyKind::kDiskFull});
  }
  AnswerWaitingFull();
  BackOff(kWrites, refused.bytes.size());
}

void GroupSession::AnswerWaitingFull() {
  for (OpQueue waiting = std::move(writes_); !waiting.empty();)
    KeepOut(waiting.PopFront(), {kDiskFullReply, ReplyKind::kDiskFull});
}

void GroupSession::KeepOut(OpPtr op, Reply reply) {
  op->needs_log = false;  // a group without room answers such a script as a read
  if (!op->writes()) return listener_.ReadAgain(std::move(op));
  listener_.OnFailed(std::move(op), std::move(reply));
}

// The session is gone for good: whatever was sent only after that is not executed and goes into a
// new one; the fate of what was sent before is unknown.
void GroupSession::AbandonSession() {
  std::vector<OpPtr> unknown, again;
  while (!window_.empty()) {
    const bool doubtful =
        window_.batches().front()->doubtful_before() && !KDB_MUTANT(retry_in_new_session);
    for (OpPtr& op : window_.Take(window_.ack_below())) {
      (doubtful && op->changes_keys() ? unknown : again).push_back(std::move(op));
    }
  }
  window_.Reset(0);
  blocked_.Clear();
  Requeue(std::move(again));
  for (OpPtr& op : unknown) listener_.OnOutcomeUnknown(std::move(op));
}

void GroupSession::Requeue(std::vector<OpPtr> ops) {
  for (OpPtr& op : ops) writes_.PushBack(std::move(op));
  for (OpPtr& op : writes_.TakeInOrder()) {
    if (listener_.MustWait(*op)) {
      listener_.TakeBack(std::move(op));
    } else {
      writes_.PushBack(std::move(op));
    }
  }
}

}  // namespace kdb::routing
