#include "pkg/member/level_watch.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "pkg/base/mutant.h"
#include "pkg/shard/feature_versions.h"

namespace kdb::member {

uint32_t LevelWatch::level() const { return std::max(parts_.applied(), raised_.load()); }

bool LevelWatch::IsBelowFloor() const {
  if (!at_floor_ && level() >= parts_.floor) at_floor_ = true;
  return !at_floor_;
}

uint32_t LevelWatch::Target(const GroupView::Levels& others) const {
  const uint32_t reachable = std::min(parts_.known, others.lowest);
  return KDB_MUTANT(raise_before_finalization) ? reachable : std::min(reachable, ceiling_.load());
}

void LevelWatch::RaiseCeiling(uint32_t level) {
  MutexLock lock(mu_);
  ceiling_ = std::max(ceiling_.load(), level);
}

void LevelWatch::StartLeading() {
  MutexLock lock(mu_);
  leads_since_ = parts_.clock.Monotonic();
}

void LevelWatch::StopLeading() {
  MutexLock lock(mu_);
  leads_since_.reset();
}

void LevelWatch::Look() {
  parts_.group.SetLevelInForce(level());
  const GroupView::Levels others = parts_.group.OtherLevels();
  const uint32_t target = others.complete ? Target(others) : parts_.floor;
  bool raise = false, near = false;
  {
    MutexLock lock(mu_);
    raise = leads_since_ && target > level() && !proposed_;
    proposed_ |= raise;
    near = RaiseIsNearLocked();
  }
  if (raise) Raise(target);
  if (!near) RunWaiting();
}

bool LevelWatch::RaiseIsNearLocked() const {
  return leads_since_ && parts_.clock.Monotonic() - *leads_since_ < kPatience &&
         Target(parts_.group.OtherLevels()) > level();
}

void LevelWatch::Raise(uint32_t level) {
  parts_.propose(level, [this, level](bool in_force) {
    {
      MutexLock lock(mu_);
      proposed_ = false;
    }
    if (!in_force) return;  // whoever leads looks again
    raised_ = std::max(raised_.load(), level);
    parts_.logger->info("feature version {} is in force: {}", level,
                        level > parts_.floor
                            ? "all members support it"
                            : fmt::format("any upgrade to {} is finalized, and no earlier release "
                                          "can open the data",
                                          shard::kFloor.release));
    // If the ceiling has risen meanwhile, the tasks also wait for the next raise.
    if (Target(parts_.group.OtherLevels()) <= level) RunWaiting();
  });
}

void LevelWatch::RunBehindRaise(Task task) {
  {
    MutexLock lock(mu_);
    if (RaiseIsNearLocked()) return waiting_.push_back(std::move(task));
  }
  task();
}

void LevelWatch::RunWaiting() {
  std::vector<Task> waiting;
  {
    MutexLock lock(mu_);
    waiting.swap(waiting_);
  }
  for (Task& task : waiting) task();
}

}  // namespace kdb::member
