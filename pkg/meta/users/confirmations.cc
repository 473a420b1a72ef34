#include "pkg/meta/users/confirmations.h"

#include <algorithm>
#include <iterator>
#include <utility>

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
  proxy = {.stream = stream,
           .open = true,
           .version = request.catalog_version(),
           .address = request.address().substr(0, kMaxText),
           .heard = clock_.Now()};
  return advanced;
}

void UserConfirmations::CloseStream(uint64_t stream) {
  MutexLock lock(mu_);
  for (auto& [_, proxy] : proxies_) {
    if (proxy.stream != stream) continue;
    proxy.open = false;
    proxy.heard = clock_.Now();
  }
  ForgetStoppedLocked();
}

void UserConfirmations::Record(const metapb::ReportRequest& report) {
  MutexLock lock(mu_);
  Group& group = groups_[report.gid()];
  if (report.term() < group.term) return;
  group = {.term = report.term(), .heard = clock_.Now(), .proxies = {}};
  for (const auto& named : report.proxies()) {
    std::string name = named.first.substr(0, kMaxText);
    proxies_.try_emplace(name,
                         Proxy{.address = named.second.substr(0, kMaxText), .heard = group.heard});
    group.proxies.insert(std::move(name));
  }
  ForgetStoppedLocked();
}

void UserConfirmations::ForgetStoppedLocked() {
  const SteadyTime now = clock_.Now();
  std::erase_if(groups_, [now](const auto& group) { return now - group.second.heard > kFresh; });
  for (auto proxy = proxies_.begin(); proxy != proxies_.end();) {
    auto names_it = [&](const auto& group) { return group.second.proxies.contains(proxy->first); };
    const bool serves = (proxy->second.open && now - proxy->second.heard <= kFresh) ||
                        std::ranges::any_of(groups_, names_it);
    proxy = serves ? std::next(proxy) : proxies_.erase(proxy);
  }
}

std::optional<SteadyTime> UserConfirmations::LastHeardBelow(uint64_t version) {
  std::optional<SteadyTime> last;
  MutexLock lock(mu_);
  ForgetStoppedLocked();
  for (const auto& [_, proxy] : proxies_) {
    if (proxy.version < version) last = std::max(last.value_or(proxy.heard), proxy.heard);
  }
  return last;
}

UserConfirmations::Changes& UserConfirmations::ChangesLocked(const std::string& user) {
  if (changes_.size() == kMaxUsers && !changes_.contains(user)) {
    auto last = [](const auto& of) { return std::max(of.second.grant, of.second.revocation); };
    changes_.erase(std::ranges::min_element(changes_, {}, last));
  }
  return changes_[user];
}

void UserConfirmations::NoteGrant(const std::string& user, uint64_t version) {
  MutexLock lock(mu_);
  Changes& changes = ChangesLocked(user);
  changes.grant = std::max(changes.grant, version);
}

void UserConfirmations::NoteChange(const std::string& user, uint64_t version) {
  MutexLock lock(mu_);
  Changes& changes = ChangesLocked(user);
  if (version != changes.grant) changes.revocation = std::max(changes.revocation, version);
}

void UserConfirmations::Fill(metapb::UsersReply& reply, const std::set<std::string>& except) {
  MutexLock lock(mu_);
  ForgetStoppedLocked();
  uint64_t confirmed = UINT64_MAX;
  for (const auto& [_, proxy] : proxies_) confirmed = std::min(confirmed, proxy.version);
  uint64_t newest = 0;
  for (const auto& [user, changes] : changes_) {
    if (changes.revocation <= confirmed || except.contains(user)) continue;
    reply.add_unconfirmed(user);
    newest = std::max(newest, changes.revocation);
  }
  for (const auto& [_, proxy] : proxies_) {
    if (reply.late_proxies_size() == kMaxNamedProxies) break;
    if (proxy.version < newest) reply.add_late_proxies(proxy.address);
  }
}

}  // namespace kdb::meta
