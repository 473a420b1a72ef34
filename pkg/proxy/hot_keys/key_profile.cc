#include "pkg/proxy/hot_keys/key_profile.h"

#include <sys/resource.h>

#include <utility>

namespace kdb::proxy {
namespace {

KeyProfile::ProcessTime ProcessTimeSoFar() {
  rusage usage{};
  getrusage(RUSAGE_SELF, &usage);
  const auto millis = [](timeval time) { return time.tv_sec * 1000 + time.tv_usec / 1000; };
  return {millis(usage.ru_utime), millis(usage.ru_stime)};
}

}  // namespace

void KeyProfile::UpdateLocked(Clock::Duration now, bool active) {
  const ProcessTime cpu = ProcessTimeSoFar();
  result_->cpu = {cpu.user_ms - cpu_before_.user_ms, cpu.system_ms - cpu_before_.system_ms};
  result_->lasted = now - began_;
  result_->active = active;
  ratio_ = active ? result_->options.ratio : 0;
}

bool KeyProfile::IsActiveLocked(Clock::Duration now) {
  if (!result_ || !result_->active) return false;
  const Clock::Duration end = began_ + result_->options.duration;
  if (end > began_ && now >= end) UpdateLocked(end, /*active=*/false);
  return result_->active;
}

void KeyProfile::Add(std::span<const SampledKey> keys, Cost cost, Clock::Duration now) {
  MutexLock lock(mu_);
  if (!IsActiveLocked(now)) return;
  const Options& options = result_->options;
  result_->all.micros += cost.micros * options.ratio;
  result_->all.bytes += cost.bytes * options.ratio;
  for (const SampledKey& key : keys) {
    if (!options.slots.empty() && !options.slots.contains(key.cluster_slot)) continue;
    const double share = options.ratio / static_cast<double>(keys.size());
    result_->selected.micros += cost.micros * share;
    result_->selected.bytes += cost.bytes * share;
    if (options.by_time) result_->times.Add(key, cost.micros * share);
    if (options.by_bytes) result_->bytes.Add(key, cost.bytes * share);
  }
}

bool KeyProfile::Start(Options options, const Clock& clock) {
  MutexLock lock(mu_);
  if (IsActiveLocked(clock.Monotonic())) return false;
  result_ = Result();
  result_->options = std::move(options);
  result_->began_wall_ms = clock.WallMillis();
  began_ = clock.Monotonic();
  cpu_before_ = ProcessTimeSoFar();
  UpdateLocked(began_, /*active=*/true);
  return true;
}

bool KeyProfile::Reset(Clock::Duration now) {
  MutexLock lock(mu_);
  if (IsActiveLocked(now)) return false;
  result_.reset();
  return true;
}

bool KeyProfile::Stop(Clock::Duration now) {
  MutexLock lock(mu_);
  if (!IsActiveLocked(now)) return false;
  UpdateLocked(now, /*active=*/false);
  return true;
}

std::optional<KeyProfile::Result> KeyProfile::Get(Clock::Duration now) {
  MutexLock lock(mu_);
  if (IsActiveLocked(now)) UpdateLocked(now, /*active=*/true);
  return result_;
}

}  // namespace kdb::proxy
