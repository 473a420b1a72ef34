#include "pkg/migrate/follow/cutover/pause.h"

#include <fmt/format.h>

#include <string>
#include <utility>

#include "pkg/base/status.h"

namespace kdb::migrate::follow {
namespace {

constexpr Millis kPauseTime(30'000);
constexpr Millis kPauseRenewal(1000);
constexpr Millis kLastPauseTime = std::chrono::hours(1);

}  // namespace

Pause::Pause(Runtime& runtime, const Primaries& primaries, Millis limit)
    : runtime_(runtime), primaries_(primaries), limit_(limit) {
  for (const Primary* primary : primaries) sources_.push_back(primary->NewPeer());
}

absl::Status Pause::Extend(size_t source, Millis time) {
  return Retry(runtime_, [&] {
    sources_[source].MoveTo(primaries_[source]->address());
    return sources_[source]
        .Call({"CLIENT", "PAUSE", std::to_string(time.count()), "WRITE"})
        .status();
  });
}

// Sentinel can take the pause for a failure. A paused replica takes no write even if it is
// promoted. CheckReplicas reports a replica that does not answer.
void Pause::PauseReplicas(Millis time) {
  for (const Primary* primary : primaries_) {
    for (const std::string& address : primary->replicas()) {
      Peer& replica = replicas_.try_emplace(address, primary->NewPeer(address)).first->second;
      if (!replica.Call({"CLIENT", "PAUSE", std::to_string(time.count()), "WRITE"}).ok()) {
        replicas_.erase(address);
      }
    }
  }
}

absl::Status Pause::Lift(size_t source) {
  sources_[source].Close();  // a stopped import gets only one try
  return Retry(runtime_, [&] { return sources_[source].Call({"CLIENT", "UNPAUSE"}).status(); });
}

absl::StatusOr<Millis> Pause::Renew(size_t source, SteadyTime deadline) {
  if (!is_kept_ && runtime_.clock().Now() >= deadline) {
    reached_limit_ = true;
    runtime_.Stop(absl::DeadlineExceededError(
        fmt::format("the cutover was not ready after a pause of {:.0f} s; check the target, choose "
                    "a time with fewer writes, or raise --max-pause",
                    Seconds(limit_))));
  }
  // Keep takes these two steps in the opposite order, so it fails whenever the pause is lifted.
  if (absl::Status cause = runtime_.Sleep(Millis(0)); !cause.ok() && !is_kept_) {
    KDB_RETURN_IF_ERROR(Lift(source));
    return cause;
  }
  KDB_RETURN_IF_ERROR(Extend(source, kPauseTime));
  return kPauseRenewal;
}

absl::Status Pause::Keep() {
  is_kept_ = true;
  return runtime_.Sleep(Millis(0));
}

absl::StatusOr<bool> Pause::Begin() {
  const SteadyTime deadline = runtime_.clock().Now() + limit_;
  for (size_t source = 0; source < sources_.size(); ++source) {
    const absl::Status status = Extend(source, kPauseTime);
    if (absl::IsFailedPrecondition(status)) {
      KDB_RETURN_IF_ERROR(End());
      runtime_.Say(
          fmt::format("warning: cannot pause {}; stop the writers now", MessageOf(status)));
      return false;
    }
    KDB_RETURN_IF_ERROR(status);
    renewals_.push_back(
        runtime_.Start([this, source, deadline] { return Renew(source, deadline); }));
  }
  replica_renewal_ = runtime_.Start([this] {
    if (is_kept_ || runtime_.Sleep(Millis(0)).ok()) PauseReplicas(kPauseTime);
    return kPauseRenewal;
  });
  runtime_.Say("paused the source's writes");
  return true;
}

absl::Status Pause::Leave() {
  const size_t paused = std::exchange(renewals_, {}).size();
  replica_renewal_.reset();
  for (size_t source = 0; source < paused; ++source) {
    KDB_RETURN_IF_ERROR(Extend(source, kLastPauseTime));
  }
  PauseReplicas(kLastPauseTime);
  return absl::OkStatus();
}

absl::Status Pause::End() {
  const size_t paused = renewals_.size();
  renewals_.clear();
  absl::Status status;
  for (size_t source = 0; source < paused; ++source) status.Update(Lift(source));
  replica_renewal_.reset();
  for (auto& [address, replica] : std::exchange(replicas_, {})) {
    if (replica.Call({"CLIENT", "UNPAUSE"}).ok()) continue;
    runtime_.Say(fmt::format("warning: the pause of the replica {} ends by itself", address));
  }
  if (!absl::IsFailedPrecondition(status)) return status;
  runtime_.Say(fmt::format("warning: {}; the pause ends by itself in {:.0f} s", MessageOf(status),
                           Seconds(kPauseTime)));
  return runtime_.Sleep(kPauseTime);
}

}  // namespace kdb::migrate::follow
