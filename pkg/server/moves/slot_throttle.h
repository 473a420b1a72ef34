// Limits the writes to moving slots before the log, so that a move catches up with them. The mover
// grants credit as changes leave, and each admitted write spends some.
#pragma once

#include <atomic>
#include <bitset>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "pkg/base/clock.h"
#include "pkg/base/mutex.h"
#include "pkg/shard/slot.h"
#include "pkg/wire/batch.h"

namespace kdb::server {

// Thread-safe. Weights are in the unit of kv::DirtyRecords::noted_weight.
class SlotThrottle {
 public:
  // It begins without credit.
  void Start(std::span<const shard::Slot> slots);
  void Stop() { active_ = false; }
  bool active() const { return active_; }
  // Lets writes add `weight`. They have really added `noted` since the last call. That sets the
  // price of later writes, because a short command can change many records.
  void Grant(uint64_t weight, uint64_t noted);

  // Judges an encoded wire::Batch. If ops exceed the credit, *rewritten gets the batch with those
  // ops marked. False: the batch's version has no such mark, so the whole batch must wait.
  bool Admit(std::string_view batch, std::string* rewritten);
  // How long the leader rests after it has deleted that many expired keys.
  Clock::Duration RestAfterDeleting(uint64_t keys) const;

 private:
  bool CoversLocked(const wire::Op& op) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  void ChargeLocked(const wire::Op& op) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);

  std::atomic<bool> active_ = false;

  Mutex mu_;
  std::bitset<shard::kSlots> slots_ ABSL_GUARDED_BY(mu_);
  double credit_ ABSL_GUARDED_BY(mu_) = 0;
  double surcharge_ ABSL_GUARDED_BY(mu_) = 0;  // for an op, on top of its arguments
  // Two sums that fade with each grant.
  double recent_ops_ ABSL_GUARDED_BY(mu_) = 0;
  double recent_excess_ ABSL_GUARDED_BY(mu_) = 0;  // noted beyond the arguments of those ops
};

}  // namespace kdb::server
