#include "pkg/migrate/follow/primary.h"

#include <fmt/format.h>

namespace kdb::migrate::follow {
namespace {

constexpr size_t kMaxSeenReplicas = 32;

}  // namespace

std::string Primary::address() const {
  MutexLock lock(mutex_);
  return address_;
}

std::string Primary::history() const {
  MutexLock lock(mutex_);
  return history_;
}

void Primary::MoveTo(const std::string& address, const std::string& history) {
  MutexLock lock(mutex_);
  address_ = address;
  history_ = history;
}

void Primary::RememberReplicas(const std::vector<std::string>& replicas) {
  MutexLock lock(mutex_);
  for (const std::string& replica : replicas) {
    std::erase(seen_replicas_, replica);
    seen_replicas_.push_back(replica);
    if (seen_replicas_.size() > kMaxSeenReplicas) seen_replicas_.pop_front();
  }
}

std::deque<std::string> Primary::replicas() const {
  MutexLock lock(mutex_);
  return seen_replicas_;
}

absl::Status Primary::CheckReplicas(bool warns) const {
  for (const std::string& replica : replicas()) {
    KDB_RETURN_IF_ERROR(runtime_.Sleep(Millis(0)));
    Peer peer(replica, access_);
    const absl::StatusOr<SourceState> state = Inspect(peer);
    if (!state.ok()) {
      if (!warns) continue;
      runtime_.Say("warning: cannot tell whether a replica was promoted: " +
                   MessageOf(state.status()));
    } else if (state->is_primary && state->former_history == history()) {
      return absl::AbortedError(
          fmt::format("the replica {} was promoted, and may have taken writes", replica));
    }
  }
  return absl::OkStatus();
}

absl::Status RequireNoPromotion(const Primaries& primaries) {
  for (const Primary* primary : primaries) {
    const absl::Status status = primary->CheckReplicas();
    if (status.ok()) continue;
    return absl::AbortedError(MessageOf(status) +
                              "; if your clients use it, pass it as --from. Use this source again "
                              "only if no client wrote to that replica");
  }
  return absl::OkStatus();
}

}  // namespace kdb::migrate::follow
