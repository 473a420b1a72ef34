// Keys as the commands see them: heads with their indexes and counts kept in step (FORMAT.md,
// "Invariants").
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "pkg/exec/encoding.h"
#include "pkg/exec/executor.h"

namespace kdb::exec {

// A key that was looked up; reusable for another one.
class Entry {
 public:
  bool found() const { return found_; }
  const Head& head() const { return head_; }
  bool is_string() const { return head_.type == Type::kString; }
  // Of a string; 0 of a key that was not found.
  size_t length() const { return found_ ? head_.length() : 0; }

 private:
  friend class Keyspace;

  bool found_ = false;
  shard::Slot slot_ = 0;
  std::string_view user_key_;
  std::string head_key_;
  std::string record_;  // the head's bytes
  Head head_;
  std::string value_;  // what was read of one that lies apart
};

// Whether the key's time has come; notes it in `env` when it has.
inline bool Expired(const Environment& env, const Head& head) {
  if (!head.expire_ms || *head.expire_ms > std::min(env.now_ms, env.hide_until_ms)) return false;
  if (env.newest_hidden_ms != nullptr) {
    *env.newest_hidden_ms = std::max(*env.newest_hidden_ms, *head.expire_ms);
  }
  return true;
}

// For one command. Errors are the engine's, or DATA_LOSS for a record that cannot be read.
class Keyspace {
 public:
  // `command` names the key events. Without one, only expired keys may be deleted.
  explicit Keyspace(Environment& env, const redis::Command* command = nullptr)
      : env_(env), command_(command) {}

  int64_t now_ms() const { return env_.now_ms; }

  // Not found when the key's time has come. `key` must live as long as the entry is used.
  absl::Status Find(std::string_view key, Entry* entry) const;
  // The same for a command that writes: it deletes a key whose time has come.
  absl::Status FindForWrite(std::string_view key, Entry* entry);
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
  absl::StatusOr<bool> IsLive(std::string_view head_bytes) const;

  // Creates or replaces the key of `entry`, which is as FindForWrite left it. With an expiry that
  // has passed the key is gone instead. `value` must not point into `entry`. The entry must be
  // looked up again before further use.
  void StoreString(Entry& entry, std::string_view value, std::optional<int64_t> expire_ms);
  // The same, but the key keeps its expiry, and subscribers hear of no new one.
  void StoreKeepingExpiry(Entry& entry, std::string_view value);
  // Writes `patch` over the bytes of a string from `offset` on, or creates it. It grows if it has
  // to, with zeros before an offset behind its end, and keeps its expiry. Else as StoreString.
  absl::Status Patch(Entry& entry, size_t offset, std::string_view patch);
  // Of an entry that was found.
  void SetExpiry(Entry& entry, std::optional<int64_t> expire_ms);
  void Erase(const Entry& entry);
  // Gives the value and the expiry of `from`, a string that was found, to the key of `to`, which is
  // as StoreString needs it. `from` is gone.
  absl::Status Rename(Entry& from, Entry& to);

 private:
  absl::Status Load(std::string_view key, Entry* entry) const;
  bool Expired(const Head& head) const { return exec::Expired(env_, head); }
  // Makes `value` that of `head`, which replaces the entry's: in it, or apart.
  void Place(const Entry& entry, std::string_view value, Head* head);
  void MoveExpiry(const Entry& entry, std::optional<int64_t> to);
  void WriteScanIndex(const Entry& entry, bool present);
  void Put(Entry& entry, std::string_view value, std::optional<int64_t> expire_ms);
  // `deleted`: the rev that those who watch absent keys compare with (watch.h).
  void Erase(const Entry& entry, uint64_t deleted);
  void TellStored(const Entry& entry, std::optional<int64_t> expire_ms);
  void Tell(redis::EventClass event_class, std::string_view event, const Entry& entry);
  // One step of the group's counter per command, at its first change.
  uint64_t Rev();

  Environment& env_;
  const redis::Command* const command_;
  uint64_t rev_ = 0;
  std::string key_buffer_;
  std::string value_buffer_;
};

}  // namespace kdb::exec
