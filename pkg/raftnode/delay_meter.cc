#include "pkg/raftnode/delay_meter.h"

#include <algorithm>
#include <chrono>
#include <cstdint>

#include "pkg/base/mutant.h"

namespace kdb::raftnode {
namespace {

constexpr int kUsualSyncHalfLife = 5;  // windows

}  // namespace

raft::Delay DelayMeter::Tick(Clock::Duration now, const Waits& waits) {
  // A paused process also prolongs its syncs and reads, which says nothing about the disk.
  const Clock::Duration paused = std::max(waits.tick, Clock::Duration(0));
  const auto add_disk = [&](Clock::Duration wait, raft::Delay::Cause cause) {
    if (wait > 2 * paused) Add(now, wait, cause);
  };
  add_disk(std::max({waits.finished_sync.value_or(Clock::Duration(0)), waits.unfinished_sync,
                     UsualSync(now, waits.finished_sync)}),
           raft::Delay::kSync);
  // A disk whose syncs outlast the window would seem to recover at the start of each sync.
  if (waits.unfinished_sync > window_ / 2) add_disk(syncs_.front(), raft::Delay::kSync);
  add_disk(KDB_MUTANT(delay_ignores_reads) ? Clock::Duration(0) : waits.read, raft::Delay::kRead);
  Add(now, KDB_MUTANT(delay_ignores_ticks) ? Clock::Duration(0) : paused, raft::Delay::kCpu);
  while (now - peaks_.front().at > window_) peaks_.pop_front();
  return peaks_.front().delay;
}

void DelayMeter::Add(Clock::Duration now, Clock::Duration wait, raft::Delay::Cause cause) {
  const auto ms =
      static_cast<uint32_t>(std::min<int64_t>(wait / std::chrono::milliseconds(1), UINT32_MAX));
  while (!peaks_.empty() && peaks_.back().delay.ms <= ms) peaks_.pop_back();
  peaks_.push_back({now, {ms, cause}});
}

// A group that seldom writes, such as meta, has no sync in most windows. The quickest of its last
// few syncs fills the gaps, so a single slow sync has no lasting effect.
Clock::Duration DelayMeter::UsualSync(Clock::Duration now,
                                      std::optional<Clock::Duration> finished) {
  if (finished) {
    if (now - sync_window_began_ >= window_) {
      std::shift_right(syncs_.begin(), syncs_.end(), 1);
      sync_window_began_ = now;
    }
    syncs_.front() = *finished;
  }
  // The figure fades, because a sudden end would come sooner at one of several equal disks.
  const int64_t halvings = (now - sync_window_began_) / (kUsualSyncHalfLife * window_);
  const Clock::Duration usual = *std::min_element(syncs_.begin(), syncs_.end());
  return Clock::Duration(usual.count() >> std::min<int64_t>(halvings, 63));
}

}  // namespace kdb::raftnode
