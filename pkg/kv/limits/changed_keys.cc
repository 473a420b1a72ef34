#include "pkg/kv/limits/changed_keys.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "pkg/exec/keyspace/encoding.h"

namespace kdb::kv {

// Receives an overlay's changes while Note holds the lock. Every change of a key writes its head.
class ChangedKeys::Collector final : public storage::WriteBatch {
 public:
  explicit Collector(ChangedKeys& owner) : owner_(owner) {}

  void Put(std::string_view key, std::string_view /*value*/) override { Delete(key); }
  void Delete(std::string_view key) override ABSL_NO_THREAD_SAFETY_ANALYSIS {
    if (key.size() < exec::kKeyPrefixBytes || exec::SlotOfRecord(key) >= shard::kSlots) return;
    const uint8_t database = exec::DatabaseOfRecord(key);
    if (!owner_.followed_[database] || exec::KindOfRecord(key) != exec::RecordKind::kHead) return;
    std::vector<Change>& changes = owner_.changes_[database];
    changes.push_back({owner_.index_, std::string(key.substr(exec::kKeyPrefixBytes))});
    owner_.bytes_ += changes.back().bytes();
    if (owner_.bytes_ > owner_.max_bytes_) owner_.ForgetLocked(database);
  }
  void DeleteRange(std::string_view /*begin*/, std::string_view /*end*/) override {}
  void Clear() override {}
  size_t bytes() const override { return 0; }
  size_t count() const override { return 0; }

 private:
  ChangedKeys& owner_;
};

uint64_t ChangedKeys::Follow(uint8_t database) {
  MutexLock lock(mu_);
  followed_.set(database);
  return index_;
}

void ChangedKeys::Forget(uint8_t database) {
  MutexLock lock(mu_);
  ForgetLocked(database);
}

void ChangedKeys::ForgetLocked(uint8_t database) {
  followed_.reset(database);
  resting_.reset(database);
  before_[database].reset();
  for (const Change& change : std::exchange(changes_[database], {})) bytes_ -= change.bytes();
}

void ChangedKeys::Note(const storage::Overlay& changes, uint64_t index,
                       const storage::Engine& engine) {
  MutexLock lock(mu_);
  index_ = index;
  if (followed_.none()) return;
  Collector collector(*this);
  changes.AddTo(collector);
  for (uint8_t database = 0; database < redis::kDatabases; ++database) {
    if (!resting_[database] || changes_[database].empty()) continue;
    resting_.reset(database);
    before_[database] = engine.NewSnapshot();
  }
}

bool ChangedKeys::Rest(uint8_t database) {
  MutexLock lock(mu_);
  resting_[database] = changes_[database].empty();
  return resting_[database];
}

std::unique_ptr<storage::Snapshot> ChangedKeys::Wake(uint8_t database) {
  MutexLock lock(mu_);
  resting_.reset(database);
  return std::move(before_[database]);
}

std::optional<std::vector<std::string>> ChangedKeys::Take(uint8_t database, uint64_t index) {
  std::vector<std::string> keys;
  {
    MutexLock lock(mu_);
    if (!followed_[database]) return std::nullopt;
    for (Change& change : std::exchange(changes_[database], {})) {
      if (change.index > index) {
        changes_[database].push_back(std::move(change));
      } else {
        bytes_ -= change.bytes();
        keys.push_back(std::move(change.key));
      }
    }
  }
  std::ranges::sort(keys);
  keys.erase(std::unique(keys.begin(), keys.end()), keys.end());
  return keys;
}

}  // namespace kdb::kv
