#include "pkg/rdb/packed.h"

#include <algorithm>
#include <array>

#include "pkg/resp/integer.h"

namespace kdb::rdb {
namespace {

constexpr char kPackedEnd = '\xFF';
constexpr uint16_t kUncounted = UINT16_MAX;
constexpr size_t kListpackHeaderBytes = 6;
constexpr size_t kZiplistHeaderBytes = 10;
constexpr uint8_t kFourByteLength = 254;  // in ziplists and zipmaps

// The first bytes of a listpack's items. Below kShortText, the byte is the integer itself.
constexpr uint8_t kShortText = 0x80;
constexpr uint8_t kInteger13 = 0xC0;
constexpr uint8_t kMediumText = 0xE0;
constexpr uint8_t kLongText = 0xF0;
// The bytes after kLongText stand for integers of these widths.
constexpr std::array<size_t, 4> kIntegerWidths = {2, 3, 4, 8};

// A listpack's item ends with its own size, in groups of 7 bits that are read backwards. If the
// size fills two or more groups with ones, Redis 7.4 pads it with a zero byte. Redis 8.8 and Valkey
// 9 do not.
void AppendItemSize(std::string& out, uint64_t size, bool pads) {
  int groups = 1;
  while (size >> (7 * groups) != 0) ++groups;
  if (pads && groups > 1 && size == (uint64_t{1} << (7 * groups)) - 1) ++groups;
  for (int i = groups - 1; i >= 0; --i) {
    out.push_back(static_cast<char>((size >> (7 * i) & 0x7F) | (i == groups - 1 ? 0 : 0x80)));
  }
}

int64_t ExtendSign(uint64_t value, size_t bits) {
  return static_cast<int64_t>(value << (64 - bits)) >> (64 - bits);
}

}  // namespace

PackedReader::PackedReader(Packing packing, std::string_view bytes)
    : packing_(packing), size_(bytes.size()), in_(bytes) {
  if (!ReadHeader() || !in_.ok()) state_ = State::kDamaged;
}

bool PackedReader::ReadHeader() {
  if (packing_ == Packing::kIntset) {
    width_ = in_.Little<uint32_t>();
    stated_items_ = in_.Little<uint32_t>();
    return width_ == 2 || width_ == 4 || width_ == 8;
  }
  if (packing_ == Packing::kZipmap) {
    if (const auto pairs = in_.Little<uint8_t>(); pairs < kFourByteLength)
      stated_items_ = 2 * pairs;
    return true;
  }
  if (in_.Little<uint32_t>() != size_) return false;
  if (packing_ == Packing::kZiplist) {
    stated_tail_ = in_.Little<uint32_t>();
    item_begin_ = kZiplistHeaderBytes;
  }
  if (const auto items = in_.Little<uint16_t>(); items != kUncounted) stated_items_ = items;
  return true;
}

bool PackedReader::AtEnd() const {
  return in_.rest().empty() || (packing_ != Packing::kIntset && in_.rest().front() == kPackedEnd);
}

bool PackedReader::EndIsSound() const {
  return in_.rest().size() == (packing_ == Packing::kIntset ? 0 : 1) &&
         stated_items_.value_or(items_) == items_ &&
         (packing_ != Packing::kZiplist || stated_tail_ == item_begin_);
}

bool PackedReader::Next(std::string* item) {
  if (state_ != State::kReading) return false;
  if (AtEnd()) {
    state_ = EndIsSound() ? State::kComplete : State::kDamaged;
    return false;
  }
  const size_t begin = position();
  const bool sound = packing_ == Packing::kListpack  ? ListpackItem(item)
                     : packing_ == Packing::kZiplist ? ZiplistItem(item)
                     : packing_ == Packing::kIntset  ? IntsetItem(item)
                                                     : ZipmapItem(item);
  item_begin_ = begin;
  ++items_;
  if (!sound || !in_.ok()) state_ = State::kDamaged;
  return state_ == State::kReading;
}

std::optional<int64_t> PackedReader::NextInteger() {
  if (!Next(&integer_text_)) return std::nullopt;
  const std::optional<int64_t> value = resp::ParseInteger(integer_text_);
  if (!value) state_ = State::kDamaged;
  return value;
}

int64_t PackedReader::Signed(size_t bytes) {
  uint64_t value = 0;
  for (size_t i = 0; i < bytes; ++i) value |= uint64_t{in_.Little<uint8_t>()} << (8 * i);
  return ExtendSign(value, 8 * bytes);
}

bool PackedReader::ListpackItem(std::string* item) {
  const size_t begin = position();
  const auto first = in_.Little<uint8_t>();
  if (first < kShortText) {
    *item = std::to_string(first);
  } else if (first < kInteger13) {
    item->assign(in_.Bytes(first & 0x3Fu));
  } else if (first < kMediumText) {
    *item = std::to_string(ExtendSign((first & 0x1Fu) << 8 | in_.Little<uint8_t>(), 13));
  } else if (first < kLongText) {
    item->assign(in_.Bytes((first & 0x0Fu) << 8 | in_.Little<uint8_t>()));
  } else if (first == kLongText) {
    item->assign(in_.Bytes(in_.Little<uint32_t>()));
  } else if (first <= kLongText + kIntegerWidths.size()) {
    *item = std::to_string(Signed(kIntegerWidths[first - kLongText - 1]));
  } else {
    return false;
  }
  std::string size;
  AppendItemSize(size, position() - begin, /*pads=*/in_.rest().starts_with('\0'));
  return in_.Bytes(size.size()) == size;
}

bool PackedReader::ZiplistItem(std::string* item) {
  const size_t expected_previous = position() - item_begin_;
  size_t previous = in_.Little<uint8_t>();
  if (previous == kFourByteLength) previous = in_.Little<uint32_t>();
  const auto first = in_.Little<uint8_t>();
  const size_t width = first == 0xFE   ? 1
                       : first == 0xC0 ? 2
                       : first == 0xF0 ? 3
                       : first == 0xD0 ? 4
                       : first == 0xE0 ? 8
                                       : 0;
  if (width != 0) {
    *item = std::to_string(Signed(width));
  } else if (first < 0x40) {
    item->assign(in_.Bytes(first));
  } else if (first < 0x80) {
    item->assign(in_.Bytes((first & 0x3Fu) << 8 | in_.Little<uint8_t>()));
  } else if (first == 0x80) {
    item->assign(in_.Bytes(in_.Big<uint32_t>()));
  } else if (first >= 0xF1 && first <= 0xFD) {
    *item = std::to_string(first - 0xF1);
  } else {
    return false;
  }
  return previous == expected_previous;
}

bool PackedReader::IntsetItem(std::string* item) {
  const int64_t value = Signed(width_);
  const bool ascends = items_ == 0 || value > last_integer_;
  last_integer_ = value;
  *item = std::to_string(value);
  return ascends;
}

bool PackedReader::ZipmapItem(std::string* item) {
  size_t length = in_.Little<uint8_t>();
  if (length == kFourByteLength) length = in_.Little<uint32_t>();
  const bool is_value = items_ % 2 == 1;
  const size_t unused = is_value ? in_.Little<uint8_t>() : 0;
  item->assign(in_.Bytes(length));
  in_.Bytes(unused);
  return true;
}

void ListpackWriter::Add(std::string_view item) {
  if (const std::optional<int64_t> value = resp::ParseInteger(item)) return AddInteger(*value);
  const size_t begin = body_.size();
  if (item.size() < 64) {
    AppendLittle(body_, static_cast<uint8_t>(kShortText | item.size()));
  } else if (item.size() < 4096) {
    AppendBig(body_, static_cast<uint16_t>(kMediumText << 8 | item.size()));
  } else {
    AppendLittle(body_, kLongText);
    AppendLittle(body_, static_cast<uint32_t>(item.size()));
  }
  body_.append(item);
  EndItem(begin);
}

void ListpackWriter::AddInteger(int64_t value) {
  const size_t begin = body_.size();
  const auto bits = static_cast<uint64_t>(value);
  if (bits < kShortText) {
    AppendLittle(body_, static_cast<uint8_t>(bits));
  } else if (ExtendSign(bits, 13) == value) {
    AppendBig(body_, static_cast<uint16_t>(kInteger13 << 8 | (bits & 0x1FFF)));
  } else {
    size_t choice = 0;
    while (ExtendSign(bits, 8 * kIntegerWidths[choice]) != value) ++choice;
    AppendLittle(body_, static_cast<uint8_t>(kLongText + 1 + choice));
    AppendLittle(body_, bits);
    body_.resize(begin + 1 + kIntegerWidths[choice]);
  }
  EndItem(begin);
}

void ListpackWriter::AddAll(const ListpackWriter& other) {
  body_.append(other.body_);
  items_ += other.items_;
}

void ListpackWriter::EndItem(size_t begin) {
  AppendItemSize(body_, body_.size() - begin, /*pads=*/true);
  ++items_;
}

std::string ListpackWriter::Finish() const {
  std::string out;
  AppendLittle(out, static_cast<uint32_t>(kListpackHeaderBytes + body_.size() + 1));
  AppendLittle(out, static_cast<uint16_t>(std::min<uint64_t>(items_, kUncounted)));
  out.append(body_).push_back(kPackedEnd);
  return out;
}

}  // namespace kdb::rdb
