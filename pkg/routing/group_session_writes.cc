// How write batches are made and sent.
#include <algorithm>
#include <utility>

#include "pkg/redis/table/internal_commands.h"
#include "pkg/routing/group_session.h"
#include "pkg/routing/router_errors.h"

namespace kdb::routing {

void GroupSession::SendWrites() {
  if (window_.session() == 0) {
    if (opening_ || (writes_.empty() && !AwaitsLevel())) return;
    opening_ = true;
    open_asked_at_ = clock_.Monotonic();
    leader_.link()->OpenSession(++open_request_);
    return leader_.Expect();
  }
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
      Encode(*batch, /*resume=*/first);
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
  Encode(batch, /*resume=*/first);
  Send(batch);
  return true;
}

// Takes as many ops from the queue as fit into one batch.
std::vector<OpPtr> GroupSession::NextOps(bool first) {
  if (first && (deferring_ || met_lock_)) {
    deferring_ = met_lock_ = false;
    copied_key_.reset();
    TakeTurns();
  }
  const bool cannot_resume = !first && refused_.any();
  std::vector<OpPtr> ops;
  size_t bytes = 0, args = 0;
  while (ops.size() < limits_.max_batch_ops && args < kMaxBatchArgs && !writes_.empty()) {
    if (!ops.empty() && bytes + writes_.front().bytes() > limits_.max_batch_bytes) break;
    // It would only be refused. It leads the next batch once the earlier ones are answered.
    if (cannot_resume && Blocked(writes_.front()) && !listener_.MustWait(writes_.front())) break;
    OpPtr op = writes_.PopFront();
    if (op->unwanted()) {
      listener_.Drop(std::move(op));
    } else if (listener_.MustWait(*op)) {
      listener_.TakeBack(std::move(op));
    } else if (const redis::Command* later = LaterCommand(*op); later != nullptr) {
      KeepOut(std::move(op), {UpgradeReply(*later, apply_level_, gid_), ReplyKind::kNeedsUpgrade});
    } else {
      const bool chains = op->order != nullptr && apply_level_ >= kOrderLevel;
      op->follows = chains ? op->order->Chain(*op) : Slots();
      bytes += op->bytes();
      args += op->args.size();
      ops.push_back(std::move(op));
    }
  }
  return ops;
}

void GroupSession::TakeTurns() {
  std::vector<OpPtr> ops = writes_.TakeInOrder();
  auto turn = [](const OpPtr& op) { return !op->client ? 0 : op->client->last_turn; };
  std::stable_sort(ops.begin(), ops.end(),
                   [&turn](const OpPtr& a, const OpPtr& b) { return turn(a) < turn(b); });
  for (OpPtr& op : ops) writes_.PushBack(std::move(op));
}

void GroupSession::Fill(WriteBatch& batch, std::vector<OpPtr> ops) {
  metrics_.write_batches.Increment();
  metrics_.ops_per_write_batch.Observe(static_cast<double>(ops.size()));
  for (const OpPtr& op : ops) op->batch = &batch;
  batch.ops = std::move(ops);
}

// `resume`: all earlier batches are answered, so that ops of slots of which some were refused may
// go again (design 5).
void GroupSession::Encode(WriteBatch& batch, bool resume) {
  Clock::Duration now = clock_.Monotonic();
  int64_t log_now = log_time_.At(now);
  batch.resumes = false;
  batch.lifts.clear();
  for (const OpPtr& op : batch.ops) op->resumes = false;
  if (resume && refused_.any()) PlanResumes(batch);
  for (shard::Slot slot : batch.lifts) encoder_.AddLift(slot);
  for (const OpPtr& op : batch.ops) {
    if (op->sent == Clock::Duration::zero()) op->sent = now;
    encoder_.Add(*op, log_now, now, op->resumes, apply_level_);
  }
  wire::BatchHeader header = NewestHeader();
  header.session = window_.session();
  header.seq = batch.seq;
  header.ack_below = window_.ack_below();
  batch.bytes = encoder_.Finish(header);
}

bool GroupSession::Blocked(const ShardOp& op) const {
  return std::any_of(op.slots.begin(), op.slots.end(),
                     [this](shard::Slot slot) { return refused_[slot]; });
}

// The group refuses a session's ops of a slot from the first refusal until an op resumes, which
// lifts the block for all of that op's slots. Any op of this batch may be refused, too. So an op
// may only resume if no earlier one of the batch shares a slot with it. Otherwise its blocked slots
// are lifted one by one, before the first op.
void GroupSession::PlanResumes(WriteBatch& batch) {
  std::bitset<shard::kSlots> before;
  auto taken = [&before](shard::Slot slot) -> bool { return before[slot]; };
  for (const OpPtr& op : batch.ops) {
    if (Blocked(*op) && !listener_.MustWait(*op)) {
      op->resumes = std::none_of(op->slots.begin(), op->slots.end(), taken);
      for (shard::Slot slot : op->slots) {
        if (!op->resumes && refused_[slot] && !before[slot]) batch.lifts.push_back(slot);
      }
      batch.resumes |= op->resumes || !batch.lifts.empty();
    }
    for (shard::Slot slot : op->slots) before.set(slot);
  }
}

void GroupSession::Send(WriteBatch& batch) {
  WriteWindow::NoteSent(batch);
  leader_.link()->SendWrite(batch.bytes);
  leader_.Expect();
}

}  // namespace kdb::routing
