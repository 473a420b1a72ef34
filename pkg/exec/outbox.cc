#include "pkg/exec/outbox.h"

#include <fmt/format.h>

#include <algorithm>

#include "pkg/redis/changed_keys.h"
#include "pkg/redis/databases.h"
#include "pkg/shard/slot.h"

namespace kdb::exec {

void Outbox::Publish(Message message) {
  if (!open_) return;
  const size_t cost = Cost(message.channel, message.payload);
  if (bytes_ + cost > kMaxBytes) {
    ++dropped_;
    return;
  }
  bytes_ += cost;
  messages_.push_back(std::move(message));
}

void Outbox::Notify(redis::EventClass event_class, std::string_view event, std::string_view key,
                    uint8_t database) {
  if (!open_ || (classes_ & event_class) == 0) return;
  std::string keyspace = fmt::format("__keyspace@{}__:{}", database, key);
  if ((classes_ & redis::kKeyspaceChannels) != 0 && keyspace.size() <= kMaxChannelBytes) {
    Publish({.channel = std::move(keyspace), .payload = std::string(event)});
  }
  if ((classes_ & redis::kKeyeventChannels) != 0) {
    Publish({.channel = fmt::format("__keyevent@{}__:{}", database, event),
             .payload = std::string(key)});
  }
}

void Outbox::Signal(uint8_t database, std::string_view key, redis::Awaited type) {
  if (open_)
    Publish({.signal = true, .channel = redis::SignalName(database, key, type), .payload = {}});
}

void Outbox::AddChanged(std::string_view key, uint64_t writer) {
  all_changed_ |= changed_bytes_ + key.size() > kMaxChangedBytes;
  if (all_changed_) return;
  std::string& keys = changed_[writer];
  const size_t before = keys.size();
  redis::AddToKeyList(keys, key);
  changed_bytes_ += keys.size() - before;
}

void Outbox::PublishChanges() {
  const auto slots = static_cast<uint32_t>(std::min<size_t>(flushed_slots_, shard::kSlots));
  if (all_changed_ || slots > 0) {
    AddNotice(std::string(redis::kAllKeys)).flushed_slots = all_changed_ ? 0 : slots;
  }
  if (!all_changed_) {
    for (auto& [writer, keys] : changed_) AddNotice(std::move(keys)).writer = writer;
  }
  changed_.clear();
  changed_bytes_ = flushed_slots_ = 0;
  all_changed_ = false;
}

// It bypasses Publish, because the last entry may have closed the outbox.
Outbox::Message& Outbox::AddNotice(std::string keys) {
  bytes_ += Cost(redis::kChangedKeysSignal, keys);
  messages_.push_back({.signal = true,
                       .channel = std::string(redis::kChangedKeysSignal),
                       .payload = std::move(keys)});
  return messages_.back();
}

void Outbox::Rewind(size_t size) {
  while (messages_.size() > size) {
    bytes_ -= Cost(messages_.back().channel, messages_.back().payload);
    messages_.pop_back();
  }
}

std::string EventsKey() { return "\xFF\xFF\x06"; }

}  // namespace kdb::exec
