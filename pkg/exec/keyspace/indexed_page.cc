#include "pkg/exec/keyspace/indexed_page.h"

#include <algorithm>
#include <numeric>
#include <utility>

namespace kdb::exec {
namespace {

// Entries are indexed on the stack, this many at a time, so that the loop stays in registers.
constexpr size_t kIndexedAtOnce = 256;

// Leaves room for one more item, which is what most commands add.
template <typename T>
void AppendItems(std::vector<T>& items, const T* added, size_t count) {
  items.reserve(items.size() + count + 1);
  items.insert(items.end(), added, added + count);
}

template <typename T>
auto Position(std::vector<T>& items, size_t index) {
  return items.begin() + static_cast<ptrdiff_t>(index);
}

}  // namespace

bool IndexedPage::SwapIn(std::string& bytes) {
  bytes_.swap(bytes);
  offsets_.clear();
  counts_.clear();
  const bool sized = bytes_.size() >= 2 && bytes_.size() <= UINT32_MAX;
  if (sized && (height() == 0 ? IndexLeaf() : IndexInner())) return true;
  *this = IndexedPage();
  return false;
}

size_t IndexedPage::memory() const {
  return bytes_.capacity() + offsets_.capacity() * sizeof(uint32_t) +
         counts_.capacity() * sizeof(uint64_t);
}

bool IndexedPage::IndexLeaf() {
  const char* const page = bytes_.data();
  FieldCursor in(bytes_, 1);
  while (!in.done()) {
    uint32_t offsets[kIndexedAtOnce];
    size_t n = 0;
    for (; n < kIndexedAtOnce && !in.done(); ++n) {
      offsets[n] = static_cast<uint32_t>(in.at() - page);
      in.Bytes();
      in.Bytes();
    }
    AppendItems(offsets_, offsets, n);
  }
  return in.ok();
}

bool IndexedPage::IndexInner() {
  uint64_t count = 0;
  const char* const page = bytes_.data();
  FieldCursor in(bytes_, 1);
  while (!in.done()) {
    uint32_t offsets[kIndexedAtOnce];
    uint64_t counts[kIndexedAtOnce];
    size_t n = 0;
    for (; n < kIndexedAtOnce && !in.done(); ++n) {
      offsets[n] = static_cast<uint32_t>(in.at() - page);
      in.Bytes();
      in.Varint();
      counts[n] = in.Varint();
      count += counts[n];
    }
    AppendItems(offsets_, offsets, n);
    AppendItems(counts_, counts, n);
  }
  count_ = count;
  return in.ok();
}

PageEntry IndexedPage::At(size_t index) const {
  FieldCursor in(bytes_, offsets_[index]);
  const std::string_view key = in.Bytes();
  if (height() == 0) return {.key = key, .value = in.Bytes()};
  return {.key = key, .child = in.Varint(), .count = counts_[index]};
}

std::string_view IndexedPage::KeyAt(size_t index) const {
  return FieldCursor(bytes_, offsets_[index]).Bytes();
}

size_t IndexedPage::KeyEnd(size_t index) const {
  const std::string_view key = KeyAt(index);
  return static_cast<size_t>(key.data() - bytes_.data()) + key.size();
}

size_t IndexedPage::LowerBound(std::string_view key) const {
  auto below = [&](uint32_t offset) { return FieldCursor(bytes_, offset).Bytes() < key; };
  return static_cast<size_t>(std::ranges::partition_point(offsets_, below) - offsets_.begin());
}

size_t IndexedPage::UpperBound(std::string_view key) const {
  auto not_above = [&](uint32_t offset) { return FieldCursor(bytes_, offset).Bytes() <= key; };
  return static_cast<size_t>(std::ranges::partition_point(offsets_, not_above) - offsets_.begin());
}

// It starts at the nearer end, because queues work at both ends.
IndexedPage::Ranked IndexedPage::FindRank(uint64_t rank) const {
  if (rank < count_ / 2) {
    Ranked at{0, 0};
    while (rank >= at.before + counts_[at.index]) at.before += counts_[at.index++];
    return at;
  }
  Ranked at{entries() - 1, count_ - counts_.back()};
  while (rank < at.before) at.before -= counts_[--at.index];
  return at;
}

uint64_t IndexedPage::CountBefore(size_t index) const {
  return std::reduce(counts_.data(), counts_.data() + index);
}

char* IndexedPage::Resize(size_t begin, size_t end, size_t size, size_t next) {
  if (size != end - begin) {
    bytes_.replace(begin, end - begin, size, '\0');
    const auto growth = static_cast<uint32_t>(size - (end - begin));  // it wraps if negative
    for (auto it = Position(offsets_, next); it != offsets_.end(); ++it) *it += growth;
  }
  return bytes_.data() + begin;
}

void IndexedPage::Insert(size_t index, const PageEntry& entry) {
  const size_t begin = Offset(index);
  WriteEntry(height(), entry, Resize(begin, begin, EntryBytes(height(), entry), index));
  offsets_.insert(Position(offsets_, index), static_cast<uint32_t>(begin));
  if (height() == 0) return;
  counts_.insert(Position(counts_, index), entry.count);
  count_ += entry.count;
}

void IndexedPage::Erase(size_t first, size_t last) {
  Resize(Offset(first), Offset(last), 0, last);
  offsets_.erase(Position(offsets_, first), Position(offsets_, last));
  if (height() == 0) return;
  count_ -= std::reduce(Position(counts_, first), Position(counts_, last));
  counts_.erase(Position(counts_, first), Position(counts_, last));
}

void IndexedPage::SetKey(size_t index, std::string_view key) {
  WriteField(key, Resize(offsets_[index], KeyEnd(index), FieldBytes(key), index + 1));
}

void IndexedPage::SetValue(size_t index, std::string_view value) {
  WriteField(value, Resize(KeyEnd(index), Offset(index + 1), FieldBytes(value), index + 1));
}

// The count is the last field of its entry.
void IndexedPage::SetCount(size_t index, uint64_t count) {
  const uint64_t before = std::exchange(counts_[index], count);
  count_ += count - before;
  const size_t end = Offset(index + 1);
  WriteVarint(count, Resize(end - VarintBytes(before), end, VarintBytes(count), index + 1));
}

IndexedPage IndexedPage::Copy(size_t first, size_t last) const {
  IndexedPage part(height());
  part.bytes_.append(bytes_, Offset(first), Offset(last) - Offset(first));
  height() == 0 ? part.IndexLeaf() : part.IndexInner();
  return part;
}

// The larger part keeps the buffer, so a huge element is never in memory twice.
IndexedPage IndexedPage::Split(size_t index) {
  if (Offset(index) < bytes_.size() / 2) {
    IndexedPage front = Copy(0, index);
    Erase(0, index);
    return std::exchange(*this, std::move(front));
  }
  IndexedPage back = Copy(index, entries());
  Erase(index, entries());
  return back;
}

}  // namespace kdb::exec
