#include "pkg/redis/publishers.h"

#include <algorithm>
#include <functional>

namespace kdb::redis {

void Publishers::Note(std::string_view script, Need need) {
  if (need == Need::kNothing) return;
  const size_t hash = std::hash<std::string_view>()(script);
  MutexLock lock(mu_);
  if (needs_.size() >= kMaxScripts && !needs_.contains(hash)) needs_.clear();
  Need& known = needs_[hash];
  known = std::max(known, need);
}

Publishers::Need Publishers::NeedOf(std::string_view script) const {
  MutexLock lock(mu_);
  if (needs_.empty()) return Need::kNothing;
  const auto found = needs_.find(std::hash<std::string_view>()(script));
  return found == needs_.end() ? Need::kNothing : found->second;
}

}  // namespace kdb::redis
