// Range deletions that are held in memory, in front of a reader that still has the keys.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "pkg/storage/engine.h"

namespace kdb::storage {

using KeyRange = std::pair<std::string, std::string>;  // [first, second)

// Disjoint intervals, each with the last moment at which it was deleted. Not thread-safe.
class DeletedRanges {
 public:
  bool empty() const { return intervals_.empty(); }
  size_t size() const { return intervals_.size(); }
  void Clear() { intervals_.clear(); }
  // Deletes [begin, end). Moments are positive and never go down.
  void Add(std::string_view begin, std::string_view end, uint64_t moment = 1);

  bool Contains(std::string_view key) const { return Find(key) != intervals_.end(); }
  // Whether the key was deleted after a change at `moment`.
  bool DeletedAfter(std::string_view key, uint64_t moment) const;
  // The intervals in order, with adjacent ones joined.
  std::vector<KeyRange> Joined() const;
  void AddTo(WriteBatch& batch) const;
  // Skips the deleted keys of `base`. The ranges outlive the iterator and do not change meanwhile.
  std::unique_ptr<Iterator> Hide(std::unique_ptr<Iterator> base) const;

 private:
  struct Interval {
    std::string end;
    uint64_t moment;
  };
  using Intervals = std::map<std::string, Interval, std::less<>>;  // by their first key
  class ShownKeys;

  Intervals::const_iterator Find(std::string_view key) const;
  // Afterwards no interval reaches across `key`.
  void SplitAt(std::string_view key);

  Intervals intervals_;
};

}  // namespace kdb::storage
