// How write batches are made and sent.
#include <algorithm>
#include <utility>

#include "pkg/redis/table/internal_commands.h"
#include "pkg/routing/group_session.h"
#include "pkg/routing/op_keys.h"
#include "pkg/routing/router_errors.h"

namespace kdb::routing {

void GroupSession::SendWrites() {
  if (window_.session() == 0) {
    if (opening_ || writes_.empty()) return;
    opening_ = true;
    open_asked_at_ = clock_.Monotonic();
    leader_.link()->OpenSession(++open_request_);
    return leader_.Expect();
  }
  // A batch that a link has taken may be in a log, so its timeout would be -UNKNOWN. A dead member
  // must not cause that doubt.
  if (!leader_.link()->connected()) return leader_.Expect();
  if (window_.AnyRefused()) return ResendRefused();
  while (window_.size() < limits_.max_in_flight && !holding_ && !writes_.empty()) {
    const size_t in_flight = window_.empty() ? 0 : window_.batches().back()->ops.size();
    if (!WorthABatch(writes_.size(), in_flight) || !FormBatch()) return;
  }
}

// In order, and only when no answer is due: else the answer to an earlier send might be taken for
// that of a later one.
void GroupSession::ResendRefused() {
  if (window_.AnyOutstanding()) return;
  // A batch that a full disk emptied takes new ops, unless older ones wait in a later batch: then
  // it goes empty.
  const WriteBatch* last_full = nullptr;
  for (const auto& batch : window_.batches()) {
    if (!batch->ops.empty()) last_full = batch.get();
  }
  bool takes_new = last_full == nullptr;
  for (const auto& batch : window_.batches()) {
    metrics_.batches_resent.Increment();
    if (batch->bytes.empty()) {
      const bool first = batch == window_.batches().front();
      DropUnwanted(batch->ops);
      if (takes_new && !holding_) Fill(*batch, NextOps(first));
      Encode(*batch, first);
    }
    Send(*batch);
    takes_new |= batch.get() == last_full;
  }
}

bool GroupSession::FormBatch() {
  bool first = window_.empty();
  std::vector<OpPtr> ops = NextOps(first);
  if (ops.empty()) return false;
  WriteBatch& batch = window_.Append();
  Fill(batch, std::move(ops));
  Encode(batch, first);
  Send(batch);
  return true;
}

// Takes as many ops from the queue as fit into one batch.
std::vector<OpPtr> GroupSession::NextOps(bool first) {
  if (first && blocked_.EndDeferral()) TakeTurns();
  const bool cannot_resume = !first && blocked_.any();
  std::vector<OpPtr> ops;
  size_t bytes = 0, args = 0;
  while (ops.size() < limits_.max_batch_ops && args < kMaxBatchArgs && !writes_.empty()) {
    if (!ops.empty() && bytes + writes_.front().bytes() > limits_.max_batch_bytes) break;
    // It would only be refused. It leads the next batch once the earlier ones are answered.
    const ShardOp& next = writes_.front();
    if (cannot_resume && blocked_.Blocks(next) && !listener_.MustWait(next)) break;
    OpPtr op = writes_.PopFront();
    if (op->unwanted()) {
      listener_.Drop(std::move(op));
    } else if (listener_.MustWait(*op)) {
      listener_.TakeBack(std::move(op));
    } else if (const redis::Command* later = CommandAbove(*op, apply_level_); later != nullptr) {
      KeepOut(std::move(op), {UpgradeReply(*later, apply_level_, gid_), ReplyKind::kNeedsUpgrade});
    } else {
      op->follows = op->order != nullptr ? op->order->Chain(*op) : Slots();
      bytes += op->bytes();
      args += op->args.size();
      ops.push_back(std::move(op));
    }
  }
  return ops;
}

void GroupSession::TakeTurns() {
  // A new connection has had no turn, so a stream of such connections could fill every entry.
  constexpr uint64_t kOldestFirstEvery = 4;
  std::vector<OpPtr> ops = writes_.TakeInOrder();
  if (++deferrals_ % kOldestFirstEvery != 0) {
    auto turn = [](const OpPtr& op) { return !op->client ? 0 : op->client->last_turn; };
    std::stable_sort(ops.begin(), ops.end(),
                     [&turn](const OpPtr& a, const OpPtr& b) { return turn(a) < turn(b); });
  }
  for (OpPtr& op : ops) writes_.PushBack(std::move(op));
}

void GroupSession::Fill(WriteBatch& batch, std::vector<OpPtr> ops) {
  metrics_.write_batches.Increment();
  metrics_.ops_per_write_batch.Observe(static_cast<double>(ops.size()));
  batch.SetOps(std::move(ops));
}

void GroupSession::Encode(WriteBatch& batch, bool first) {
  Clock::Duration now = clock_.Monotonic();
  int64_t log_now = log_time_.At(now);
  blocked_.PlanResumes(batch, first, [this](const ShardOp& op) { return listener_.MustWait(op); });
  for (shard::Slot slot : batch.lifts) encoder_.AddLift(slot);
  for (const OpPtr& op : batch.ops) {
    op->NoteSent(now);
    encoder_.Add(*op, log_now, now, op->resumes());
  }
  batch.bytes = encoder_.Finish(
      {.session = window_.session(), .seq = batch.seq, .ack_below = window_.ack_below()});
}

void GroupSession::Send(WriteBatch& batch) {
  WriteWindow::NoteSent(batch);
  leader_.link()->SendWrite(batch.bytes);
  leader_.Expect();
}

}  // namespace kdb::routing
