#include "pkg/exec/collection.h"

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

// Values of hashes and sets begin with a varint: twice the insertion number. Its lowest bit is left
// for the expiry of fields.
std::string_view NumberOf(std::string_view value) {
  ByteReader in(value);
  in.Varint();
  return value.substr(0, value.size() - in.rest().size());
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
  const uint64_t count = size();
  if (count > kMostInOrder) {
    for (uint64_t rank = 0; rank < count; ++rank) visit(rank);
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
  std::vector<std::pair<int64_t, uint64_t>> places(size());
  for (uint64_t rank = 0; rank < places.size(); ++rank) places[rank] = {place(rank), rank};
  work_.Spend(std::ssize(places) * kStepsPerElement);
  std::ranges::sort(places);
  std::vector<uint64_t> ranks(places.size());
  std::ranges::transform(places, ranks.begin(), [](const auto& pair) { return pair.second; });
  return ranks;
}

bool Dictionary::FitsListpack(absl::FunctionRef<size_t(uint64_t rank)> length) {
  if (size() > kListpackElements) return false;
  for (uint64_t rank = 0; rank < size(); ++rank) {
    if (length(rank) > kListpackElementBytes) return false;
  }
  return true;
}

std::string_view Hash::ValueAt(uint64_t rank) {
  const std::string_view value = tree_.At(rank).value;
  return value.substr(NumberOf(value).size());
}

std::optional<std::string_view> Hash::Get(std::string_view field) {
  const std::optional<uint64_t> rank = Find(field);
  return rank ? std::optional(ValueAt(*rank)) : std::nullopt;
}

bool Hash::Set(std::string_view field, std::string_view value) {
  const std::string_view key = KeyOf(field);
  const std::optional<uint64_t> rank = tree_.Find(key);
  if (rank) {
    tree_.Replace(*rank, std::string(NumberOf(tree_.At(*rank).value)).append(value));
  } else {
    tree_.Insert(key, NewValue().append(value));
  }
  return !rank.has_value();
}

std::string_view Hash::RedisEncoding() {
  const bool small = FitsListpack([this](uint64_t rank) {
    const size_t field = MemberAt(rank).size();
    return std::max(field, ValueAt(rank).size());
  });
  return small ? "listpack" : "hashtable";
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
