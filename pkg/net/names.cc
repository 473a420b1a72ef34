#include "pkg/net/names.h"

#include <algorithm>
#include <utility>

#include "pkg/base/mutant.h"

namespace kdb::net {
namespace {

// Name servers and their caches may take so long to hear that a server has moved.
constexpr auto kHeardCounts = std::chrono::seconds(30);

bool IsPodName(const std::string& host) {
  return host.ends_with(".svc") || host.ends_with(".svc.cluster.local");
}

void PutFirst(const asio::ip::address& address, IpAddresses* addresses) {
  auto it = std::find(addresses->begin(), addresses->end(), address);
  if (it != addresses->end()) std::rotate(addresses->begin(), it, it + 1);
}

}  // namespace

Names::Names(std::unique_ptr<NameClient> client, const Clock& clock)
    : clock_(clock), client_(std::move(client)) {}

Names::Name& Names::Of(const std::string& host) {
  const Clock::Duration now = clock_.Monotonic();
  auto it = names_.find(host);
  if (it == names_.end() && names_.size() >= kMaxNames) {
    auto oldest = std::min_element(names_.begin(), names_.end(), [](const auto& a, const auto& b) {
      return a.second.used_at < b.second.used_at;
    });
    names_.erase(oldest);
  }
  Name& name = it == names_.end() ? names_[host] : it->second;
  name.used_at = now;
  return name;
}

Names::Answer Names::Ask(const std::string& host, std::weak_ptr<Listener> listener) {
  Name& name = Of(host);
  LookUp(host, name);
  if (name.asking) {
    std::erase_if(name.listeners, [](const auto& l) { return l.expired(); });
    name.listeners.push_back(std::move(listener));
  }
  return {.addresses = Known(host, name), .error = name.error, .pending = name.asking};
}

void Names::Prepare(const std::string& host) {
  Name& name = Of(host);
  if (Known(host, name).empty()) LookUp(host, name);
}

void Names::LookUp(const std::string& host, Name& name) {
  const Clock::Duration now = clock_.Monotonic();
  if (name.asking || (name.asked_at.has_value() && now - *name.asked_at < kAskEvery)) return;
  name.asking = true;
  name.asked_at = now;
  client_->LookUp(
      host, [this, host](absl::StatusOr<IpAddresses> found) { OnAnswer(host, std::move(found)); });
}

IpAddresses Names::Known(const std::string& host, const Name& name) const {
  IpAddresses known = name.found;
  if (!name.heard.has_value()) return known;
  // A cloned machine may list its original's name in its own /etc/hosts. A pod cannot.
  const bool all_failed = known.empty() && !name.error.ok();
  if (!IsPodName(host) && !all_failed && !KDB_MUTANT(heard_address_beats_dns)) return known;
  const bool counts = known.empty() || clock_.Monotonic() - name.heard_at < kHeardCounts;
  if (counts && std::find(known.begin(), known.end(), *name.heard) == known.end()) {
    known.push_back(*name.heard);
  }
  PutFirst(*name.heard, &known);
  return known;
}

void Names::OnAnswer(const std::string& host, absl::StatusOr<IpAddresses> found) {
  auto it = names_.find(host);
  if (it == names_.end()) return;
  Name& name = it->second;
  name.asking = false;
  name.error = found.status();
  if (found.ok()) {
    const IpAddresses before = std::exchange(name.found, *std::move(found));
    if (!before.empty()) PutFirst(before.front(), &name.found);
  }
  Tell(std::exchange(name.listeners, {}), name.error, Known(host, name));
}

// The arguments are copies, because a listener may ask again and so change the originals.
// NOLINTBEGIN(performance-unnecessary-value-param)
void Names::Tell(std::vector<std::weak_ptr<Listener>> listeners, absl::Status error,
                 IpAddresses known) {
  for (const std::weak_ptr<Listener>& weak : listeners) {
    std::shared_ptr<Listener> listener = weak.lock();
    if (listener == nullptr) continue;
    error.ok() ? listener->OnFound(known) : listener->OnNotFound(error);
  }
}
// NOLINTEND(performance-unnecessary-value-param)

void Names::NoteOpened(const std::string& host, const asio::ip::address& address) {
  PutFirst(address, &Of(host).found);
}

void Names::NoteHeard(const std::string& host, const asio::ip::address& address) {
  Name& name = Of(host);
  name.heard = address;
  name.heard_at = clock_.Monotonic();
  IpAddresses known = Known(host, name);
  if (std::ranges::count(known, address) > 0)
    Tell(name.listeners, absl::OkStatus(), std::move(known));
}

}  // namespace kdb::net
