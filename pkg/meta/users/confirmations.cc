#include "pkg/meta/users/confirmations.h"

#include <algorithm>

namespace kdb::meta {

uint64_t UserConfirmations::OpenStream() {
  MutexLock lock(mu_);
  return ++streams_;
}

bool UserConfirmations::Record(uint64_t stream, const metapb::ConfirmUsersRequest& request) {
  MutexLock lock(mu_);
  Proxy& proxy = proxies_[request.proxy().substr(0, kMaxText)];
  if (stream < proxy.stream) return false;
  const bool advanced = request.catalog_version() > proxy.version;
  proxy = {stream, request.catalog_version(), request.address().substr(0, kMaxText), clock_.Now()};
  return advanced;
}

void UserConfirmations::CloseStream(uint64_t stream) {
  MutexLock lock(mu_);
  std::erase_if(proxies_, [stream](const auto& named) { return named.second.stream == stream; });
}

std::optional<SteadyTime> UserConfirmations::LastHeardBelow(uint64_t version) {
  std::optional<SteadyTime> last;
  MutexLock lock(mu_);
  for (const auto& [_, proxy] : proxies_) {
    if (proxy.version < version) last = std::max(last.value_or(proxy.heard), proxy.heard);
  }
  return last;
}

void UserConfirmations::NoteRevocation(const std::string& user, uint64_t version) {
  MutexLock lock(mu_);
  revocations_.erase(user);
  if (revocations_.size() == kMaxRevocations) {
    auto version_of = [](const auto& revocation) { return revocation.second; };
    revocations_.erase(std::ranges::min_element(revocations_, {}, version_of));
  }
  revocations_.emplace(user, version);
}

void UserConfirmations::Fill(metapb::UsersReply& reply, const std::set<std::string>& except) {
  MutexLock lock(mu_);
  uint64_t confirmed = UINT64_MAX;
  for (const auto& [_, proxy] : proxies_) confirmed = std::min(confirmed, proxy.version);
  uint64_t newest = 0;
  for (const auto& [user, version] : revocations_) {
    if (version <= confirmed || except.contains(user)) continue;
    reply.add_unconfirmed(user);
    newest = std::max(newest, version);
  }
  for (const auto& [_, proxy] : proxies_) {
    if (reply.late_proxies_size() == kMaxNamedProxies) break;
    if (proxy.version < newest) reply.add_late_proxies(proxy.address);
  }
}

}  // namespace kdb::meta
