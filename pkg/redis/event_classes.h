// notify-keyspace-events: which events of keys are published.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace kdb::redis {

enum EventClass : uint32_t {
  kKeyspaceChannels = 1u << 0,  // K: __keyspace@0__:<key> tells the event
  kKeyeventChannels = 1u << 1,  // E: __keyevent@0__:<event> tells the key
  kGenericEvents = 1u << 2,     // g
  kStringEvents = 1u << 3,      // $
  kExpiredEvents = 1u << 4,     // x
  kNewKeyEvents = 1u << 5,      // n
  kKeyMissEvents = 1u << 6,     // m
  kListEvents = 1u << 7,        // l
  kSetEvents = 1u << 8,         // s
  kHashEvents = 1u << 9,        // h
  kSortedSetEvents = 1u << 10,  // z
  kEvictedEvents = 1u << 11,    // e
  kStreamEvents = 1u << 12,     // t
  kOtherEvents = 1u << 13,      // d: JSON documents
};

// nullopt: an unknown letter.
std::optional<uint32_t> ParseEventClasses(std::string_view letters);
// As CONFIG GET shows them.
std::string FormatEventClasses(uint32_t classes);
// As a group of that feature version stores them.
std::string StoredEventClasses(uint32_t classes, uint32_t level);

}  // namespace kdb::redis
