#include "pkg/storage/key_cache.h"

#include <algorithm>
#include <utility>

#include "pkg/base/random.h"
#include "pkg/storage/prefetch.h"

namespace kdb::storage {
namespace {

constexpr size_t kSegments = 256;
// The bits of Line::low, from the lowest: the first byte, a part of the tag, kTaken, the hash.
constexpr uint32_t kValueBits = 8;
constexpr uint32_t kLowTagBits = 5;
constexpr uint32_t kHighTagBits = 6;  // in Line::tags
constexpr uint32_t kValueMask = (1U << kValueBits) - 1;
constexpr uint32_t kLowTagMask = ((1U << kLowTagBits) - 1) << kValueBits;
constexpr uint32_t kHighTagMask = (1U << kHighTagBits) - 1;
constexpr uint32_t kHashMask = ~(kValueMask | kLowTagMask);
constexpr uint32_t kTaken = 1U << (kValueBits + kLowTagBits);
static_assert(KeyCache::kTags == 1U << (kLowTagBits + kHighTagBits));
// Of the places: look-ups read one line, or a few. More at the end, when it cannot grow any more.
constexpr size_t kMostPercent = 70;
constexpr size_t kMostPercentAtEnd = 88;
constexpr size_t kLinesAhead = 2;  // a nearly full cache often needs the next line, too

std::array<SipKey, 2> SeedsOf(uint64_t seed) {
  Random random(seed);
  std::array<SipKey, 2> seeds = {};
  for (SipKey& key : seeds) {
    for (uint64_t& part : key) part = random.Next();
  }
  return seeds;
}

// `lines` need not be a power of two: all the memory can be used.
size_t FirstLine(uint64_t high, size_t lines) { return (high >> 32) * lines >> 32; }

}  // namespace

KeyCache::Tag KeyCache::Line::TagAt(size_t at) const {
  const uint32_t high_bits = (tags >> at * kHighTagBits) & kHighTagMask;
  return static_cast<Tag>(high_bits << kLowTagBits | (low[at] & kLowTagMask) >> kValueBits);
}

void KeyCache::Line::Set(size_t at, uint64_t high_bits, uint32_t bits, Tag tag) {
  high[at] = high_bits;
  low[at] = (bits & ~kLowTagMask) | (uint32_t{tag} << kValueBits & kLowTagMask);
  const size_t shift = at * kHighTagBits;
  tags = (tags & ~(kHighTagMask << shift)) | (uint32_t{tag} >> kLowTagBits << shift);
}

KeyCache::KeyCache(size_t bytes, uint64_t seed)
    : seeds_(SeedsOf(seed)),
      most_lines_(bytes / kSegments / sizeof(Line)),
      segments_(most_lines_ == 0 ? 0 : kSegments),
      state_(most_lines_ == 0 ? State::kFull : State::kLearning) {}

KeyCache::Hash KeyCache::HashOf(std::string_view key) const {
  const uint64_t second = SipHash24(seeds_[1], key);
  return {.high = SipHash24(seeds_[0], key),
          .low = (static_cast<uint32_t>(second) & kHashMask) | kTaken,
          .segment = second >> 32 & (kSegments - 1)};
}

std::optional<KeyCache::Place> KeyCache::Locate(const std::vector<Line>& lines, const Hash& hash) {
  if (lines.empty()) return std::nullopt;
  size_t at = FirstLine(hash.high, lines.size());
  for (size_t n = 0; n < lines.size(); ++n, at = at + 1 == lines.size() ? 0 : at + 1) {
    const Line& line = lines[at];
    for (size_t i = 0; i < kPlaces; ++i) {
      const bool same = line.high[i] == hash.high && (line.low[i] & kHashMask) == hash.low;
      if (same) return Place{at, i};
    }
    if (line.overflowed == 0) break;
  }
  return std::nullopt;
}

void KeyCache::Add(std::vector<Line>& lines, uint64_t high, uint32_t low, Tag tag) {
  size_t at = FirstLine(high, lines.size());
  for (size_t n = 0; n < lines.size(); ++n, at = at + 1 == lines.size() ? 0 : at + 1) {
    Line& line = lines[at];
    for (size_t i = 0; i < kPlaces; ++i) {
      if (line.low[i] != 0) continue;
      line.Set(i, high, low, tag);
      return;
    }
    line.overflowed = 1;
  }
}

KeyCache::Answer KeyCache::Find(std::string_view key) const {
  if (segments_.empty()) return {};
  // Before and after: the key may be put in as the last one, or have to go, beside this call.
  const bool was_complete = complete();
  const Hash hash = HashOf(key);
  const Segment& segment = segments_[hash.segment];
  MutexLock lock(segment.mu);
  const std::optional<Place> place = Locate(segment.lines, hash);
  if (!place) return {.first_byte = std::nullopt, .certain = was_complete && complete()};
  const uint32_t low = segment.lines[place->line].low[place->at];
  return {.first_byte = static_cast<char>(low & kValueMask), .certain = true};
}

void KeyCache::Prefetch(std::span<const std::string_view> keys) const {
  if (segments_.empty()) return;
  std::vector<const Line*> lines;
  lines.reserve(keys.size());
  for (const std::string_view key : keys) lines.push_back(FirstLineOf(HashOf(key)));
  PrefetchLines<Line>(lines, kLinesAhead);
}

const KeyCache::Line* KeyCache::FirstLineOf(const Hash& hash) const {
  const Segment& segment = segments_[hash.segment];
  MutexLock lock(segment.mu);
  return segment.lines.data() + FirstLine(hash.high, segment.lines.size());
}

void KeyCache::Put(std::string_view key, char first_byte, Tag tag) {
  if (!segments_.empty()) Put(HashOf(key), first_byte, tag);
}

void KeyCache::Put(const Hash& hash, char first_byte, Tag tag) {
  const uint32_t low = hash.low | static_cast<uint8_t>(first_byte);
  Segment& segment = segments_[hash.segment];
  MutexLock lock(segment.mu);
  if (const std::optional<Place> place = Locate(segment.lines, hash)) {
    segment.lines[place->line].Set(place->at, hash.high, low, tag);
    return;
  }
  const size_t larger = std::clamp<size_t>(2 * segment.lines.size(), 1, most_lines_);
  if (IsFull(segment) && larger > segment.lines.size()) Rehash(segment, larger);
  if (!IsFull(segment)) {
    Add(segment.lines, hash.high, low, tag);
    ++segment.keys;
    return;
  }
  // Before another one is gone.
  state_ = State::kFull;
  Line& line = segment.lines[FirstLine(hash.high, segment.lines.size())];
  const size_t at = hash.high % kPlaces;
  if (line.low[at] == 0) ++segment.keys;
  line.Set(at, hash.high, low, tag);
}

bool KeyCache::IsFull(const Segment& segment) const {
  const size_t most = segment.lines.size() < most_lines_ ? kMostPercent : kMostPercentAtEnd;
  return 100 * segment.keys >= most * kPlaces * segment.lines.size();
}

void KeyCache::Rehash(Segment& segment, size_t count) {
  std::vector<Line> lines(count);
  for (const Line& line : segment.lines) {
    for (size_t i = 0; i < kPlaces; ++i) {
      if (line.low[i] != 0) Add(lines, line.high[i], line.low[i], line.TagAt(i));
    }
  }
  segment.lines.swap(lines);
  segment.erased = 0;
}

void KeyCache::Erase(std::string_view key) {
  if (!segments_.empty()) Erase(HashOf(key));
}

void KeyCache::Erase(const Hash& hash) {
  Segment& segment = segments_[hash.segment];
  MutexLock lock(segment.mu);
  const std::optional<Place> place = Locate(segment.lines, hash);
  if (!place) return;
  segment.lines[place->line].low[place->at] = 0;
  --segment.keys;
  // Lines stay marked as overflowed, and look-ups get longer.
  if (++segment.erased > segment.lines.size()) Rehash(segment, segment.lines.size());
}

void KeyCache::EraseTagged(const Tags& tags) {
  for (Segment& segment : segments_) {
    MutexLock lock(segment.mu);
    for (Line& line : segment.lines) {
      for (size_t i = 0; i < kPlaces; ++i) {
        if (line.low[i] == 0 || !tags[line.TagAt(i)]) continue;
        line.low[i] = 0;
        --segment.keys;
        ++segment.erased;
      }
    }
    if (segment.keys == 0) {
      Rehash(segment, 0);
    } else if (segment.erased > segment.lines.size()) {
      Rehash(segment, segment.lines.size());
    }
  }
}

void KeyCache::Reopen() {
  if (!segments_.empty()) state_ = State::kLearning;
}

void KeyCache::Clear() {
  if (segments_.empty()) return;
  state_ = State::kLearning;
  for (Segment& segment : segments_) {
    MutexLock lock(segment.mu);
    segment.lines = {};
    segment.keys = 0;
    segment.erased = 0;
  }
}

void KeyCache::SetComplete() {
  State learning = State::kLearning;
  state_.compare_exchange_strong(learning, State::kComplete);
}

void KeyCache::Bulk::Add(std::string_view key, std::optional<char> first_byte, Tag tag) {
  if (cache_.segments_.empty()) return;
  const Hash hash = cache_.HashOf(key);
  lines_[count_] = cache_.FirstLineOf(hash);
  changes_[count_++] = {hash, first_byte, tag};
  if (count_ == changes_.size()) Flush();
}

void KeyCache::Bulk::Flush() {
  PrefetchLines<Line>(std::span(lines_).first(count_), kLinesAhead);
  for (const auto& [hash, first_byte, tag] : std::span(changes_).first(std::exchange(count_, 0))) {
    first_byte ? cache_.Put(hash, *first_byte, tag) : cache_.Erase(hash);
  }
}

}  // namespace kdb::storage
