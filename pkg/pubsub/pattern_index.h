// Finds the patterns that match a channel without trying all of them. It tries only those whose
// literal beginning the channel has.
#pragma once

#include <algorithm>
#include <cstddef>
#include <map>
#include <string>
#include <string_view>

#include "absl/container/flat_hash_map.h"
#include "absl/container/flat_hash_set.h"
#include "pkg/redis/glob.h"

namespace kdb::pubsub {

// Not thread-safe.
class PatternIndex {
 public:
  // It does not have the pattern yet.
  void Add(std::string_view pattern) {
    const std::string prefix = PrefixOf(pattern);
    by_prefix_[prefix].emplace(pattern);
    ++lengths_[prefix.size()];
  }
  // It has the pattern.
  void Remove(std::string_view pattern) {
    const std::string prefix = PrefixOf(pattern);
    const auto found = by_prefix_.find(prefix);
    found->second.erase(std::string(pattern));
    if (found->second.empty()) by_prefix_.erase(found);
    if (--lengths_[prefix.size()] == 0) lengths_.erase(prefix.size());
  }

  // Calls `visit(const std::string&)` with each pattern that matches. It must not change the index.
  template <typename Visit>
  void Match(std::string_view channel, Visit&& visit) const {
    for (const auto& [length, patterns] : lengths_) {
      if (length > channel.size()) return;
      const auto found = by_prefix_.find(absl::string_view(channel.data(), length));
      if (found == by_prefix_.end()) continue;
      for (const std::string& pattern : found->second) {
        if (redis::GlobMatch(pattern, channel)) visit(pattern);
      }
    }
  }

 private:
  static constexpr size_t kLongestPrefix = 128;  // bounds the look-ups for one channel

  static std::string PrefixOf(std::string_view pattern) {
    bool exact = false;
    return redis::GlobPrefix(pattern, &exact).substr(0, kLongestPrefix);
  }

  absl::flat_hash_map<std::string, absl::flat_hash_set<std::string>> by_prefix_;
  std::map<size_t, size_t> lengths_;  // of prefixes, with the number of patterns of each
};

}  // namespace kdb::pubsub
