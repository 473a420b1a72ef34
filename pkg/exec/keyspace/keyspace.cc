#include "pkg/exec/keyspace/keyspace.h"

#include "pkg/base/status.h"
#include "pkg/exec/keyspace/database.h"
#include "pkg/exec/keyspace/expired_count.h"
#include "pkg/exec/keyspace/garbage.h"
#include "pkg/exec/keyspace/string_chunks.h"
#include "pkg/exec/lenders.h"
#include "pkg/exec/limits/key_size.h"
#include "pkg/exec/outbox.h"
#include "pkg/redis/parse.h"

namespace kdb::exec {
namespace {

// Every change of a key must come here, or clients keep its old value in their caches.
void InvalidateCaches(const Environment& env, std::string_view key) {
  if (env.outbox != nullptr) env.outbox->NoteChanged(key);
}

}  // namespace

absl::Status WrongType() {
  return redis::ClientError("WRONGTYPE Operation against a key holding the wrong kind of value");
}

absl::Status Keyspace::Load(std::string_view key, uint8_t database, Entry* entry) const {
  entry->user_key_ = key;
  entry->copied_ = false;
  entry->partition_ = PartitionOf(key, database);
  HeadKey(entry->partition_, key, &entry->head_key_);
  KDB_ASSIGN_OR_RETURN(entry->found_, env_.reader.Get(entry->head_key_, &entry->record_));
  if (entry->found_ && !DecodeHead(entry->record_, &entry->head_)) {
    return BadHead(entry->record_);
  }
  return absl::OkStatus();
}

absl::Status Keyspace::Find(std::string_view key, Entry* entry) const {
  KDB_RETURN_IF_ERROR(Load(key, env_.database, entry));
  if (entry->found_ && Expired(*entry)) entry->found_ = false;
  return absl::OkStatus();
}

absl::StatusOr<bool> Keyspace::Exists(std::string_view key, Entry* scratch) const {
  if (env_.writer == nullptr) {
    std::string& head_key = scratch->head_key_;
    HeadKey(PartitionOf(key, env_.database), key, &head_key);
    KDB_ASSIGN_OR_RETURN(const std::optional<char> tag, env_.reader.FirstByte(head_key));
    if (tag && IsPlainString(*tag)) return true;
  }
  KDB_RETURN_IF_ERROR(Find(key, scratch));
  return scratch->found_;
}

absl::Status Keyspace::FindForWrite(std::string_view key, uint8_t database, Entry* entry) {
  CheckWideWrite();
  KDB_RETURN_IF_ERROR(Load(key, database, entry));
  if (entry->found_ && Expired(*entry)) {
    Rev();
    Erase(*entry, entry->head_.rev);
    if (env_.outbox != nullptr) env_.outbox->NoteExpired(key);
    if (entry->head_.expire_ms.value_or(kNoExpiry) <= HiddenUntil(env_, entry->partition_.slot)) {
      const bool has_value = entry->is_string() && !entry->head_.apart();
      Tell(redis::kExpiredEvents, "expired", *entry,
           has_value ? std::optional(entry->head_.payload) : std::nullopt);
    } else {
      Tell(redis::kHashEvents, "hexpired", *entry);
      Tell(redis::kGenericEvents, "del", *entry);
      KDB_RETURN_IF_ERROR(CountExpiredFields(env_, entry->head_.fields.count));
    }
    entry->found_ = false;
    return CountExpired(env_);
  }
  return absl::OkStatus();
}

absl::Status Keyspace::FindToReplace(std::string_view key, Entry* entry) {
  // The key may have expired, and an event stream then needs its last value.
  std::optional<WithoutValues> names_only;
  if (!env_.streamed[env_.database]) names_only.emplace(env_);
  if (env_.in_script()) return FindForWrite(key, entry);
  CheckWideWrite();
  entry->user_key_ = key;
  entry->partition_ = PartitionOf(key, env_.database);
  HeadKey(entry->partition_, key, &entry->head_key_);
  KDB_ASSIGN_OR_RETURN(const std::optional<char> tag, env_.reader.FirstByte(entry->head_key_));
  if (tag && !IsPlainString(*tag)) return FindForWrite(key, entry);
  entry->found_ = tag.has_value();
  entry->head_ = {};
  return absl::OkStatus();
}

absl::StatusOr<std::string_view> Keyspace::Value(Entry& entry, size_t begin, size_t count) const {
  if (!entry.found_) return std::string_view();
  return ReadString(env_, entry.partition_, entry.head_, begin, count, &entry.value_);
}

absl::StatusOr<bool> Keyspace::Equals(Entry& entry, std::string_view value) const {
  if (entry.length() != value.size()) return false;
  KDB_ASSIGN_OR_RETURN(const std::string_view there, Value(entry));
  return there == value;
}

size_t Keyspace::RecordBytes(const Entry& entry) const {
  const size_t head = entry.head_key_.size() + entry.record_.size();
  if (!entry.head_.apart()) return head;
  return head + StringChunks(env_, entry.partition_, entry.head_).record_bytes();
}

absl::StatusOr<bool> Keyspace::IsLive(shard::Slot slot, std::string_view head_bytes) const {
  Head head;
  if (!DecodeHead(head_bytes, &head)) return BadHead(head_bytes);
  return !exec::Expired(env_, slot, head);
}

uint64_t Keyspace::Rev() {
  if (rev_ == 0) rev_ = ++*env_.rev;
  return rev_;
}

void Keyspace::Place(const Entry& entry, std::string_view value, Head* head) {
  const Head before = entry.found_ ? entry.head_ : Head();
  if (!GoesApart(env_, value.size())) {
    if (before.apart()) StringChunks(env_, entry.partition_, before).Delete();
    head->payload = value;
    return;
  }
  // Not the head's rev: a command may write several keys of a slot.
  head->generation =
      before.apart() ? before.generation : NewGeneration(env_, entry.partition_.slot);
  head->bytes_apart = before.bytes_apart;
  StringChunks(env_, entry.partition_, *head).Replace(value);
  head->bytes_apart = value.size();
}

void Keyspace::MoveExpiry(const Entry& entry, std::optional<int64_t> to) {
  const std::optional<int64_t> from = entry.found_ ? entry.head_.expire_ms : std::nullopt;
  if (from == to) return;
  if (from.has_value() != to.has_value())
    status_.Update(AddCounts(env_, entry.partition_, 0, to ? 1 : -1));
  if (from) {
    ExpiryKey(entry.partition_, *from, entry.user_key_, &key_buffer_);
    env_.writer->Delete(key_buffer_);
  }
  if (to) {
    ExpiryKey(entry.partition_, *to, entry.user_key_, &key_buffer_);
    env_.writer->Insert(key_buffer_, {});
    env_.expiries->Lower(entry.partition_, *to);
  }
}

void Keyspace::MoveFieldExpiry(const Entry& entry, const Head& head) {
  const uint64_t from = entry.found_ ? entry.head_.fields.count : 0;
  const uint64_t to = head.fields.count;
  const bool stays = from > 0 && to > 0 && entry.head_.first_field_ms() == head.first_field_ms();
  if (from > 0 && !stays) {
    FieldExpiryKey(entry.partition_, entry.head_.first_field_ms(), entry.user_key_, &key_buffer_);
    env_.writer->Delete(key_buffer_);
  }
  if (to == 0) return;
  env_.expiries->LowerFields(entry.partition_, head.first_field_ms(), to - std::min(from, to));
  if (stays) return;
  FieldExpiryKey(entry.partition_, head.first_field_ms(), entry.user_key_, &key_buffer_);
  env_.writer->Insert(key_buffer_, {});
}

void Keyspace::WriteScanIndex(const Entry& entry, bool present) {
  ScanKey(entry.partition_, Hash48(env_.hash_seed, entry.user_key_), entry.user_key_, &key_buffer_);
  if (present) {
    env_.writer->Insert(key_buffer_, {});
  } else {
    env_.writer->Delete(key_buffer_);
  }
  status_.Update(AddCounts(env_, entry.partition_, present ? 1 : -1, 0));
}

void Keyspace::Tell(redis::EventClass event_class, std::string_view event, const Entry& entry,
                    std::optional<std::string_view> last_value) {
  const uint8_t database = entry.partition_.database;
  if (env_.outbox != nullptr) env_.outbox->Notify(event_class, event, entry.user_key_, database);
  if (!env_.streamed[database]) return;
  if (last_value && last_value->size() > kMaxEventValueBytes) last_value.reset();
  env_.events.Add({database, event_class, event, entry.user_key_, last_value});
}

void Keyspace::TellStored(const Entry& entry, std::optional<int64_t> expire_ms) {
  const bool publishes = env_.outbox != nullptr && env_.outbox->wants_events();
  if (!publishes && !env_.streamed[entry.partition_.database]) return;
  if (!entry.found_ || command_->is(redis::kReplacesAsNew))
    Tell(redis::kNewKeyEvents, "new", entry);
  Tell(command_->event_class, command_->event, entry);
  if (command_->is(redis::kNotifiesExpiry) && expire_ms)
    Tell(redis::kGenericEvents, "expire", entry);
}

void Keyspace::StoreString(Entry& entry, std::string_view value, std::optional<int64_t> expire_ms,
                           Type type) {
  TellStored(entry, expire_ms);
  if (expire_ms && IsPast(env_, entry.partition_.slot, *expire_ms)) {
    Tell(redis::kExpiredEvents, "expired", entry, value);
    // NOLOOP expects a notice for every successful SET.
    entry.found_ ? Erase(entry, Rev()) : InvalidateCaches(env_, entry.user_key_);
    return;
  }
  Put(entry, type, value, TimeToStore(env_, expire_ms));
}

void Keyspace::StoreCounter(Entry& entry, std::string_view value, std::string_view event,
                            bool sets_expiry, std::optional<int64_t> expire_ms) {
  if (sets_expiry && expire_ms && IsPast(env_, entry.partition_.slot, *expire_ms)) {
    if (entry.found_) Erase(entry);
    return;
  }
  const std::optional<int64_t> before = entry.found_ ? entry.head_.expire_ms : std::nullopt;
  if (!entry.found_) Tell(redis::kNewKeyEvents, "new", entry);
  Tell(command_->event_class, event, entry);
  if (sets_expiry && (expire_ms || before)) {
    Tell(redis::kGenericEvents, expire_ms ? "expire" : "persist", entry);
  }
  Put(entry, Type::kString, value, sets_expiry ? TimeToStore(env_, expire_ms) : before);
}

void Keyspace::StoreKeepingExpiry(Entry& entry, std::string_view value, Type type) {
  TellStored(entry, std::nullopt);
  Put(entry, type, value, entry.found_ ? entry.head_.expire_ms : std::nullopt);
}

void Keyspace::Put(Entry& entry, Type type, std::string_view value,
                   std::optional<int64_t> expire_ms) {
  Head head;
  head.type = type;
  head.rev = Rev();
  head.expire_ms = expire_ms;
  if (entry.found_ && entry.is_tree()) DropValue(entry);
  Place(entry, value, &head);
  WriteHead(entry, head);
}

void Keyspace::WriteHead(const Entry& entry, const Head& head) {
  InvalidateCaches(env_, entry.user_key_);
  EncodeHead(head, &value_buffer_);
  if (entry.found_) {
    env_.writer->Put(entry.head_key_, value_buffer_);
  } else {
    env_.writer->Insert(entry.head_key_, value_buffer_);
    WriteScanIndex(entry, true);
  }
  MoveExpiry(entry, head.expire_ms);
  MoveFieldExpiry(entry, head);
}

absl::Status Keyspace::Patch(Entry& entry, size_t offset, std::string_view patch) {
  const std::optional<int64_t> expire_ms =
      entry.found_ ? entry.head_.expire_ms : std::optional<int64_t>();
  if (entry.found_ && entry.head_.apart()) {
    TellStored(entry, expire_ms);
    StringChunks chunks(env_, entry.partition_, entry.head_);
    KDB_RETURN_IF_ERROR(chunks.Patch(offset, patch));
    Head head = entry.head_;
    head.rev = Rev();
    head.bytes_apart = chunks.length();
    EncodeHead(head, &value_buffer_);
    env_.writer->Put(entry.head_key_, value_buffer_);
    InvalidateCaches(env_, entry.user_key_);
    return absl::OkStatus();
  }
  std::string value;
  value.reserve(std::max(entry.length(), offset + patch.size()));
  if (entry.found_) value = entry.head_.payload;
  if (value.size() < offset + patch.size()) value.resize(offset + patch.size(), '\0');
  value.replace(offset, patch.size(), patch);
  StoreString(entry, value, expire_ms);
  return absl::OkStatus();
}

void Keyspace::SetExpiry(Entry& entry, std::optional<int64_t> expire_ms) {
  if (expire_ms && IsPast(env_, entry.partition_.slot, *expire_ms)) return Erase(entry);
  Head head = entry.head_;
  head.rev = Rev();
  head.expire_ms = TimeToStore(env_, expire_ms);
  if (!entry.is_tree() && !head.apart()) Place(entry, entry.head_.payload, &head);
  WriteHead(entry, head);
  Tell(redis::kGenericEvents, expire_ms ? "expire" : "persist", entry);
}

void Keyspace::Erase(const Entry& entry) {
  Tell(redis::kGenericEvents, "del", entry);
  Erase(entry, Rev());
}

void Keyspace::EraseAfterEvent(const Entry& entry) {
  Tell(command_->event_class, command_->event, entry);
  Erase(entry);
}

absl::StatusOr<Keyspace::Evicted> Keyspace::Evict(std::string_view key, KeySizer& sizer) {
  const uint8_t database = sizer.database();
  Entry entry;
  KDB_RETURN_IF_ERROR(Load(key, database, &entry));
  if (!entry.found_) return Evicted();
  KDB_ASSIGN_OR_RETURN(const KeySize size, sizer.SizeOf(key, entry.record_));
  if (Expired(entry)) {
    KDB_RETURN_IF_ERROR(FindForWrite(key, database, &entry));
    return Evicted{.bytes = size.bytes};
  }
  Tell(redis::kEvictedEvents, "evicted", entry);
  Erase(entry, Rev());
  return Evicted{.bytes = size.bytes, .was_live = true};
}

// A collection's entry has no payload if its pages are gone, or belong to another key now.
void Keyspace::DropValue(const Entry& entry) {
  if (entry.head_.type == Type::kStream) Signal(entry, Type::kStream);  // its groups are gone
  if (entry.head_.apart()) {
    StringChunks(env_, entry.partition_, entry.head_).Delete();
  } else if (entry.is_tree() && !entry.head_.payload.empty()) {
    status_.Update(DiscardTree(env_, entry.partition_, entry.head_.payload));
  }
}

void Keyspace::Erase(const Entry& entry, uint64_t deleted) {
  InvalidateCaches(env_, entry.user_key_);
  DropValue(entry);
  env_.writer->Delete(entry.head_key_);
  MoveExpiry(entry, std::nullopt);
  MoveFieldExpiry(entry, {});
  WriteScanIndex(entry, false);
  status_.Update(NoteKeyDeletion(env_, entry.partition_, entry.user_key_, deleted));
}

}  // namespace kdb::exec
