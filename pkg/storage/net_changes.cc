#include "pkg/storage/net_changes.h"

#include <algorithm>

namespace kdb::storage {

NetChanges::NetChanges(const BufferBatch& batch) {
  changes_.reserve(batch.count());
  uint32_t moment = 0;
  batch.ForEach([&](const BufferBatch::Change& change) {
    ++moment;
    if (change.kind != BufferBatch::Kind::kDeleteRange) {
      changes_.push_back(
          {change.key, change.value, moment, change.kind == BufferBatch::Kind::kDelete});
    } else if (change.key < change.value) {
      ranges_.Add(change.key, change.value, moment);
    }
  });
  std::ranges::sort(changes_, [](const KeyChange& a, const KeyChange& b) {
    const int order = a.key.compare(b.key);
    return order != 0 ? order < 0 : a.moment > b.moment;
  });
  const auto same_key = [](const KeyChange& a, const KeyChange& b) { return a.key == b.key; };
  changes_.erase(std::unique(changes_.begin(), changes_.end(), same_key), changes_.end());
}

void NetChanges::LendTo(WriteBatch& batch, Memtable::Wanted wanted) const {
  batch.SetBorrowing(true);
  for (const auto& [key, value, moment, deleted] : changes_) {
    if (!wanted(key, {.older = nullptr, .moment = moment, .value = value, .deleted = deleted})) {
      continue;
    }
    deleted ? batch.Delete(key) : batch.Put(key, value);
  }
  batch.SetBorrowing(false);
}

}  // namespace kdb::storage
