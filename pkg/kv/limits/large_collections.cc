#include "pkg/kv/limits/large_collections.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "pkg/base/status.h"

namespace kdb::kv {

uint64_t LargeCollections::Believe(const exec::KeySize& size) const {
  return size.sampled ? std::min(size.bytes, threshold_) : size.bytes;
}

// New elements may be much smaller than the old ones. So growth also needs the word of the sample.
uint64_t LargeCollections::BytesOf(const Collection& collection) const {
  if (!collection.read) return Believe(collection.newest);
  const exec::KeySize& read = *collection.read;
  const auto scaled =
      static_cast<uint64_t>(static_cast<__uint128_t>(read.bytes) * collection.newest.elements /
                            std::max<uint64_t>(read.elements, 1));
  return std::min(scaled, std::max(read.bytes, collection.newest.bytes));
}

uint64_t LargeCollections::Note(std::string_view key, const exec::KeySize& size) {
  auto known = collections_.find(key);
  if (known != collections_.end() &&
      (!size.sampled || size.generation != known->second.newest.generation)) {
    if (reading_ && reading_->key == key) reading_.reset();
    collections_.erase(std::exchange(known, collections_.end()));
  }
  if (known == collections_.end()) {
    if (Believe(size) == size.bytes) return size.bytes;
    known = collections_.emplace(key, Collection{size}).first;
  }
  known->second.newest = size;
  known->second.changed = true;
  return BytesOf(known->second);
}

std::optional<uint64_t> LargeCollections::Find(std::string_view key) const {
  const auto known = collections_.find(key);
  return known == collections_.end() ? std::nullopt : std::optional(BytesOf(known->second));
}

bool LargeCollections::has_unread() const {
  return std::ranges::any_of(collections_, [](const auto& each) { return !each.second.read; });
}

bool LargeCollections::has_work() const {
  return reading_ ||
         std::ranges::any_of(collections_, [](const auto& each) { return each.second.changed; });
}

absl::StatusOr<std::optional<LargeCollections::Correction>> LargeCollections::Read(
    const std::shared_ptr<const storage::Snapshot>& newest, uint64_t budget_bytes) {
  if (!has_work()) return std::nullopt;
  if (!reading_) {
    auto place = [](const auto& each) {
      return std::tuple(!each.second.changed, each.second.turn);
    };
    auto& [key, next] = *std::ranges::min_element(collections_, {}, place);
    KDB_ASSIGN_OR_RETURN(exec::ExactSizer sizer, exec::ExactSizer::Begin(*newest, database_, key));
    reading_ = Reading{key, newest, std::move(sizer)};
    next.changed = false;
    next.turn = ++turns_;
  }
  KDB_RETURN_IF_ERROR(reading_->sizer.Read(*reading_->snapshot, budget_bytes));
  if (!reading_->sizer.done()) return std::nullopt;
  const Reading ended = *std::exchange(reading_, std::nullopt);
  Collection& collection = collections_.at(ended.key);
  Correction correction{ended.key, BytesOf(collection), 0, /*is_first=*/!collection.read};
  collection.read = ended.sizer.size();
  correction.bytes = BytesOf(collection);
  // A small collection is kept only while its sample misleads.
  if (std::max(correction.bytes, collection.newest.bytes) <= threshold_) {
    correction.bytes = collection.newest.bytes;
    collections_.erase(ended.key);
  }
  return correction;
}

}  // namespace kdb::kv
