#include <algorithm>

#include "pkg/base/mutant.h"
#include "pkg/base/random.h"
#include "pkg/base/status.h"
#include "pkg/kv/loans/lender.h"
#include "pkg/kv/look_ahead.h"
#include "pkg/kv/op_runner.h"
#include "pkg/kv/shard_state.h"
#include "pkg/redis/runs_script.h"

namespace kdb::kv {
namespace {

// Replies of a read batch beyond this are left for another: what is read at once is bounded by it
// and one reply.
constexpr size_t kMaxReadReplyBytes = 4 << 20;

bool EvaluatesScript(const wire::Op& op) {
  return std::any_of(op.commands.begin(), op.commands.end(), [](const wire::CommandArgs& args) {
    const redis::Command* command = redis::FindCommand(args[0]);
    return command != nullptr && redis::IsEval(*command);
  });
}

// Stops building a reply that outgrows `room`, and returns false then. A script could catch that
// error, so only op-memory bounds it while it runs.
absl::StatusOr<bool> RunWithin(const wire::Op& op, size_t room, OpRunner& runner,
                               wire::BatchReplyBuilder& results) {
  const bool bounded = room != SIZE_MAX && !EvaluatesScript(op);
  KDB_RETURN_IF_ERROR(runner.Run(op, bounded ? room : SIZE_MAX, results));
  return results.bytes() <= room && !(bounded && runner.stop().reply_too_large);
}

// Ops after the first `max_steps` are left for another batch, too. False: the replies need more
// than `room`.
absl::StatusOr<bool> RunAll(uint64_t gid, const wire::Batch& batch, int64_t max_steps, size_t room,
                            ShardState::LogNow log_now, exec::Environment& env, OpRunner& runner,
                            wire::BatchReplyBuilder& results) {
  int64_t steps = 0;
  LookAhead look_ahead(env.reader, batch.ops);
  bool fits = true;
  for (size_t i = 0; i < batch.ops.size() && fits; ++i) {
    look_ahead.Reach(i);
    const wire::Op& op = batch.ops[i];
    auto late = [&op, log_now] { return op.not_after_ms != 0 && op.not_after_ms < log_now(); };
    env.is_late.emplace(late);
    if (results.bytes() >= kMaxReadReplyBytes || steps >= max_steps) {
      results.AddResult({.code = wire::ResultCode::kByIndex});
    } else if (batch.header.may_borrow && wire::IsLoanOp(op, wire::kFetchCommand)) {
      KDB_ASSIGN_OR_RETURN(std::string answer, Fetch(gid, env.reader, op.commands[0][1]));
      results.AddResult({}, &answer);
      fits = results.bytes() <= room;
    } else {
      KDB_ASSIGN_OR_RETURN(fits, RunWithin(op, room, runner, results));
      steps += env.usage.steps;
    }
  }
  env.is_late.reset();
  return fits;
}

}  // namespace

ShardState::SlotsView ShardState::PublishedSlots() const {
  MutexLock lock(mu_);
  return slots_;
}

// Ownership must be that of the snapshot, or a read would be answered from a slot that was handed
// over (design 5). The apply thread unpublishes the ownership before a write that changes it and
// publishes the new one after: when the same one is published before and after the snapshot is
// taken, no such write fell in between. Otherwise the snapshot's own records tell. The same goes
// for the counts, the loans and the hold on expiry.
absl::StatusOr<ShardState::View> ShardState::NewView(bool memory_only) const {
  View view;
  const SlotsView before = PublishedSlots();
  view.snapshot = memory_only ? engine_.NewMemorySnapshot() : engine_.NewSnapshot();
  view.committed_log_time_ms = committed_log_time_ms_;  // after the snapshot: not below its
  const SlotsView after = PublishedSlots();
  if (before.counts == after.counts) view.counts = after.counts;
  if (before.ownership == after.ownership) view.ownership = after.ownership;
  if (view.ownership == nullptr) {
    if (memory_only) return absl::OutOfRangeError("the ownership of slots is being written");
    KDB_ASSIGN_OR_RETURN(Ownership there, LoadOwnership(*view.snapshot));
    view.ownership = std::make_shared<Ownership>(there);
  }
  if (after.loans != nullptr && before.loans == after.loans) {
    view.lent = after.loans->lent;
  } else {
    KDB_ASSIGN_OR_RETURN(view.lent, ReadLentSlots(*view.snapshot));
  }
  if (after.hold != nullptr && before.hold == after.hold) {
    view.hold = *after.hold;
  } else {
    // A later entry's time would hide keys that a later hold keeps.
    KDB_ASSIGN_OR_RETURN(view.hold, exec::ReadHold(*view.snapshot));
    KDB_ASSIGN_OR_RETURN(const auto system, storage::ReadSystemRecord(*view.snapshot));
    view.committed_log_time_ms = system.log_time_ms;
  }
  MutexLock lock(mu_);
  view.rev = stats_.rev;
  view.level = stats_.apply_level;
  return view;
}

absl::StatusOr<ReadResult> ShardState::Read(std::string_view bytes, uint64_t id, LogNow log_now,
                                            const ReadOptions& options) const {
  absl::StatusOr<ReadResult> read = ReadView(bytes, id, log_now, options);
  if (options.memory_only && absl::IsOutOfRange(read.status())) {
    return ReadResult{.reply = {}, .needs_disk = true};
  }
  return read;
}

// Reads see time `now`, which is not below that of any entry in the snapshot. What they hide by an
// entry's time stays hidden for ever; what they hide by the local clock alone could come back under
// the next leader.
absl::StatusOr<ReadResult> ShardState::ReadView(std::string_view bytes, uint64_t id, LogNow log_now,
                                                const ReadOptions& options) const {
  Clock::Duration start = stopwatch_.Monotonic();
  auto batch = wire::DecodeBatch(bytes);
  if (!batch.ok()) {
    return ReadResult{.reply = wire::BatchReplyBuilder::Refusal(
                          {.seq = id, .code = wire::BatchCode::kMalformed})};
  }
  KDB_ASSIGN_OR_RETURN(const View view, NewView(options.memory_only));

  int64_t now = std::max(log_now(), view.committed_log_time_ms);
  int64_t newest_hidden_ms = INT64_MIN;
  SnapshotCounts keys(*view.snapshot, view.counts);
  // Executors draw random numbers from rev; reads need not be the same on every replica.
  uint64_t rev = Random(view.rev ^ (id << 32) ^ static_cast<uint64_t>(now)).Next();
  exec::Environment env{.reader = *view.snapshot,
                        .writer = nullptr,
                        .hash_seed = group_.hash_seed,
                        .owned = view.ownership->owned,
                        .lent = view.lent,
                        .counts = keys,
                        .limits = rules_.limits,
                        .max_op_bytes = local_.op_memory,
                        .now_ms = now,
                        .hold = view.hold,
                        .calendar = options.calendar,
                        .rev = &rev,
                        .newest_hidden_ms = &newest_hidden_ms,
                        .scripts = &scripts_,
                        .subscribers = options.subscribers,
                        .quick = options.memory_only};
  // A hold that has ended only by the local clock may still be extended.
  const int64_t expired_for_good_ms = view.hold.ExpiredUntil(view.committed_log_time_ms);
  if (options.expired == ExpiredKeys::kShow) env.hide_until_ms = expired_for_good_ms;
  ResultCounts counts = {};
  OpRunner runner(*view.ownership, env, counts);
  if (batch->header.may_borrow) runner.AllowBorrowing();
  if (view.level >= kPriceLevel && !options.no_room) runner.AllowTries(view.level);
  wire::BatchReplyBuilder results;
  results.Start(0, id, now);
  KDB_ASSIGN_OR_RETURN(const bool fits, RunAll(group_.gid, *batch, rules_.batch_budget_steps,
                                               options.room, log_now, env, runner, results));
  KDB_RETURN_IF_ERROR(keys.status());
  if (!fits) return ReadResult{.reply = {}, .needs_room = true};

  const bool needs_tick =
      newest_hidden_ms > expired_for_good_ms && !KDB_MUTANT(expire_by_local_clock);
  if (needs_tick) metrics_.OnReadNeedsTick();
  metrics_.OnRead(counts, stopwatch_.Monotonic() - start);
  return ReadResult{.reply = results.Finish(), .needs_tick = needs_tick};
}

}  // namespace kdb::kv
