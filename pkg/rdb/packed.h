// The compact containers that Redis stores as one string: listpack, ziplist, intset and zipmap.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "pkg/base/coding.h"

namespace kdb::rdb {

enum class Packing : uint8_t { kListpack, kZiplist, kIntset, kZipmap };

// Yields a container's items in order. It checks every redundant length and count on the way.
class PackedReader {
 public:
  // `bytes` must outlive the reader.
  PackedReader(Packing packing, std::string_view bytes);

  // Reads the next item; an integer becomes its decimal text. Returns false at the end, and at
  // damage.
  bool Next(std::string* item);
  // Returns nullopt if there is no next item, or if it is no integer.
  std::optional<int64_t> NextInteger();
  // Whether Next has reached the end without meeting damage.
  bool complete() const { return state_ == State::kComplete; }

 private:
  enum class State : uint8_t { kReading, kComplete, kDamaged };

  size_t position() const { return size_ - in_.rest().size(); }
  bool ReadHeader();
  bool AtEnd() const;
  bool EndIsSound() const;
  int64_t Signed(size_t bytes);
  bool ListpackItem(std::string* item);
  bool ZiplistItem(std::string* item);
  bool IntsetItem(std::string* item);
  bool ZipmapItem(std::string* item);

  const Packing packing_;
  const size_t size_;
  ByteReader in_;
  State state_ = State::kReading;
  uint64_t items_ = 0;
  std::optional<uint64_t> stated_items_;
  size_t item_begin_ = 0;   // the position of the last item
  size_t stated_tail_ = 0;  // a ziplist's position of its last item
  size_t width_ = 0;        // of an intset's integers
  int64_t last_integer_ = 0;
  std::string integer_text_;
};

class ListpackWriter {
 public:
  void Add(std::string_view item);
  void AddInteger(int64_t value);
  void AddAll(const ListpackWriter& other);

  size_t bytes() const { return body_.size(); }
  std::string Finish() const;

 private:
  void EndItem(size_t begin);

  std::string body_;
  uint64_t items_ = 0;
};

}  // namespace kdb::rdb
