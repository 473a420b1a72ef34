#include "pkg/routing/write_window.h"

#include <algorithm>

#include "pkg/base/check.h"
#include "pkg/base/mutant.h"

namespace kdb::routing {
namespace {

constexpr size_t kKeptArguments = 4096;  // room for more is freed after the op

}  // namespace

void OpEncoder::Add(const ShardOp& op, int64_t log_now_ms, Clock::Duration now, bool resume) {
  using std::chrono::duration_cast;
  using std::chrono::milliseconds;
  scratch_.resp_version = op.resp_version;
  scratch_.user = op.user == nullptr ? std::string_view() : *op.user;
  scratch_.resume = resume;
  const bool logged = IsInLog(op.place) || op.place == Place::kRound;
  const bool may_need_log = !logged && !op.writes() && op.has_command(redis::IsEval);
  scratch_.may_defer = (logged || may_need_log) && !op.slots.empty();
  scratch_.has_script_texts = logged && scratch_.may_defer && !op.script_texts.empty();
  scratch_.bounded_reply = op.rides();
  scratch_.cursor = op.cursor();
  scratch_.writer = op.writes() ? op.writer : 0;
  const bool wants_keys = op.client && op.client->script_keys != nullptr;
  scratch_.reports_keys = wants_keys && op.has_command(redis::IsEval);
  scratch_.slots.assign(op.slots.begin(), op.slots.end());
  scratch_.confined = op.reach == Reach::kProven;
  scratch_.follows.clear();
  if (logged && !op.follows.empty()) {
    scratch_.follows.assign(op.follows.begin(), op.follows.end());
  }
  if (KDB_MUTANT(all_groups_without_slots) && op.for_all_groups()) scratch_.slots.clear();
  AddCommands(op);
  // The estimate of log time lags behind it, so not_after is never later than the deadline. It is
  // at least 1: 0 means none.
  Clock::Duration deadline = op.deadline();
  if (op.client) deadline = std::min(deadline, op.client->deadline);
  int64_t left_ms = duration_cast<milliseconds>(deadline - now).count();
  scratch_.not_after_ms = log_now_ms == 0 ? 0 : std::max<int64_t>(1, log_now_ms + left_ms);
  builder_.AddOp(scratch_);
  if (op.transaction != nullptr || op.args.size() > kKeptArguments) scratch_ = {};
}

void OpEncoder::AddLift(shard::Slot slot) {
  wire::Op lift;
  lift.resume = true;
  lift.slots.push_back(slot);
  lift.commands.push_back({kSlotProbe.name});
  builder_.AddOp(lift);
}

std::string OpEncoder::Finish(wire::BatchHeader header) {
  header.may_step = header.may_borrow = header.may_throttle = true;
  return builder_.Finish(header);
}

void OpEncoder::AddCommands(const ShardOp& op) {
  scratch_.commands.resize(op.transaction == nullptr ? 1 : op.transaction->commands.size());
  scratch_.databases.assign(scratch_.commands.size(), op.database);
  const bool single = op.transaction == nullptr && op.versions.empty();
  scratch_.kind = single ? wire::OpKind::kSingle : wire::OpKind::kMulti;
  scratch_.watches.clear();
  for (size_t i = 0; i < op.versions.size() && !KDB_MUTANT(mget_is_not_validated); ++i) {
    scratch_.watches.push_back({op.args[1 + i], op.versions[i], op.database});
  }
  if (op.transaction == nullptr) return op.args.Views(&scratch_.commands.front());
  for (size_t i = 0; i < scratch_.commands.size(); ++i) {
    op.transaction->commands[i].args.Views(&scratch_.commands[i]);
    scratch_.databases[i] = op.transaction->commands[i].database;
  }
  for (const WatchedKey& watched : op.transaction->watches) {
    scratch_.watches.push_back({watched.key, watched.version, watched.database});
  }
}

void WriteWindow::Reset(uint64_t session) {
  KDB_CHECK(batches_.empty(), "a session is replaced with batches unresolved");
  session_ = session;
  next_seq_ = 1;
}

bool WriteWindow::AnyOutstanding() const {
  return std::any_of(batches_.begin(), batches_.end(),
                     [](const auto& batch) { return batch->outstanding; });
}

bool WriteWindow::AnyRefused() const {
  return std::any_of(batches_.begin(), batches_.end(),
                     [](const auto& batch) { return !batch->outstanding; });
}

bool WriteWindow::AnyDoubtful() const {
  return std::any_of(batches_.begin(), batches_.end(),
                     [](const auto& batch) { return batch->doubts > 0; });
}

WriteBatch& WriteWindow::Append() {
  auto batch = std::make_unique<WriteBatch>();
  batch->seq = next_seq_++;
  return *batches_.emplace_back(std::move(batch));
}

WriteBatch* WriteWindow::Find(uint64_t seq) {
  for (const auto& batch : batches_) {
    if (batch->seq == seq) return batch.get();
  }
  return nullptr;
}

std::vector<OpPtr> WriteWindow::Take(uint64_t seq) {
  auto it = std::find_if(batches_.begin(), batches_.end(),
                         [seq](const auto& batch) { return batch->seq == seq; });
  std::vector<OpPtr> ops = (*it)->TakeOps();
  batches_.erase(it);
  return ops;
}

void WriteWindow::NoteSent(WriteBatch& batch) {
  batch.outstanding = true;
  ++batch.doubts;
}

void WriteWindow::NoteRefused(WriteBatch& batch) {
  if (!batch.outstanding) return;
  batch.outstanding = false;
  --batch.doubts;
  if (batch.doubts == 0 || KDB_MUTANT(retry_with_other_bytes)) batch.bytes.clear();
}

void WriteWindow::NoteLinkLost() {
  for (const auto& batch : batches_) batch->outstanding = false;
}

}  // namespace kdb::routing
