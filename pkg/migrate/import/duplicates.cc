#include "pkg/migrate/import/duplicates.h"

#include <algorithm>
#include <functional>

#include "pkg/base/crc64.h"

namespace kdb::migrate {

void DuplicateFinder::Reset() {
  hashes_.clear();
  lowest_ = 0;
  highest_ = UINT64_MAX;
  found_ = false;
}

void DuplicateFinder::Compare() {
  std::sort(hashes_.begin(), hashes_.end());
  found_ = found_ || std::adjacent_find(hashes_.begin(), hashes_.end()) != hashes_.end();
}

void DuplicateFinder::Add(std::string_view member) {
  const uint64_t hash = std::hash<std::string_view>()(member);
  if (found_ || hash < lowest_ || hash > highest_) return;
  hashes_.emplace_back(hash, Crc64(member));
  if (hashes_.size() < capacity_) return;
  Compare();
  hashes_.resize(capacity_ / 4 * 3);
  highest_ = hashes_.back().first;
}

bool DuplicateFinder::NeedsAnotherPass() {
  Compare();
  if (found_ || highest_ == UINT64_MAX) return false;
  hashes_.clear();
  lowest_ = std::exchange(highest_, UINT64_MAX) + 1;
  return true;
}

}  // namespace kdb::migrate
