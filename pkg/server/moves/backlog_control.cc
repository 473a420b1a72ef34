#include "pkg/server/moves/backlog_control.h"

#include <algorithm>
#include <utility>

namespace kdb::server {
namespace {

constexpr double kLoadToHurry = 2;
constexpr double kLoadToRelease = 3;
constexpr double kLoadToThrottle = 4;
constexpr size_t kLeastLoadToOverflow = 8;
// Values take no memory here, but they take time to send.
constexpr size_t kValueBytesPerKeyByte = 32;
constexpr int kPatienceWhileThrottled = 4;  // times MoverOptions::patient_passes

}  // namespace

double BacklogControl::Load(const kv::DirtySize& size) const {
  const size_t bytes = std::max(size.memory, size.bytes / kValueBytesPerKeyByte);
  const size_t unit =
      std::min(options_.catch_up_bytes, source_.state().dirty().max_bytes() / kLeastLoadToOverflow);
  return static_cast<double>(bytes) / static_cast<double>(std::max<size_t>(unit, 1));
}

void BacklogControl::BeginPass() { scanned_at_cut_ = scanned_ = read_weight_ = 0; }

void BacklogControl::Follow(kv::PassReader& pass) {
  CatchUpIfDue(pass);
  const kv::DirtyRecords& dirty = source_.state().dirty();
  const uint64_t read = pass.read_weight() - read_weight_;
  const uint64_t noted = dirty.noted_weight() - noted_weight_;
  const uint64_t scanned = pass.scanned_bytes() - scanned_;
  scanned_ += scanned;
  read_weight_ += read;
  noted_weight_ += noted;

  SlotThrottle& throttle = source_.throttle();
  if (pass.cursor().empty()) load_ahead_ = 0;
  const double load = Load(dirty.size()) + Load(pass.backlog()) + load_ahead_;
  behind_ = load > kLoadToHurry;
  const bool overloaded = load > (throttle.active() ? kLoadToRelease : kLoadToThrottle);
  // Writers earn no credit from a scan without changes.
  const bool stalled = stalled_passes_ >= options_.patient_passes && pass.cursor().empty();
  if (!overloaded && !stalled) return throttle.Stop();
  if (!throttle.active()) throttle.Start(slots_);
  throttle.Grant((load_ahead_ > 0 ? std::max(read, scanned) : read) / 2, noted);
}

// A quiet slot also gets new snapshots, because an old one pins the dead records of all slots.
void BacklogControl::CatchUpIfDue(kv::PassReader& pass) {
  kv::DirtyRecords& dirty = source_.state().dirty();
  const kv::DirtySize scanned{.bytes = pass.scanned_bytes() - scanned_at_cut_};
  const kv::DirtySize taken = dirty.size();
  if ((Load(taken) < 1 && Load(scanned) < 1) || !pass.CatchUp(dirty)) return;
  scanned_at_cut_ = pass.scanned_bytes();
  WeighChangesAhead(taken, pass.backlog(), scanned.bytes);
}

// Writers that append could stay ahead of the cursor for ever, so the scan must be twice as fast.
void BacklogControl::WeighChangesAhead(const kv::DirtySize& taken, const kv::DirtySize& behind,
                                       size_t scanned) {
  if (taken.all || taken.bytes <= behind.bytes) {
    load_ahead_ = 0;
    return;
  }
  const double excess =
      static_cast<double>(taken.bytes - behind.bytes) - static_cast<double>(scanned) / 2;
  const double load_per_byte = Load(taken) / static_cast<double>(taken.bytes);
  load_ahead_ = std::clamp(load_ahead_ + excess * load_per_byte, 0.0, kLoadToThrottle + 1);
}

bool BacklogControl::CaughtUp() {
  const kv::DirtySize rest = source_.state().dirty().size();
  if (rest.all) {
    ++stalled_passes_;
    return false;
  }
  if (rest.records <= options_.freeze_records && rest.bytes <= options_.freeze_bytes) return true;
  if (rest.bytes < std::exchange(last_rest_, rest.bytes) / 4 * 3) return false;
  // A single write may be larger than the rest should be. The freeze has a time limit anyway.
  return ++stalled_passes_ >= kPatienceWhileThrottled * options_.patient_passes &&
         rest.bytes <= options_.portion_bytes;
}

void BacklogControl::Release() { source_.throttle().Stop(); }

}  // namespace kdb::server
