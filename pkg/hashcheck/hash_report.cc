#include "pkg/hashcheck/hash_report.h"

#include <utility>

#include "pkg/hashcheck/scan_pace.h"

namespace kdb::hashcheck {
namespace {

constexpr const char* kNoRoom = "its disk is filling up";

}  // namespace

void HashReport::Begin(raft::Index index, std::unique_ptr<storage::Snapshot> snapshot) {
  auto scan = std::make_shared<Scan>(Scan{std::move(snapshot), {}});
  {
    MutexLock lock(mu_);
    result_ = {.index = index, .failure = room_ ? "" : kNoRoom};
    if (!room_) return;
    scan_ = scan;
  }
  role_.Post([this, scan] { Step(scan); });
}

void HashReport::SetRoom(bool room) {
  MutexLock lock(mu_);
  room_ = room;
  if (room || scan_ == nullptr) return;
  scan_.reset();
  result_.failure = kNoRoom;
}

void HashReport::Step(const std::shared_ptr<Scan>& scan) {
  {
    MutexLock lock(mu_);
    if (scan_ != scan) return;
  }
  const absl::StatusOr<size_t> bytes = scan->hasher.Step(*scan->snapshot, kStepBytes);
  if (bytes.ok() && !scan->hasher.done()) {
    return role_.PostAfter(Pause(*bytes, bytes_per_second_), [this, scan] { Step(scan); });
  }
  MutexLock lock(mu_);
  if (scan_ != scan) return;
  scan_.reset();
  if (bytes.ok()) {
    result_.hash = scan->hasher.digest();
  } else {
    result_.failure = "it cannot read its state: " + std::string(bytes.status().message());
  }
}

HashReport::Result HashReport::Newest() {
  MutexLock lock(mu_);
  return result_;
}

}  // namespace kdb::hashcheck
