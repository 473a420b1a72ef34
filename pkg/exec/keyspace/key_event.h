// Keyspace notifications on their way to the event streams of their databases (event_stream.h).
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "pkg/redis/databases.h"
#include "pkg/redis/event_classes.h"

namespace kdb::exec {

// An `expired` event has the key's last value, if that is a string of at most this size.
inline constexpr size_t kMaxEventValueBytes = 4 << 10;

struct KeyEvent {
  uint8_t database = 0;
  redis::EventClass event_class = redis::kGenericEvents;
  std::string_view name = {};
  std::string_view key = {};
  std::optional<std::string_view> value = {};
};

// Holds events in one string, in which consecutive events of a key share its bytes. Not
// thread-safe.
class KeyEvents {
 public:
  // Copies the event.
  void Add(const KeyEvent& event);
  void Clear() {
    if (!empty()) *this = KeyEvents();
  }
  // Visits the events in the order of Add. `visit` must not change this list.
  void ForEach(absl::FunctionRef<void(const KeyEvent&)> visit) const;

  bool empty() const { return size_ == 0; }
  size_t size() const { return size_; }
  // Adds up the key and the value of each event, for budgets.
  size_t bytes() const { return bytes_; }
  redis::DatabaseSet databases() const { return databases_; }

 private:
  std::string encoded_;
  size_t last_key_at_ = 0;  // in encoded_
  size_t last_key_size_ = 0;
  size_t size_ = 0;
  size_t bytes_ = 0;
  redis::DatabaseSet databases_;
};

}  // namespace kdb::exec
