// Short records of an engine, by the hash of their keys. A look-up reads two places in memory, and
// those of many keys can be fetched together; RocksDB reads dozens, one after the other.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "pkg/base/siphash.h"

namespace kdb::storage {

// Thread-safe; one thread changes the engine. A record takes about 15 bytes more than its key and
// value. The oldest make room for new ones.
//
// It mirrors one version of the engine. Who changes the engine calls Advance, then tells of every
// change, and only then lets readers see the new version.
class ValueCache {
 public:
  static constexpr size_t kMaxRecordBytes = 4 << 10;  // key and value
  // System records, such as scripts, are few and hot. One may take a sixteenth of a small cache.
  static constexpr size_t kMaxSystemRecordBytes = UINT16_MAX;

  // Grows up to `bytes`; with less than 16 KiB it holds nothing. `seed`: of its hashes.
  ValueCache(size_t bytes, uint64_t seed);
  ~ValueCache();

  // For a reader who has the changes up to `version` elsewhere: a later version tells it nothing.
  bool Get(std::string_view key, uint64_t version, std::string* value) const;
  // Brings what Get will read into the processor's caches.
  void Prefetch(std::span<const std::string_view> keys) const;
  // What a reader found in `version` of the engine. False: it is too long, or may be out of date.
  bool Fill(std::string_view key, std::string_view value, uint64_t version);

  uint64_t version() const { return version_; }
  // False: the cache is empty, and need not be told of the changes.
  bool Advance(uint64_t version);
  // The key has this value. It pushes no other key out; false: there was no room.
  bool Offer(std::string_view key, std::string_view value);
  void Erase(std::string_view key);
  // Call it after Advance. Reads every key, and locks one segment at a time. Returns false if the
  // cache is empty now, as Advance does.
  bool EraseIf(absl::FunctionRef<bool(std::string_view key)> doomed);

 private:
  class Segment;
  struct Place {
    Segment& segment;
    uint32_t hash;
  };
  Place PlaceOf(std::string_view key) const;
  bool IsShort(std::string_view key, std::string_view value) const;

  const SipKey seed_;
  const size_t max_system_bytes_;
  // Many, for each grows by itself, and whoever looks for a key there waits.
  std::vector<std::unique_ptr<Segment>> segments_;
  std::atomic<uint64_t> version_ = 0;
  std::atomic<bool> used_ = false;  // set before a record is added
};

}  // namespace kdb::storage
