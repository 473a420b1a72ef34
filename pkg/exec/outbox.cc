#include "pkg/exec/outbox.h"

#include <fmt/format.h>

#include "pkg/redis/changed_keys.h"
#include "pkg/redis/databases.h"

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

void Outbox::AddChanged(std::string_view key) {
  all_changed_ |= changed_.size() + key.size() > kMaxChangedBytes;
  if (!all_changed_) redis::AddToKeyList(changed_, key);
}

// It bypasses Publish, because the last entry may have closed the outbox.
void Outbox::PublishChanges() {
  if (changed_.empty() && !all_changed_) return;
  Message message{.signal = true,
                  .channel = std::string(redis::kChangedKeysSignal),
                  .payload = std::exchange(changed_, {})};
  if (std::exchange(all_changed_, false)) message.payload = redis::kAllKeys;
  bytes_ += Cost(message.channel, message.payload);
  messages_.push_back(std::move(message));
}

void Outbox::Rewind(size_t size) {
  while (messages_.size() > size) {
    bytes_ -= Cost(messages_.back().channel, messages_.back().payload);
    messages_.pop_back();
  }
}

std::string EventsKey() { return "\xFF\xFF\x06"; }

}  // namespace kdb::exec
