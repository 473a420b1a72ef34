#include "pkg/pubsub/awaited_names.h"

#include <algorithm>
#include <cstdint>

namespace kdb::pubsub {

void AwaitedNames::Set(FeedId feed, const std::string& name, bool awaits) {
  if (name == kPutBacksSignal) {
    MutexLock lock(mu_);
    putting_back_.erase(feed);
    if (awaits) putting_back_.insert(feed);
    return;
  }
  if (name.size() != sizeof(uint64_t)) return;
  MutexLock lock(mu_);
  Feeds& feeds = feeds_[name];
  feeds.erase(std::remove(feeds.begin(), feeds.end(), feed), feeds.end());
  if (awaits) feeds.push_back(feed);
  if (feeds.empty()) feeds_.erase(name);
  empty_ = feeds_.empty();
}

void AwaitedNames::Drop(FeedId feed) {
  MutexLock lock(mu_);
  absl::erase_if(feeds_, [feed](auto& named) {
    Feeds& feeds = named.second;
    feeds.erase(std::remove(feeds.begin(), feeds.end(), feed), feeds.end());
    return feeds.empty();
  });
  ignored_until_.erase(feed);
  putting_back_.erase(feed);
  empty_ = feeds_.empty();
}

bool AwaitedNames::Has(const std::string& name, Clock::Duration now) const {
  MutexLock lock(mu_);
  const auto named = feeds_.find(name);
  if (named == feeds_.end()) return false;
  return std::ranges::any_of(named->second, [&](FeedId feed) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) {
    const auto ignored = ignored_until_.find(feed);
    return ignored == ignored_until_.end() || ignored->second <= now;
  });
}

void AwaitedNames::IgnoreFeedsOf(const std::string& name, Clock::Duration until) {
  MutexLock lock(mu_);
  const auto named = feeds_.find(name);
  if (named == feeds_.end()) return;
  for (const FeedId feed : named->second) ignored_until_[feed] = until;
}

bool AwaitedNames::ExpectsPutBacks() const {
  MutexLock lock(mu_);
  return !putting_back_.empty();
}

}  // namespace kdb::pubsub
