#include "pkg/testing/sim/order/keys.h"

#include <fmt/format.h>

#include <charconv>

namespace kdb::order {

std::string Token(size_t call) { return fmt::format("<{:06}>", call); }

std::vector<size_t> TokensIn(std::string_view bytes) {
  std::vector<size_t> calls;
  for (size_t at = bytes.find('<'); at != bytes.npos; at = bytes.find('<', at + 1)) {
    const std::string_view token = bytes.substr(at, kTokenBytes);
    if (token.size() < kTokenBytes || token.back() != '>') continue;
    size_t call = 0;
    if (std::from_chars(&token[1], &token.back(), call).ptr == &token.back()) calls.push_back(call);
  }
  return calls;
}

Keys::Keys(KeySizes sizes) : sizes_(sizes) {
  for (size_t place = 0; place < kPlaces; ++place) {
    std::string& tag = tags_.emplace_back();
    for (int i = 0; tag.empty() || shard::SlotOf(tag) != SlotOf(place); ++i) {
      tag = fmt::format("{}.{}", place, i);
    }
  }
}

shard::Slot Keys::SlotOf(size_t place) {
  return static_cast<shard::Slot>((3 * place + 1) * shard::kSlots / (3 * kPlaces));
}

std::string Keys::At(size_t place, std::string_view stem) const {
  return fmt::format("o:{}{{{}}}", stem, tags_[place]);
}

size_t Keys::Growth(size_t log) const {
  if (IsList(log)) return 1;
  return log == 0 ? sizes_.wide_entry : kTokenBytes;
}

std::string Keys::Entry(size_t log, size_t call) const {
  std::string entry = Token(call);
  if (!IsList(log)) entry.resize(Growth(log), '.');
  return entry;
}

Words Keys::Family(size_t family) const {
  const std::string stem = fmt::format("f{}:", family);
  Words keys;
  for (size_t i = 0; i < FamilySize(family); ++i) {
    keys.push_back(i < kFamilyKeys ? At(PlaceOf(family, i), stem) : fmt::format("o:{}{}", stem, i));
  }
  return keys;
}

size_t Keys::FamilySize(size_t family) const {
  return family == kSharedFamily ? sizes_.shared_family : kFamilyKeys;
}

std::string Keys::FamilyPattern(size_t family) { return fmt::format("o:f{}:*", family); }

}  // namespace kdb::order
