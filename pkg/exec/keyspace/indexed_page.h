// A page of a tree that is searched and edited as it is encoded (FORMAT.md, "Collections").
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "pkg/exec/keyspace/page.h"

namespace kdb::exec {

// Holds the page's bytes and the offset of each entry. Views are valid until the next change, and
// the arguments of a change must not point into the page. Not thread-safe.
class IndexedPage {
 public:
  // Has no entries.
  explicit IndexedPage(uint8_t height = 0) : bytes_(1, static_cast<char>(height)) {}

  // Replaces the page. False: the bytes are damaged, and the page has no entries.
  bool Load(std::string bytes) { return SwapIn(bytes); }
  // Does the same, and leaves the page's old buffer in `bytes`.
  bool SwapIn(std::string& bytes);

  std::string_view bytes() const { return bytes_; }
  uint8_t height() const { return static_cast<uint8_t>(bytes_[0]); }
  size_t entries() const { return offsets_.size(); }
  // The number of elements in this page, or below it.
  uint64_t count() const { return height() == 0 ? entries() : count_; }
  // The bytes that its buffers take.
  size_t memory() const;
  // Frees the room that its bytes had for growing.
  void ShrinkToFit() { bytes_.shrink_to_fit(); }

  PageEntry At(size_t index) const;
  std::string_view KeyAt(size_t index) const;
  size_t BytesAt(size_t index) const { return Offset(index + 1) - offsets_[index]; }
  // These count the entries with a smaller key, and those with no larger key.
  size_t LowerBound(std::string_view key) const;
  size_t UpperBound(std::string_view key) const;

  void Insert(size_t index, const PageEntry& entry);
  // Erases the entries in [first, last).
  void Erase(size_t first, size_t last);
  void SetKey(size_t index, std::string_view key);
  // Moves the entries from `index` on to a new page.
  IndexedPage Split(size_t index);

  // Only for a leaf.
  void SetValue(size_t index, std::string_view value);

  // Only for an inner page.
  struct Ranked {
    size_t index;
    uint64_t before;  // CountBefore(index)
  };
  // Finds the entry that has the element with this rank. For count(), that is the last entry.
  Ranked FindRank(uint64_t rank) const;
  uint64_t CountAt(size_t index) const { return counts_[index]; }
  uint64_t CountBefore(size_t index) const;
  void SetCount(size_t index, uint64_t count);

 private:
  bool IndexLeaf();
  bool IndexInner();
  // `index` may be entries().
  size_t Offset(size_t index) const { return index < entries() ? offsets_[index] : bytes_.size(); }
  size_t KeyEnd(size_t index) const;
  // Makes [begin, end) `size` bytes long, and moves the entries from `next` on. Returns its start.
  char* Resize(size_t begin, size_t end, size_t size, size_t next);
  IndexedPage Copy(size_t first, size_t last) const;

  std::string bytes_;
  std::vector<uint32_t> offsets_;
  // An inner page also keeps the count of each entry, and their sum.
  std::vector<uint64_t> counts_;
  uint64_t count_ = 0;
};

}  // namespace kdb::exec
