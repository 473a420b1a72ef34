// How leaders tell proxies which keys have changed, for the caches of clients.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "pkg/base/coding.h"

namespace kdb::redis {

// The signal whose payload is a key list. It is longer than a SignalName, so it equals none.
inline constexpr std::string_view kChangedKeysSignal = "changed keys";

// A key list has one length-prefixed name for each change. The empty list means all keys.
inline constexpr std::string_view kAllKeys;

inline void AddToKeyList(std::string& list, std::string_view key) {
  AppendLengthPrefixed(list, key);
}

// Returns no names for kAllKeys, and none for a damaged list, which therefore means all keys too.
inline std::vector<std::string_view> ReadKeyList(std::string_view list) {
  std::vector<std::string_view> keys;
  for (ByteReader in(list); !in.done();) {
    keys.push_back(in.LengthPrefixed());
    if (!in.ok()) return {};
  }
  return keys;
}

}  // namespace kdb::redis
