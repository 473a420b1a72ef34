// Keys as the commands see them: heads with their indexes and counts kept in step (FORMAT.md,
// "Invariants").
#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "pkg/base/status.h"
#include "pkg/exec/executor.h"
#include "pkg/exec/keyspace/encoding.h"
#include "pkg/exec/keyspace/group_times.h"
#include "pkg/exec/wide_write.h"
#include "pkg/exec/work.h"

namespace kdb::exec {

class Collection;  // collection.h
class KeySizer;    // key_size.h

// The error of a command on a key of another type.
absl::Status WrongType();

// A key that was looked up; reusable for another one.
class Entry {
 public:
  bool found() const { return found_; }
  const Head& head() const { return head_; }
  bool is_string() const { return head_.type == Type::kString; }
  bool is_tree() const { return head_.is_tree(); }
  // Returns the bytes of a string or a document, or 0 if the key was not found.
  size_t length() const { return found_ ? head_.length() : 0; }
  Partition partition() const { return partition_; }

 private:
  friend class Keyspace;

  bool found_ = false;
  Partition partition_{0};
  std::string_view user_key_;
  std::string head_key_;
  std::string record_;  // the head's bytes
  Head head_;
  std::string value_;    // the chunks that were read, or the payload of a copy
  bool copied_ = false;  // CopyAhead has put that payload there
};

// Commands do not see keys and fields that expire at this time or earlier.
inline int64_t HiddenUntil(const Environment& env) {
  return std::min(env.hold.ExpiredUntil(env.now_ms), env.hide_until_ms);
}

// Returns null unless the command runs on the keys of several groups, each with its own time.
inline const GroupTimes* GroupTimesOf(const Environment& env) {
  return env.borrowing == nullptr ? nullptr : env.borrowing->times;
}

// Returns the time of the slot's group. In a run, that group may not have reached now_ms.
inline int64_t OwnTime(const Environment& env, shard::Slot slot) {
  const GroupTimes* times = GroupTimesOf(env);
  return times == nullptr ? env.now_ms : times->TimeOf(slot);
}

// Returns the time up to which the keys and fields of one slot are hidden.
inline int64_t HiddenUntil(const Environment& env, shard::Slot slot) {
  return GroupTimesOf(env) == nullptr ? HiddenUntil(env)
                                      : std::min(HiddenUntil(env), OwnTime(env, slot));
}

// Takes now_ms plus a relative TTL. A TTL of 0 or less ends in the slot's own time, so it is past.
inline int64_t EndOfTtl(const Environment& env, shard::Slot slot, int64_t when_ms) {
  return when_ms > env.now_ms ? when_ms : std::min(when_ms, OwnTime(env, slot));
}

// Returns the milliseconds left to a visible key or field. A script may pass them to PEXPIRE, where
// 0 would delete.
inline int64_t TtlLeft(const Environment& env, shard::Slot slot, int64_t expire_ms) {
  const int64_t least_ms = expire_ms > OwnTime(env, slot) ? 1 : 0;
  return std::max(least_ms, expire_ms - env.now_ms);
}

// Whether a write with this expiry time deletes its key or field. During a hold none does.
inline bool IsPast(const Environment& env, shard::Slot slot, int64_t expire_ms) {
  if (expire_ms > OwnTime(env, slot) || env.hold.Holds(env.now_ms)) return false;
  // A lender with a hold would keep the key, however early its time is.
  if (env.newest_hidden_ms != nullptr && env.borrowing != nullptr) {
    *env.newest_hidden_ms = env.now_ms;
  }
  return true;
}

// Returns the time to store for one that is not past. A time up to the hold's start would hide the
// key, so it becomes the first time that does not.
inline std::optional<int64_t> TimeToStore(const Environment& env, std::optional<int64_t> ms) {
  return ms && env.hold.Holds(env.now_ms) ? std::max(*ms, env.hold.start_ms + 1) : ms;
}

// Whether this expiry time has come in the slot. It notes the answer in `env`.
inline bool Expired(const Environment& env, shard::Slot slot, int64_t expire_ms) {
  if (expire_ms > HiddenUntil(env, slot)) {
    if (GroupTimesOf(env) != nullptr) {
      env.borrowing->earliest_shown_ms = std::min(env.borrowing->earliest_shown_ms, expire_ms);
    }
    return false;
  }
  if (env.newest_hidden_ms != nullptr) {
    *env.newest_hidden_ms = std::max(*env.newest_hidden_ms, expire_ms);
  }
  return true;
}

// A key ends at its own expiry time, and a hash also with its last field.
inline bool Expired(const Environment& env, shard::Slot slot, const Head& head) {
  return (head.expire_ms && Expired(env, slot, *head.expire_ms)) ||
         (head.fields.all && Expired(env, slot, head.last_field_ms()));
}

// Whether changes of the key's pages must wait for a copy.
inline bool IsBeingCopied(const Environment& env, const Head& head) {
  return head.mark.until_ms > env.now_ms;
}

// For one command. Errors are the engine's, DATA_LOSS for a record that cannot be read, or
// WrongType. Strings are in keyspace.cc, collections and copies in keyspace_values.cc, and the
// steps of a large copy in keyspace_steps.cc.
class Keyspace {
 public:
  // `command` names the key events. Without one, keys may only expire or be evicted.
  explicit Keyspace(Environment& env, const redis::Command* command = nullptr)
      : env_(env), command_(command), work_(env) {}

  int64_t now_ms() const { return env_.now_ms; }
  Work& work() { return work_; }
  // The first error of the engine in a function that returns none. Nothing may be kept after one.
  const absl::Status& status() const { return status_; }

  // For a wide write. From now on, each look-up for a write first calls CheckWideWrite, which
  // throws an Interruption if the command has changed too much.
  void BeginWideWrite() { wide_write_.emplace(env_); }
  void CheckWideWrite() const {
    if (wide_write_) wide_write_->Check();
  }

  // Not found when the key's time has come. `key` must live as long as the entry is used.
  absl::Status Find(std::string_view key, Entry* entry) const;
  // Whether Find would find the key. Outside the log, it seldom loads a large value.
  absl::StatusOr<bool> Exists(std::string_view key, Entry* scratch) const;
  // As Find, for a command that writes: it deletes a key whose time has come.
  absl::Status FindForWrite(std::string_view key, Entry* entry) {
    return FindForWrite(key, env_.database, entry);
  }
  absl::Status FindForWrite(std::string_view key, uint8_t database, Entry* entry);
  // The same for a command that does not use the value: the entry may know that there is a string
  // without an expiry, and neither its value nor its rev.
  absl::Status FindToReplace(std::string_view key, Entry* entry);

  // Up to `count` bytes of a string from `begin` on; none of a key that was not found. Valid until
  // the entry is read, looked up or stored again.
  absl::StatusOr<std::string_view> Value(Entry& entry, size_t begin = 0,
                                         size_t count = std::string_view::npos) const;
  // Whether the string that was found is `value`.
  absl::StatusOr<bool> Equals(Entry& entry, std::string_view value) const;
  // What the key's head and its value take.
  size_t RecordBytes(const Entry& entry) const;

  // Whether the key of a head, given by its bytes, is there: its time has not come.
  absl::StatusOr<bool> IsLive(shard::Slot slot, std::string_view head_bytes) const;

  // Creates or replaces the key of `entry`, which is as FindForWrite left it. With an expiry
  // that has passed the key is gone instead. `value` must not point into `entry`. The entry must be
  // looked up again before further use. `type` is a string's or a document's.
  void StoreString(Entry& entry, std::string_view value, std::optional<int64_t> expire_ms,
                   Type type = Type::kString);
  // The same, but the key keeps its expiry, and subscribers hear of no new one.
  void StoreKeepingExpiry(Entry& entry, std::string_view value, Type type = Type::kString);
  // The same with `event` in place of the row's, and then "expire" or "persist" if the expiry
  // changes. The key keeps its expiry unless `sets_expiry`. One that has passed deletes the key.
  void StoreCounter(Entry& entry, std::string_view value, std::string_view event, bool sets_expiry,
                    std::optional<int64_t> expire_ms);
  // Writes `patch` over the bytes of a string from `offset` on, or creates it. It grows if it has
  // to, with zeros before an offset behind its end, and keeps its expiry. Else as StoreString.
  absl::Status Patch(Entry& entry, size_t offset, std::string_view patch);
  // Of an entry that was found.
  void SetExpiry(Entry& entry, std::optional<int64_t> expire_ms);
  void Erase(const Entry& entry);
  // The same, but subscribers first get the command's own event.
  void EraseAfterEvent(const Entry& entry);

  struct Evicted {
    uint64_t bytes = 0;
    bool was_live = false;  // it was there, and had not expired
  };
  // Deletes a key of the sizer's database to make room.
  absl::StatusOr<Evicted> Evict(std::string_view key, KeySizer& sizer);

  // Call it before Copy, or before Rename and Move across partitions. In a command that may run in
  // steps, it copies the next pages. False: the command has asked for another step, and must end.
  absl::StatusOr<bool> CopyAhead(Entry& from, const Entry& to);
  // Lets writers in again if the command ends after a step of CopyAhead, but copies nothing.
  absl::Status EndCopy(const Entry& from);
  // These give the value and the expiry of `from`, which was found, to the key of `to`, which is as
  // StoreString needs it. A collection's pages are copied unless they stay in their partition.
  absl::Status Copy(Entry& from, Entry& to);
  absl::Status Rename(Entry& from, Entry& to);
  absl::Status Move(Entry& from, Entry& to);  // to another database
  // Exchanges two keys, of which either may be missing. Subscribers get no event.
  absl::Status Swap(Entry& a, Entry& b);

  // Opens a key as a class of collection.h. A missing key is an empty collection.
  template <typename T>
  absl::StatusOr<std::unique_ptr<T>> Open(std::string_view key) {
    auto collection = std::make_unique<T>(work_);
    KDB_RETURN_IF_ERROR(Attach(key, /*replaces=*/false, *collection));
    return collection;
  }
  // Returns an empty collection. When it is saved, it replaces the key, whatever type that has.
  template <typename T>
  absl::StatusOr<std::unique_ptr<T>> Create(std::string_view key) {
    auto collection = std::make_unique<T>(work_);
    KDB_RETURN_IF_ERROR(Attach(key, /*replaces=*/true, *collection));
    return collection;
  }
  // Opens a key for the append of events, which cannot wait. A running copy of it starts again.
  absl::Status OpenIgnoringCopies(std::string_view key, uint8_t database, Collection& collection);
  // Like Save, for RESTORE. The key gets `expire_ms` if there is one, which is not past.
  void SaveRestored(Collection& collection, std::optional<int64_t> expire_ms);
  // Opens the key of an entry that was found and is a tree.
  absl::StatusOr<std::unique_ptr<Collection>> OpenAny(const Entry& entry);
  // Writes the collection's changes, or deletes its key if it is empty, and publishes `event`. This
  // is the last use of the collection. It never throws, so a command can save several or none.
  void Save(Collection& collection, std::string_view event);
  // Publishes another event than the one of Save. An empty event is none, also in Save.
  void Notify(const Collection& collection, std::string_view event);
  void Notify(const Collection& collection, redis::EventClass event_class, std::string_view event);
  // Lets the clients that are blocked on a stream try again. A new key does that by itself.
  void Wake(const Collection& stream);

  // Deletes up to `limit` expired fields of a hash for the expiry step (field_expiry.cc). Returns
  // the part of the limit that it has used, which is all of it if expired fields are left.
  absl::StatusOr<size_t> DeleteExpiredFields(std::string_view key, uint8_t database, size_t limit,
                                             size_t budget_bytes);

 private:
  absl::Status Load(std::string_view key, uint8_t database, Entry* entry) const;
  absl::Status Attach(std::string_view key, bool replaces, Collection& collection);
  // Opens the tree of a collection whose entry has been looked up.
  static absl::Status OpenTree(bool replaces, Collection& collection);
  // The payload that `from` would have in partition `to`.
  absl::StatusOr<std::string_view> PayloadIn(Partition to, Entry& from);
  // The new key gets the type and the times of `head`.
  absl::Status Transfer(Entry& from, Entry& to, const Head& head);
  // Returns the head of `from` with the times that it must have in the group of `to`. It may delete
  // expired fields, and look `from` up again.
  absl::StatusOr<Head> CarriedHead(Entry& from, const Entry& to);
  // Rewrites the head with this mark. Clients notice no change, not even with WATCH.
  void SetMark(const Entry& entry, const CopyMark& mark);
  // Replaces the entry's value, whatever its type. The new one has the type and times of `model`.
  void Store(Entry& entry, std::string_view payload, const Head& model);
  // Deletes the records that hold the entry's value apart from its head.
  void DropValue(const Entry& entry);
  void Signal(const Entry& entry, Type type);
  void WriteHead(const Entry& entry, const Head& head);
  bool Expired(const Entry& entry) const {
    return exec::Expired(env_, entry.partition_.slot, entry.head_);
  }
  // Makes `value` that of `head`, which replaces the entry's: in it, or apart.
  void Place(const Entry& entry, std::string_view value, Head* head);
  void MoveExpiry(const Entry& entry, std::optional<int64_t> to);
  void MoveFieldExpiry(const Entry& entry, const Head& head);
  void WriteScanIndex(const Entry& entry, bool present);
  void Put(Entry& entry, Type type, std::string_view value, std::optional<int64_t> expire_ms);
  // `deleted`: the rev that those who watch absent keys compare with (watch.h).
  void Erase(const Entry& entry, uint64_t deleted);
  void TellStored(const Entry& entry, std::optional<int64_t> expire_ms);
  // Publishes the event, and collects it for the database's event stream.
  void Tell(redis::EventClass event_class, std::string_view event, const Entry& entry,
            std::optional<std::string_view> last_value = std::nullopt);
  // One step of the group's counter per command, at its first change.
  uint64_t Rev();

  Environment& env_;
  const redis::Command* const command_;
  Work work_;
  std::optional<WideWrite> wide_write_;
  absl::Status status_;
  uint64_t rev_ = 0;
  std::string key_buffer_;
  std::string value_buffer_;
};

}  // namespace kdb::exec
