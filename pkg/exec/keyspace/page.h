// The bytes of a tree's pages and of its root (FORMAT.md, "Collections").
#pragma once

#include <algorithm>
#include <bit>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "absl/status/status.h"
#include "pkg/exec/keyspace/encoding.h"
#include "pkg/storage/engine.h"

namespace kdb::exec {

// A leaf's entries have a key and a value. The others have a separator, a page and its count.
struct PageEntry {
  std::string_view key = {};
  std::string_view value = {};
  uint64_t child = 0;
  uint64_t count = 1;  // of the leaf entries below it
};

inline size_t VarintBytes(uint64_t v) { return static_cast<size_t>(std::bit_width(v | 1) + 6) / 7; }
// A field is a key or a value, with its length.
inline size_t FieldBytes(std::string_view field) {
  return VarintBytes(field.size()) + field.size();
}

// A page is its height in one byte, and then its entries. Leaves have height 0.
inline size_t EntryBytes(uint8_t height, const PageEntry& entry) {
  if (height == 0) return FieldBytes(entry.key) + FieldBytes(entry.value);
  return FieldBytes(entry.key) + VarintBytes(entry.child) + VarintBytes(entry.count);
}

// These write at `out`, and return the end of what they wrote.
inline char* WriteVarint(uint64_t v, char* out) {
  for (; v >= 0x80; v >>= 7) *out++ = static_cast<char>(v | 0x80);
  *out++ = static_cast<char>(v);
  return out;
}
inline char* WriteField(std::string_view field, char* out) {
  return std::copy(field.begin(), field.end(), WriteVarint(field.size(), out));
}
inline char* WriteEntry(uint8_t height, const PageEntry& entry, char* out) {
  out = WriteField(entry.key, out);
  if (height == 0) return WriteField(entry.value, out);
  return WriteVarint(entry.count, WriteVarint(entry.child, out));
}

// Reads the numbers and fields of entries. After damage it is at the end, and ok() is false. Unlike
// ByteReader it is always inlined, and so stays in registers: every command passes over hundreds
// of entries.
class FieldCursor {
 public:
  FieldCursor(std::string_view page, size_t offset)
      : at_(page.data() + offset), end_(page.data() + page.size()) {}

  const char* at() const { return at_; }
  bool done() const { return at_ == end_; }
  bool ok() const { return ok_; }

  [[gnu::always_inline]] uint64_t Varint() {
    if (!done() && Byte(0) < 0x80) [[likely]] {
      return Take(1, Byte(0));
    }
    if (end_ - at_ >= 2 && Byte(1) < 0x80) [[likely]] {
      return Take(2, (Byte(0) & 0x7f) | Byte(1) << 7);
    }
    uint64_t value = 0;
#pragma GCC unroll 1
    for (int shift = 0; shift < 64 && at_ != end_; shift += 7) {
      const auto byte = static_cast<uint8_t>(*at_++);
      value |= uint64_t{byte & 0x7fu} << shift;
      if (byte < 0x80) return value;
    }
    Fail();
    return 0;
  }

  [[gnu::always_inline]] std::string_view Bytes() {
    const uint64_t size = Varint();
    if (size > static_cast<uint64_t>(end_ - at_)) [[unlikely]] {
      Fail();
      return {};
    }
    return {std::exchange(at_, at_ + size), size};
  }

 private:
  uint64_t Byte(size_t index) const { return static_cast<uint8_t>(at_[index]); }
  uint64_t Take(size_t bytes, uint64_t value) {
    at_ += bytes;
    return value;
  }
  void Fail() {
    at_ = end_;
    ok_ = false;
  }

  const char* at_;
  const char* end_;
  bool ok_ = true;
};

// Reads a page's entries in order. They point into the page.
class PageReader {
 public:
  explicit PageReader(std::string_view page) : page_(page), in_(page, page.empty() ? 0 : 1) {}

  uint8_t height() const { return page_.empty() ? 0 : static_cast<uint8_t>(page_[0]); }
  // False once the page has turned out to be damaged.
  bool ok() const { return !page_.empty() && in_.ok(); }

  // False at the end, and at damage.
  bool Next(PageEntry* entry) {
    if (in_.done()) return false;
    entry->key = in_.Bytes();
    if (height() == 0) {
      entry->value = in_.Bytes();
    } else {
      entry->child = in_.Varint();
      entry->count = in_.Varint();
    }
    return in_.ok();
  }

 private:
  std::string_view page_;
  FieldCursor in_;
};

// The payload of a collection's head.
struct TreeRoot {
  uint64_t generation = 0;      // of its pages; 0: it has never had any
  uint64_t last_page = 0;       // numbers are never used again
  uint64_t last_insertion = 0;  // hashes and sets number their elements
  std::string_view page = {};
};
void AppendRoot(const TreeRoot& root, std::string& out);
// False: the bytes are damaged.
bool DecodeRoot(std::string_view payload, TreeRoot* root);

// A page with all pages below it.
struct Subtree {
  uint8_t height = 0;
  uint64_t page = 0;
  uint64_t count = 0;
};

absl::Status BadPage(Partition partition, uint64_t generation, uint64_t number);
// Replaces `*page`. A page that is missing or has another height is damage.
absl::Status ReadPage(const storage::Reader& reader, Partition partition, uint64_t generation,
                      const Subtree& subtree, std::string* page);
// Does the same, and builds the record's key in `key`, whose memory the caller can use again.
absl::Status ReadPage(const storage::Reader& reader, Partition partition, uint64_t generation,
                      const Subtree& subtree, std::string& key, std::string* page);

}  // namespace kdb::exec
