#include "pkg/proxy/auth/confirmer.h"

#include <chrono>
#include <utility>

namespace kdb::proxy {
namespace {

// With these three, a proxy finds a new leader within the 2 s that the leader waits for proxies.
constexpr std::chrono::milliseconds kConfirmEvery{500};
constexpr std::chrono::milliseconds kConfirmPatience{1200};
constexpr std::chrono::milliseconds kConfirmRetry{100};
// Following a hint to the leader counts as a failure, so the first retries do not pause.
constexpr int kQuickRetries = 3;
// Meta of 0.10.0 does not know the call.
constexpr std::chrono::milliseconds kConfirmRetryAtOldMeta{5000};
// A watch that lacks the leader's catalog after this time may be at a frozen server, which
// keepalive would notice only after 15 s.
constexpr std::chrono::milliseconds kWatchPatience{200};
// The next watch gets longer, because it must connect first.
constexpr std::chrono::milliseconds kNextWatchPatience{3000};

}  // namespace

UsersConfirmer::UsersConfirmer(std::function<std::shared_ptr<rpc::MetaClient>()> meta)
    : meta_(std::move(meta)), thread_([this] { Run(); }) {}

UsersConfirmer::~UsersConfirmer() {
  {
    MutexLock lock(mu_);
    stopping_ = true;
    changed_.NotifyAll();
  }
  thread_.join();
}

void UsersConfirmer::Confirm(metapb::ConfirmUsersRequest request) {
  MutexLock lock(mu_);
  if (request.catalog_version() <= newest_.catalog_version()) return;
  newest_ = std::move(request);
  wants_again_at_ = {};
  changed_.NotifyAll();
}

void UsersConfirmer::SetCatalogWanted(std::function<void()> wanted) {
  MutexLock lock(mu_);
  wanted_ = std::move(wanted);
}

// A failure needs no log line: the proxy's reports go the same way, and theirs is logged.
void UsersConfirmer::Run() {
  int failures = 0;  // since the last answer
  for (std::chrono::milliseconds pause{0}; Pause(pause);) {
    uint64_t sent = 0;
    auto next = [&](const metapb::ConfirmUsersReply& reply) {
      if (sent != 0) failures = 0;
      std::optional<metapb::ConfirmUsersRequest> request = Next(sent, reply.catalog_version());
      if (request.has_value()) sent = request->catalog_version();
      return request;
    };
    const absl::Status ended = meta_()->ConfirmUsers(next, kConfirmPatience);
    const bool unknown = absl::IsUnimplemented(ended) || absl::IsPermissionDenied(ended);
    pause = unknown ? kConfirmRetryAtOldMeta : kConfirmRetry;
    if (!unknown && failures < kQuickRetries) {
      ++failures;
      pause = {};
    }
  }
}

std::optional<metapb::ConfirmUsersRequest> UsersConfirmer::Next(uint64_t sent,
                                                                uint64_t leader_version) {
  const bool behind = sent < leader_version;
  const auto until = std::chrono::steady_clock::now() + (behind ? kWatchPatience : kConfirmEvery);
  MutexLock lock(mu_);
  while (!stopping_ && newest_.catalog_version() == sent && changed_.WaitUntil(mu_, until)) {
  }
  if (stopping_) return std::nullopt;
  if (behind && newest_.catalog_version() == sent && until >= wants_again_at_ && wanted_) {
    wants_again_at_ = until + kNextWatchPatience;
    wanted_();
  }
  return newest_;
}

bool UsersConfirmer::Pause(std::chrono::milliseconds time) {
  const auto until = std::chrono::steady_clock::now() + time;
  MutexLock lock(mu_);
  while (!stopping_ && changed_.WaitUntil(mu_, until)) {
  }
  while (!stopping_ && newest_.catalog_version() == 0) changed_.Wait(mu_);
  return !stopping_;
}

}  // namespace kdb::proxy
