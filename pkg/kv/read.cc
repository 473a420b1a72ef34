#include <algorithm>

#include "pkg/base/mutant.h"
#include "pkg/base/random.h"
#include "pkg/base/status.h"
#include "pkg/kv/loans/lender.h"
#include "pkg/kv/look_ahead.h"
#include "pkg/kv/op_runner.h"
#include "pkg/kv/shard_state.h"
#include "pkg/redis/runs_script.h"
#include "pkg/shard/feature_versions.h"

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

bool UsesOnlyMemory(OnMiss on_miss) {
  return on_miss == OnMiss::kGiveUp || on_miss == OnMiss::kSkipOp;
}

// Executes the ops of one read batch.
class BatchRead {
 public:
  // All outlive the object.
  struct Parts {
    uint64_t gid;
    const wire::Batch& batch;
    const ShardState::View& view;
    const ReadOptions& options;
    const storage::Reader& reader;
    exec::SlotAccess& access;  // of each new environment
    absl::FunctionRef<exec::Environment()> new_env;
    int64_t max_steps;      // later ops are left for another batch
    int64_t& not_after_ms;  // gets the deadline of the running op
    LoadMeter* load;
  };
  explicit BatchRead(const Parts& parts) : parts_(parts) {}

  // False: the replies need more than the room.
  absl::StatusOr<bool> Run(wire::BatchReplyBuilder& results) {
    for (;; ++next_) {
      absl::StatusOr<bool> fits = RunUntilError(results);
      const OnMiss on_miss = parts_.options.on_miss;
      const bool ends_op = on_miss == OnMiss::kSkipOp || on_miss == OnMiss::kWait;
      if (!ends_op || !absl::IsOutOfRange(fits.status())) return fits;
      const auto code =
          on_miss == OnMiss::kWait ? wire::ResultCode::kLate : wire::ResultCode::kByIndex;
      ++counts_[static_cast<size_t>(code)];
      results.AddResult({.code = code});
    }
  }
  const ResultCounts& counts() const { return counts_; }

 private:
  // An op that fails may leave the environment and the runner in any state, so these are new.
  absl::StatusOr<bool> RunUntilError(wire::BatchReplyBuilder& results) {
    const auto& [header, ops] = parts_.batch;
    const size_t room = parts_.options.room;
    exec::Environment env = parts_.new_env();
    env.usage.random_draws = draws_;
    OpRunner runner(*parts_.view.ownership, parts_.access, env, counts_);
    runner.MeasureWith(parts_.load);
    if (header.may_borrow) runner.AllowBorrowing();
    if (header.may_throttle) runner.AllowThrottling();
    const uint32_t level = parts_.view.level;
    if (level >= kPriceLevel && !parts_.options.no_room) runner.AllowTries(level);
    bool fits = true;
    for (; next_ < ops.size() && fits; ++next_) {
      look_ahead_.Reach(next_);
      const wire::Op& op = ops[next_];
      parts_.not_after_ms = op.not_after_ms;
      if (results.bytes() >= kMaxReadReplyBytes || steps_ >= parts_.max_steps) {
        results.AddResult({.code = wire::ResultCode::kByIndex});
      } else if (header.may_borrow && wire::IsLoanOp(op, wire::kFetchCommand)) {
        KDB_ASSIGN_OR_RETURN(std::string answer, Fetch(parts_.gid, env.reader, op.commands[0][1]));
        results.AddResult({}, &answer);
        fits = results.bytes() <= room;
      } else {
        const absl::StatusOr<bool> ran = RunWithin(op, room, runner, results);
        steps_ += env.usage.steps;
        draws_ = env.usage.random_draws;
        KDB_ASSIGN_OR_RETURN(fits, ran);
      }
    }
    return fits;
  }

  const Parts parts_;
  LookAhead look_ahead_{parts_.reader, parts_.batch.ops};
  ResultCounts counts_ = {};
  size_t next_ = 0;
  int64_t steps_ = 0;
  uint64_t draws_ = 0;
};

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
    view.locks = after.loans;
  } else {
    KDB_ASSIGN_OR_RETURN(Locks locks, ReadLocks(*view.snapshot));
    view.locks = std::make_shared<Locks>(std::move(locks));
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
  if (options.on_miss != OnMiss::kWait && absl::IsOutOfRange(read.status())) {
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
  KDB_ASSIGN_OR_RETURN(const View view, NewView(UsesOnlyMemory(options.on_miss)));
  int64_t not_after_ms = 0;
  const auto is_late = [&] { return not_after_ms != 0 && not_after_ms < log_now(); };
  const auto check = [&] {
    if (UsesOnlyMemory(options.on_miss) || !DiskIsSlow()) return absl::OkStatus();
    const bool waits = options.on_miss == OnMiss::kWait && !is_late();
    return waits ? absl::OkStatus() : absl::OutOfRangeError("the disk is slow");
  };
  const storage::CheckedReader reader(*view.snapshot, std::cref(check));

  int64_t now = std::max(log_now(), view.committed_log_time_ms);
  int64_t newest_hidden_ms = INT64_MIN;
  SnapshotCounts keys(*view.snapshot, view.counts);
  // Executors draw random numbers from rev; reads need not be the same on every replica.
  uint64_t rev = Random(view.rev ^ (id << 32) ^ static_cast<uint64_t>(now)).Next();
  // A hold that has ended only by the local clock may still be extended.
  const int64_t expired_for_good_ms = view.hold.ExpiredUntil(view.committed_log_time_ms);
  const bool shows_expired = options.expired == ExpiredKeys::kShow;
  exec::SlotAccess access({.owned = &view.ownership->owned,
                           .frozen = &view.ownership->frozen,
                           .lent = &view.locks->lent,
                           .locked = &view.locks->locked});
  const auto new_env = [&]() -> exec::Environment {
    return {.reader = reader,
            .writer = nullptr,
            .hash_seed = group_.hash_seed,
            .slots = access,
            .counts = keys,
            .limits = rules_.limits,
            .max_op_bytes = local_.op_memory,
            .rev = &rev,
            .newest_hidden_ms = &newest_hidden_ms,
            .hide_until_ms = shows_expired ? expired_for_good_ms : INT64_MAX,
            .scripts = &scripts_,
            .subscribers = options.subscribers,
            .quick = options.quick,
            .memory_only = UsesOnlyMemory(options.on_miss),
            .is_late = absl::FunctionRef<bool()>(is_late),
            // Until finalization, a read answers as it would on the previous release.
            .level = std::max(view.level, shard::kFloor.groups),
            .now_ms = now,
            .hold = view.hold,
            .calendar = options.calendar};
  };
  BatchRead read({group_.gid, *batch, view, options, reader, access, new_env,
                  rules_.batch_budget_steps, not_after_ms, local_.load});
  wire::BatchReplyBuilder results;
  results.Start(0, id, now);
  results.Expect(batch->ops.size(), std::min(options.room, kMaxReadReplyBytes));
  KDB_ASSIGN_OR_RETURN(const bool fits, read.Run(results));
  KDB_RETURN_IF_ERROR(keys.status());
  if (!fits) return ReadResult{.reply = {}, .needs_room = true};

  const bool needs_tick =
      newest_hidden_ms > expired_for_good_ms && !KDB_MUTANT(expire_by_local_clock);
  if (needs_tick) metrics_.OnReadNeedsTick();
  metrics_.OnRead(read.counts(), stopwatch_.Monotonic() - start);
  return ReadResult{.reply = results.Finish(), .needs_tick = needs_tick};
}

}  // namespace kdb::kv
