#include "pkg/exec/types/collection.h"

#include <algorithm>
#include <utility>

#include "pkg/base/coding.h"
#include "pkg/redis/parse.h"

namespace kdb::exec {
namespace {

// A key's first byte names its section of the tree.
constexpr char kByHash = 0;
constexpr size_t kHashPrefixBytes = 1 + sizeof(uint32_t);

// Redis's default bounds for its compact encodings.
constexpr uint64_t kListpackElements = 128;
constexpr size_t kListpackElementBytes = 64;
constexpr size_t kListpackListBytes = 8 << 10;

void SetHashPrefix(uint32_t hash, std::string* key) {
  key->assign(1, kByHash);
  AppendBig(*key, hash);
}

}  // namespace

Ranks RanksOf(int64_t start, int64_t stop, uint64_t size) {
  const auto count = static_cast<int64_t>(size);
  if (start < 0) start = std::max<int64_t>(0, start + count);
  stop = std::min(stop < 0 ? stop + count : stop, count - 1);
  if (start > stop) return {};
  return {static_cast<uint64_t>(start), static_cast<uint64_t>(stop) + 1};
}

uint64_t Collection::EstimateBytes(uint64_t samples) {
  const uint64_t entries = tree_.size();
  if (samples == 0 || samples > entries) samples = entries;
  if (samples == 0) return 0;
  uint64_t bytes = 0;
  for (uint64_t i = 0; i < samples; ++i) bytes += EntryBytes(0, tree_.At(i * (entries / samples)));
  return bytes / samples * entries + bytes % samples * entries / samples;
}

std::string_view List::RedisEncoding() {
  constexpr size_t kBytesBesideElement = 2;
  size_t bytes = 0;
  for (uint64_t i = 0; i < size() && bytes <= kListpackListBytes; ++i) {
    bytes += At(i).size() + kBytesBesideElement;
  }
  return bytes <= kListpackListBytes ? "listpack" : "quicklist";
}

std::string_view Dictionary::KeyOf(std::string_view member) {
  work_.Spend(static_cast<int64_t>(member.size() / 16));
  SetHashPrefix(static_cast<uint32_t>(SipHash24(work_.env().hash_seed, member) >> 32), &key_);
  return key_.append(member);
}

std::optional<uint64_t> Dictionary::Find(std::string_view member) {
  const std::optional<uint64_t> rank = tree_.Find(KeyOf(member));
  return rank && !IsHidden(*rank) ? rank : std::nullopt;
}

std::string_view Dictionary::MemberOf(std::string_view order_key) {
  return order_key.substr(std::min(kHashPrefixBytes, order_key.size()));
}

uint32_t Dictionary::HashAt(uint64_t rank) {
  ByteReader in(OrderKeyAt(rank));
  in.Little<uint8_t>();
  return in.Big<uint32_t>();
}

uint64_t Dictionary::RankOfHash(uint32_t hash) {
  SetHashPrefix(hash, &key_);
  return tree_.LowerBound(key_);
}

size_t Dictionary::BytesAt(uint64_t rank) { return EntryBytes(0, tree_.At(rank)); }

void Dictionary::Expect(uint64_t members) const {
  work_.Expect(members * (kHashPrefixBytes + Tree::kBytesPerChangedEntry));
}

void Dictionary::ForEach(absl::FunctionRef<void(uint64_t rank)> visit) {
  if (size() > kMostInOrder) {
    for (uint64_t rank = 0, count = rank_count(); rank < count; ++rank) {
      if (!IsHidden(rank)) visit(rank);
    }
  } else {
    for (const uint64_t rank : RanksInOrder()) visit(rank);
  }
}

bool Dictionary::Remove(std::string_view member) {
  const std::optional<uint64_t> rank = Find(member);
  if (rank) tree_.Erase(*rank, *rank + 1);
  return rank.has_value();
}

std::string Dictionary::NewValue() {
  std::string value;
  AppendVarint(value, tree_.NextInsertionNumber() * 2);
  return value;
}

std::vector<uint64_t> Dictionary::RanksInOrder() {
  return RanksBy([this](uint64_t rank) {
    return static_cast<int64_t>(ByteReader(tree_.At(rank).value).Varint());
  });
}

std::vector<uint64_t> Dictionary::RanksBy(absl::FunctionRef<int64_t(uint64_t rank)> place) {
  std::vector<std::pair<int64_t, uint64_t>> places;
  places.reserve(size());
  for (uint64_t rank = 0, count = rank_count(); rank < count; ++rank) {
    if (!IsHidden(rank)) places.emplace_back(place(rank), rank);
  }
  work_.Spend(std::ssize(places) * kStepsPerElement);
  std::ranges::sort(places);
  std::vector<uint64_t> ranks(places.size());
  std::ranges::transform(places, ranks.begin(), [](const auto& pair) { return pair.second; });
  return ranks;
}

bool Dictionary::FitsListpack(absl::FunctionRef<size_t(uint64_t rank)> length) {
  if (rank_count() > kListpackElements) return false;
  for (uint64_t rank = 0; rank < rank_count(); ++rank) {
    if (length(rank) > kListpackElementBytes) return false;
  }
  return true;
}

bool Set::Add(std::string_view member) {
  const std::string_view key = KeyOf(member);
  if (tree_.Find(key)) return false;
  tree_.Insert(key, NewValue());
  return true;
}

bool Set::HasOnlyIntegers() {
  for (uint64_t rank = 0; rank < size(); ++rank) {
    if (!redis::ParseInteger(MemberAt(rank))) return false;
  }
  return true;
}

std::vector<uint64_t> Set::RanksInOrder() {
  if (!HasOnlyIntegers()) return Dictionary::RanksInOrder();
  return RanksBy([this](uint64_t rank) { return redis::ParseInteger(MemberAt(rank)).value_or(0); });
}

std::string_view Set::RedisEncoding() {
  if (size() <= kMostInOrder && HasOnlyIntegers()) return "intset";
  const bool small = FitsListpack([this](uint64_t rank) { return MemberAt(rank).size(); });
  return small ? "listpack" : "hashtable";
}

}  // namespace kdb::exec
