// Raises the apply level of a group (pkg/kv/FORMAT.md) once all members support a newer one,
// because any other member would halt. The level stops at a ceiling until an upgrade is finalized.
// The raise to the floor waits for nobody, because CheckHello admits only members that support it.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "pkg/base/clock.h"
#include "pkg/base/mutex.h"
#include "pkg/member/group_view.h"
#include "pkg/obs/log.h"

namespace kdb::member {

// Thread-safe.
class LevelWatch {
 public:
  static constexpr std::chrono::milliseconds kLookEvery{100};
  // A new leader knows within it whether a raise is near, or will not know it soon.
  static constexpr std::chrono::milliseconds kPatience{900};

  // All outlive it.
  struct Parts {
    GroupView& group;
    const Clock& clock;
    obs::Logger logger;
    uint32_t known = 0;                 // by this program
    uint32_t floor = 0;                 // at most `known` and the ceiling
    uint32_t ceiling = UINT32_MAX;      // holds until SetCeiling or RaiseCeiling
    std::function<uint32_t()> applied;  // what this member's state has
    // Logs a raise to `level`. `done` is told, once, whether it is in force. Must not block.
    std::function<void(uint32_t level, std::function<void(bool)> done)> propose;
  };
  explicit LevelWatch(Parts parts) : parts_(std::move(parts)) {}

  // In force, as far as this member knows. It never falls.
  uint32_t level() const;
  // Cheap once it has been false.
  bool IsBelowFloor() const;

  void SetCeiling(uint32_t level) { ceiling_ = level; }
  // A higher ceiling stays.
  void RaiseCeiling(uint32_t level);

  void StartLeading();
  void StopLeading();
  // While it leads: raises the level if that is due. To be called every kLookEvery, and once behind
  // the last StopLeading.
  void Look();

  // For the first use of a new group, which shall find it at its newest level: runs `task` at once,
  // unless a raise is near. Then behind it, or by a Look when it has taken too long or this member
  // leads no more.
  using Task = absl::AnyInvocable<void()>;
  void RunBehindRaise(Task task);

 private:
  // The level to raise to, unless a member that has not been heard supports less.
  uint32_t Target(const GroupView::Levels& others) const;
  bool RaiseIsNearLocked() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  void Raise(uint32_t level);
  void RunWaiting();

  const Parts parts_;
  std::atomic<uint32_t> ceiling_ = parts_.ceiling;
  std::atomic<uint32_t> raised_ = 0;  // by this leader: the state may show it a little later
  mutable std::atomic<bool> at_floor_ = false;

  mutable Mutex mu_;
  std::optional<Clock::Duration> leads_since_ ABSL_GUARDED_BY(mu_);
  bool proposed_ ABSL_GUARDED_BY(mu_) = false;  // and not answered
  std::vector<Task> waiting_ ABSL_GUARDED_BY(mu_);
};

}  // namespace kdb::member
