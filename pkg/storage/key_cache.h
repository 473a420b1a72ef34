// Which keys an engine has, and the first byte of each value: a write that only needs to know what
// it replaces finds out here instead of in the engine's tables.
#pragma once

#include <array>
#include <atomic>
#include <bitset>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "pkg/base/mutex.h"
#include "pkg/base/siphash.h"

namespace kdb::storage {

// Thread-safe. Takes 15 to 37 bytes a key.
//
// A key is told from others by 90 bits of a keyed hash. That 10^12 look-ups among 10^9 keys err
// once has a probability below 10^-5.
//
// A hash does not tell which range a key lies in. So each key has a tag, and all keys with the same
// tag can be erased together.
class KeyCache {
 public:
  using Tag = uint16_t;
  static constexpr size_t kTags = 2048;
  using Tags = std::bitset<kTags>;

  // Grows up to `bytes`; with less than 16 KiB it knows nothing. `seed`: nobody else knows it, or
  // clients could choose keys that it takes for each other.
  KeyCache(size_t bytes, uint64_t seed);

  struct Answer {
    std::optional<char> first_byte;
    // Else the engine has to be asked whether it has the key.
    bool certain = false;
  };
  Answer Find(std::string_view key) const;
  // Brings what Find will read into the processor's caches.
  void Prefetch(std::span<const std::string_view> keys) const;
  // Whether the engine has no other keys; no longer once there is no room for one.
  bool complete() const { return state_ == State::kComplete; }

  // A key always has the same tag, which is below kTags.
  void Put(std::string_view key, char first_byte, Tag tag = 0);
  void Erase(std::string_view key);
  // Reads the whole cache, and locks one segment at a time. A complete cache stays complete.
  void EraseTagged(const Tags& tags);
  class Bulk;
  void Clear();
  // Keeps the keys, but the cache is neither full nor complete any more.
  void Reopen();
  // All keys of the engine were put in since the cache was made, cleared or reopened.
  void SetComplete();
  // There was no room for a key. The cache cannot become complete until it is cleared or reopened.
  bool full() const { return state_ == State::kFull; }

 private:
  enum class State : uint8_t { kLearning, kComplete, kFull };
  static constexpr size_t kPlaces = 5;
  struct Hash {
    uint64_t high;
    uint32_t low;  // without the bits of the tag and the first byte; never 0
    size_t segment;
  };
  // What most look-ups read: a line of the processor's caches.
  struct alignas(64) Line {
    Tag TagAt(size_t at) const;
    // `bits`: the hash's low part and the first byte.
    void Set(size_t at, uint64_t high_bits, uint32_t bits, Tag tag);

    std::array<uint64_t, kPlaces> high = {};
    // Also has the first byte and the tag's low bits; 0: the place is free.
    std::array<uint32_t, kPlaces> low = {};
    uint32_t tags : 31 = 0;       // the high bits of each place's tag
    uint32_t overflowed : 1 = 0;  // a key of this line may be in the next
  };
  static_assert(sizeof(Line) == 64);
  struct Segment {
    mutable Mutex mu;
    std::vector<Line> lines ABSL_GUARDED_BY(mu);
    size_t keys ABSL_GUARDED_BY(mu) = 0;
    size_t erased ABSL_GUARDED_BY(mu) = 0;  // since the last Rehash
  };

  Hash HashOf(std::string_view key) const;
  // Only to be prefetched: the segment may grow at any time.
  const Line* FirstLineOf(const Hash& hash) const;
  void Put(const Hash& hash, char first_byte, Tag tag);
  void Erase(const Hash& hash);
  struct Place {
    size_t line;
    size_t at;
  };
  static std::optional<Place> Locate(const std::vector<Line>& lines, const Hash& hash);
  // There is a free place.
  static void Add(std::vector<Line>& lines, uint64_t high, uint32_t low, Tag tag);
  bool IsFull(const Segment& segment) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(segment.mu);
  static void Rehash(Segment& segment, size_t count) ABSL_EXCLUSIVE_LOCKS_REQUIRED(segment.mu);

  const std::array<SipKey, 2> seeds_;
  const size_t most_lines_;  // of a segment
  // Many, for each grows by itself, and whoever looks for a key there waits.
  std::vector<Segment> segments_;
  std::atomic<State> state_;
};

// Many changes of a cache, which wait for memory together instead of one after the other. They are
// made in order, the last ones by the destructor. Not thread-safe.
class KeyCache::Bulk {
 public:
  explicit Bulk(KeyCache& cache) : cache_(cache) {}
  ~Bulk() { Flush(); }
  Bulk(const Bulk&) = delete;
  Bulk& operator=(const Bulk&) = delete;

  void Put(std::string_view key, char first_byte, Tag tag = 0) { Add(key, first_byte, tag); }
  void Erase(std::string_view key) { Add(key, std::nullopt, 0); }

 private:
  struct Change {
    Hash hash;
    std::optional<char> first_byte;  // none: erase
    Tag tag;
  };
  void Add(std::string_view key, std::optional<char> first_byte, Tag tag);
  void Flush();

  KeyCache& cache_;
  static constexpr size_t kAtOnce = 32;
  std::array<Change, kAtOnce> changes_ = {};
  std::array<const Line*, kAtOnce> lines_ = {};
  size_t count_ = 0;
};

}  // namespace kdb::storage
