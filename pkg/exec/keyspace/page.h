// The bytes of a tree's pages and of its root (FORMAT.md, "Collections").
#pragma once

#include <algorithm>
#include <bit>
#include <cstdint>
#include <string>
#include <string_view>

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

// A page is its height in one byte, and then its entries. Leaves have height 0.
inline size_t EntryBytes(uint8_t height, const PageEntry& entry) {
  auto varint = [](uint64_t v) { return static_cast<size_t>(std::bit_width(v | 1) + 6) / 7; };
  const size_t key = varint(entry.key.size()) + entry.key.size();
  if (height > 0) return key + varint(entry.child) + varint(entry.count);
  return key + varint(entry.value.size()) + entry.value.size();
}

// Writes the EntryBytes of an entry at `out`, and returns their end.
inline char* WriteEntry(uint8_t height, const PageEntry& entry, char* out) {
  auto varint = [&out](uint64_t v) {
    for (; v >= 0x80; v >>= 7) *out++ = static_cast<char>(v | 0x80);
    *out++ = static_cast<char>(v);
  };
  auto bytes = [&](std::string_view text) {
    varint(text.size());
    out = std::copy(text.begin(), text.end(), out);
  };
  bytes(entry.key);
  if (height == 0) {
    bytes(entry.value);
  } else {
    varint(entry.child);
    varint(entry.count);
  }
  return out;
}

// Entries point into the page. Unlike ByteReader it is inline: a command decodes hundreds of
// entries.
class PageReader {
 public:
  explicit PageReader(std::string_view page)
      : ok_(!page.empty()),
        height_(ok_ ? static_cast<uint8_t>(page[0]) : 0),
        rest_(page.substr(ok_ ? 1 : 0)) {}

  uint8_t height() const { return height_; }
  // False once the page has turned out to be damaged.
  bool ok() const { return ok_; }

  // False at the end, and at damage.
  bool Next(PageEntry* entry) {
    if (rest_.empty() || !ok_) return false;
    entry->key = Bytes();
    if (height_ == 0) {
      entry->value = Bytes();
    } else {
      entry->child = Varint();
      entry->count = Varint();
    }
    return ok_;
  }

 private:
  uint64_t Varint() {
    if (!rest_.empty() && static_cast<uint8_t>(rest_[0]) < 0x80) [[likely]] {
      const auto value = static_cast<uint8_t>(rest_[0]);
      rest_.remove_prefix(1);
      return value;
    }
    uint64_t value = 0;
    for (int shift = 0; shift < 64 && !rest_.empty(); shift += 7) {
      const auto byte = static_cast<uint8_t>(rest_[0]);
      rest_.remove_prefix(1);
      value |= uint64_t{byte & 0x7fu} << shift;
      if (byte < 0x80) return value;
    }
    ok_ = false;
    return 0;
  }

  std::string_view Bytes() {
    const uint64_t size = Varint();
    ok_ = ok_ && size <= rest_.size();
    const std::string_view bytes(rest_.data(), ok_ ? size : 0);
    rest_.remove_prefix(bytes.size());
    return bytes;
  }

  bool ok_;
  uint8_t height_;
  std::string_view rest_;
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

}  // namespace kdb::exec
