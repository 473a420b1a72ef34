#include "pkg/server/read_attempts.h"

namespace kdb::server {
namespace {

using kv::OnMiss;

// Such an attempt misses as a whole only while a write changes the slots' records.
constexpr int kSkippingAttempts = 3;

}  // namespace

ReadAttempts::ReadAttempts(wire::ReadLane lane, bool quick)
    : kind_(quick ? ReadKind::kQuick : ReadKind::kOther),
      skipping_attempts_(lane == wire::ReadLane::kFirst ? kSkippingAttempts : 0) {
  if (lane == wire::ReadLane::kWalks) kind_ = ReadKind::kWalk;
}

const ReadAttempts::Attempt& ReadAttempts::Next(Conditions conditions) {
  if (kind_ != ReadKind::kQuick && kind_ != ReadKind::kOther) {
    last_ = {kind_, OnMiss::kWait, conditions.disk_is_slow && !prefetched_};
  } else if (conditions.disk_is_slow) {
    last_ = OnSlowDisk(conditions.alone);
  } else {
    last_ = {kind_, kind_ == ReadKind::kQuick ? OnMiss::kGiveUp : OnMiss::kWaitIfFast};
  }
  prefetched_ |= last_.after_prefetch;
  return last_;
}

ReadAttempts::Attempt ReadAttempts::OnSlowDisk(bool alone) const {
  if (skipping_attempts_ == 0) return {kind_, OnMiss::kGiveUp, !prefetched_};
  return {kind_, alone ? OnMiss::kGiveUp : OnMiss::kSkipOp};
}

void ReadAttempts::NoteMiss() {
  if (prefetched_ && kind_ == ReadKind::kOther) kind_ = ReadKind::kSlowDisk;
  if (last_.on_miss == OnMiss::kGiveUp) skipping_attempts_ = 0;
  if (last_.on_miss == OnMiss::kSkipOp) --skipping_attempts_;
  NeedThread();
}

void ReadAttempts::NeedThread() {
  if (kind_ == ReadKind::kQuick) kind_ = ReadKind::kOther;
}

}  // namespace kdb::server
