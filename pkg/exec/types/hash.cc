// The class Hash of collection.h.
#include <algorithm>
#include <utility>

#include "pkg/base/coding.h"
#include "pkg/base/damage.h"
#include "pkg/exec/types/collection.h"

namespace kdb::exec {
namespace {

constexpr char kFieldsByTime = 1;  // the section after the one by hash
constexpr size_t kTimePrefixBytes = 1 + sizeof(uint64_t);

// The value of a field's entry by hash.
struct StoredField {
  uint64_t insertion = 0;
  std::optional<int64_t> expire_ms = std::nullopt;
  std::string_view value = {};
};

StoredField DecodeField(std::string_view bytes) {
  ByteReader in(bytes);
  const uint64_t number = in.Varint();
  StoredField field{.insertion = number / 2};
  if (number % 2 != 0) field.expire_ms = static_cast<int64_t>(in.Varint());
  field.value = in.rest();
  return field;
}

std::string EncodeField(const StoredField& field) {
  std::string bytes;
  AppendVarint(bytes, field.insertion * 2 + (field.expire_ms ? 1 : 0));
  if (field.expire_ms) AppendVarint(bytes, static_cast<uint64_t>(*field.expire_ms));
  bytes.append(field.value);
  return bytes;
}

// The key by time ends with the field's whole key by hash.
std::string FieldTimeKey(int64_t expire_ms, std::string_view order_key = {}) {
  std::string key(1, kFieldsByTime);
  AppendBig(key, static_cast<uint64_t>(expire_ms));
  key.append(order_key);
  return key;
}

[[noreturn]] void FailForFieldIndex() {
  Work::Fail(DamageError("the fields of a hash do not match their expiry times"));
}

}  // namespace

void Hash::OpenFields(const FieldTimes& times) {
  if (times.count > tree_.size() / 2) FailForFieldIndex();
  times_ = times;
  const Environment& env = work_.env();
  const int64_t until =
      std::min(time_map_.Inverse().ApplyToEdge(HiddenUntil(env, slot())), INT64_MAX - 1);
  // A run compares the first field that it shows with the times of its other groups.
  const bool notes_shown = GroupTimesOf(env) != nullptr;
  if (times_.first_ms > until) {
    if (notes_shown) Expired(env, slot(), time_map_.Apply(times_.first_ms));
    return;
  }
  const uint64_t end = tree_.LowerBound(FieldTimeKey(until + 1));
  if (end <= rank_count()) FailForFieldIndex();
  expired_ = end - rank_count();
  newest_expired_ms_ = time_map_.Apply(TimeAt(expired_ - 1));
  // A write may delete hidden fields without a look at them, and a lender may hold their expiry.
  if (env.borrowing != nullptr) Expired(env, slot(), newest_expired_ms_);
  if (notes_shown && expired_ < times_.count)
    Expired(env, slot(), time_map_.Apply(TimeAt(expired_)));
}

FieldTimes Hash::field_times() const {
  FieldTimes times = times_;
  times.all = times.count > 0 && times.count == rank_count();
  return times;
}

// The count depends on every hidden field, so the newest one is noted.
uint64_t Hash::size() const {
  return expired_ > 0 && Expired(work_.env(), slot(), newest_expired_ms_) ? rank_count() - expired_
                                                                          : rank_count();
}

bool Hash::IsHidden(uint64_t rank) {
  if (expired_ == 0) return false;
  const std::optional<int64_t> expire_ms = ExpiryAt(rank);
  return expire_ms && Expired(work_.env(), slot(), *expire_ms);
}

uint64_t Hash::RankOfVisible(uint64_t index) {
  if (expired_ > 0 && visible_before_.empty()) {
    work_.Hold(expired_ * sizeof(uint64_t));
    for (uint64_t position = 0; position < expired_; ++position)
      visible_before_.push_back(RankAt(position));
    std::ranges::sort(visible_before_);
    for (uint64_t i = 0; i < expired_; ++i) visible_before_[i] -= i;
  }
  const auto hidden = std::ranges::upper_bound(visible_before_, index) - visible_before_.begin();
  return index + static_cast<uint64_t>(hidden);
}

std::string_view Hash::ValueAt(uint64_t rank) { return DecodeField(tree_.At(rank).value).value; }

std::optional<int64_t> Hash::StoredTimeAt(uint64_t rank) {
  return DecodeField(tree_.At(rank).value).expire_ms;
}

std::optional<int64_t> Hash::ExpiryAt(uint64_t rank) {
  const std::optional<int64_t> stored_ms = StoredTimeAt(rank);
  return stored_ms ? std::optional(time_map_.Apply(*stored_ms)) : std::nullopt;
}

std::optional<std::string_view> Hash::Get(std::string_view field) {
  const std::optional<uint64_t> rank = Find(field);
  return rank ? std::optional(ValueAt(*rank)) : std::nullopt;
}

bool Hash::Put(std::string_view field, std::string_view value, bool keeps_expiry) {
  const std::string_view key = KeyOf(field);
  std::optional<uint64_t> rank = tree_.Find(key);
  visible_before_.clear();
  if (rank && IsHidden(*rank)) {
    RemoveAt(*rank);
    ++deleted_expired_;
    rank.reset();
  }
  if (!rank) {
    tree_.Insert(key, NewValue().append(value));
    return true;
  }
  StoredField stored = DecodeField(tree_.At(*rank).value);
  stored.value = value;
  if (stored.expire_ms && !keeps_expiry) {
    Unindex(*rank, *stored.expire_ms);
    stored.expire_ms.reset();
  }
  tree_.Replace(*rank, EncodeField(stored));
  return false;
}

bool Hash::Remove(std::string_view field) {
  const std::optional<uint64_t> rank = Find(field);
  if (rank) RemoveAt(*rank);
  return rank.has_value();
}

// Hidden fields go with the last visible one, so that the key is deleted.
void Hash::RemoveAt(uint64_t rank) {
  visible_before_.clear();
  if (const auto expire_ms = has_expiries() ? StoredTimeAt(rank) : std::nullopt)
    Unindex(rank, *expire_ms);
  tree_.Erase(rank, rank + 1);
  if (expired_ == 0 || rank_count() > expired_) return;
  Clear();
  times_ = {};
  deleted_expired_ += std::exchange(expired_, 0);
}

void Hash::RemoveFirstExpired() { RemoveAt(RankAt(0)); }

void Hash::SetExpiryAt(uint64_t rank, std::optional<int64_t> expire_ms) {
  if (expire_ms && IsPast(work_.env(), slot(), *expire_ms)) return RemoveAt(rank);
  expire_ms = TimeToStore(work_.env(), expire_ms);
  if (expire_ms) expire_ms = time_map_.Preimage(*expire_ms);
  StoredField stored = DecodeField(tree_.At(rank).value);
  const std::optional<int64_t> before = std::exchange(stored.expire_ms, expire_ms);
  if (before == expire_ms) return;
  tree_.Replace(rank, EncodeField(stored));
  if (before) Unindex(rank, *before);
  if (expire_ms) Index(rank, *expire_ms);
}

int64_t Hash::TimeAt(uint64_t position) {
  ByteReader in(tree_.At(rank_count() + position).key);
  if (in.Little<char>() != kFieldsByTime) FailForFieldIndex();
  return static_cast<int64_t>(in.Big<uint64_t>());
}

uint64_t Hash::RankAt(uint64_t position) {
  ByteReader in(tree_.At(rank_count() + position).key);
  in.Bytes(kTimePrefixBytes);
  const std::optional<uint64_t> rank = tree_.Find(std::string(in.rest()));
  if (!rank) FailForFieldIndex();
  return *rank;
}

void Hash::Index(uint64_t rank, int64_t expire_ms) {
  tree_.Insert(FieldTimeKey(expire_ms, OrderKeyAt(rank)), {});
  times_.first_ms = has_expiries() ? std::min(times_.first_ms, expire_ms) : expire_ms;
  times_.last_ms = std::max(times_.last_ms, expire_ms);
  ++times_.count;
}

// The times are brought up to date here, because Keyspace::Save may not read pages.
void Hash::Unindex(uint64_t rank, int64_t expire_ms) {
  const std::optional<uint64_t> at = tree_.Find(FieldTimeKey(expire_ms, OrderKeyAt(rank)));
  if (!at || !has_expiries()) FailForFieldIndex();
  const uint64_t position = *at - rank_count();
  tree_.Erase(*at, *at + 1);
  if (position < expired_) --expired_;
  if (--times_.count == 0) {
    times_ = {};
  } else if (position == 0) {
    times_.first_ms = TimeAt(0);
  } else if (position == times_.count) {
    times_.last_ms = TimeAt(position - 1);
  }
}

std::string_view Hash::RedisEncoding() {
  const bool small = FitsListpack([this](uint64_t rank) {
    const size_t field = MemberAt(rank).size();
    return std::max(field, ValueAt(rank).size());
  });
  if (!small) return "hashtable";
  return has_expiries() ? "listpackex" : "listpack";
}

}  // namespace kdb::exec
