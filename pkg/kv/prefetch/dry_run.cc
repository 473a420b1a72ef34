#include "pkg/kv/prefetch/dry_run.h"

#include <algorithm>
#include <string>

#include "pkg/exec/keyspace/database.h"
#include "pkg/exec/keyspace/encoding.h"
#include "pkg/storage/failed_iterator.h"

namespace kdb::kv {
namespace {

constexpr int64_t kStepsOfDryRun = 200'000;

// Counts do not decide which records a command on keys reads.
class NoCounts final : public exec::KeyCounts {
 public:
  uint64_t Keys(shard::Slot) const override { return 0; }
  uint64_t Expires(shard::Slot) const override { return 0; }
  void AddKeys(shard::Slot, int64_t) override {}
  void AddExpires(shard::Slot, int64_t) override {}
  uint64_t Deletion(shard::Slot) const override { return 0; }
  void NoteDeletion(shard::Slot, uint64_t) override {}
};

// Fails with CANCELLED once the dry run has read enough, or is not wanted any more.
class BoundedReader final : public storage::Reader {
 public:
  BoundedReader(const storage::Reader& snapshot, absl::FunctionRef<bool()> wanted)
      : snapshot_(snapshot), wanted_(wanted) {}

  absl::StatusOr<bool> Get(std::string_view key, std::string* value) const override {
    if (bytes_ >= DryRun::kMaxBytes || !wanted_()) return absl::CancelledError();
    // A page may hold one element of many megabytes, and all threads could load one at once.
    const bool is_page = exec::KindOfRecord(key) == exec::RecordKind::kPage;
    absl::StatusOr<bool> found =
        is_page ? snapshot_.GetSmall(key, value) : snapshot_.Get(key, value);
    if (found.ok() && *found) bytes_ += value->size();
    return found;
  }
  absl::StatusOr<std::optional<char>> FirstByte(std::string_view key) const override {
    return snapshot_.FirstByte(key);
  }
  void Prefetch(std::span<const std::string_view> keys) const override {
    if (bytes_ < DryRun::kMaxBytes && wanted_()) snapshot_.Prefetch(keys);
  }
  std::unique_ptr<storage::Iterator> NewIterator(std::string_view,
                                                 std::string_view) const override {
    return std::make_unique<storage::FailedIterator>(absl::CancelledError());
  }

 private:
  const storage::Reader& snapshot_;
  const absl::FunctionRef<bool()> wanted_;
  mutable size_t bytes_ = 0;
};

}  // namespace

absl::Status DryRun::Run(const PlannedCommand& planned, bool memory_only,
                         absl::FunctionRef<bool()> wanted) {
  KDB_ASSIGN_OR_RETURN(const ShardState::View view, state_.NewView(memory_only));
  const BoundedReader snapshot(*view.snapshot, wanted);
  storage::Overlay overlay(snapshot);
  const storage::Overlay::Meter meter(overlay);
  NoCounts counts;
  uint64_t rev = view.rev;
  exec::Environment env{.reader = overlay,
                        .writer = redis::Writes(*planned.command) ? &overlay : nullptr,
                        .hash_seed = state_.hash_seed(),
                        .owned = view.ownership->owned,
                        .counts = counts,
                        .limits = state_.limits(),
                        .max_op_bytes = kMaxBytes,
                        .now_ms = view.committed_log_time_ms,
                        .hold = view.hold,
                        .rev = &rev,
                        .expiries = &expiries_,
                        .database = planned.database,
                        .max_work = kStepsOfDryRun};
  env.limits.max_value_bytes = std::min(env.limits.max_value_bytes, kMaxBytes);
  env.limits.max_reply_bytes = std::min(env.limits.max_reply_bytes, kMaxBytes);
  // A slot that is moving in has only some of its records.
  bool owned = true;
  exec::ForEachSlot(env, *planned.command, planned.args, &positions_,
                    [&](shard::Slot slot, bool /*locked*/) { owned = owned && env.owned[slot]; });
  if (!owned) return absl::OkStatus();
  std::string reply;
  resp::ReplyWriter writer(resp::Version::kResp2, reply);
  const absl::Status status = exec::Execute(*planned.command, planned.args, env, writer).status();
  const bool at_limit = absl::IsCancelled(status) || (!memory_only && absl::IsOutOfRange(status));
  return at_limit ? absl::OkStatus() : status;
}

}  // namespace kdb::kv
