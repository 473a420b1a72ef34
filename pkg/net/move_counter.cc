#include "pkg/net/move_counter.h"

#include <algorithm>

namespace kdb::net {

void MoveCounter::LookUp(const std::string& host, Done done) {
  client_->LookUp(host,
                  [this, host, done = std::move(done)](absl::StatusOr<IpAddresses> found) mutable {
                    if (found.ok()) NoteFound(host, *found);
                    done(std::move(found));
                  });
}

void MoveCounter::NoteFound(const std::string& host, const IpAddresses& found) {
  MutexLock lock(mu_);
  if (names_.size() >= kMaxNames && !names_.contains(host)) names_.clear();
  Name& name = names_[host];
  const auto is_lost = [&found](const auto& address) { return IsStale(address, found); };
  if (std::ranges::any_of(name.found, is_lost)) ++name.moves;
  name.found = found;
}

uint64_t MoveCounter::MovesOf(const std::string& host) const {
  MutexLock lock(mu_);
  const auto it = names_.find(host);
  return it == names_.end() ? 0 : it->second.moves;
}

}  // namespace kdb::net
