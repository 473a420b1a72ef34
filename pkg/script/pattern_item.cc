#include "pkg/script/pattern_item.h"

#include <algorithm>
#include <cstddef>
#include <string_view>

namespace kdb::script {
namespace {

using ItemKind = PatternItem::Kind;
using namespace std::string_view_literals;

// Adds nothing if `to` is below `from`.
constexpr void AddRange(ByteSet& set, uint8_t from, uint8_t to) {
  for (int word = from / 64; word <= to / 64; ++word) {
    const int low = std::max(from - 64 * word, 0), high = std::min(to - 64 * word, 63);
    set.words[static_cast<size_t>(word)] |= (~uint64_t{0} << low) & (~uint64_t{0} >> (63 - high));
  }
}

constexpr std::array<ByteSet, 256> kLiterals = [] {
  std::array<ByteSet, 256> literals{};
  for (size_t c = 0; c < literals.size(); ++c) literals[c].words[c / 64] = uint64_t{1} << (c % 64);
  return literals;
}();

constexpr ByteSet Complement(ByteSet set) {
  for (uint64_t& word : set.words) word = ~word;
  return set;
}

// The classes of the "C" locale. `ranges` holds the first and last byte of each range.
constexpr struct {
  char letter;
  std::string_view ranges;
} kClasses[] = {{'a', "AZaz"},     {'c', "\0\37\177\177"sv}, {'d', "09"}, {'l', "az"},
                {'p', "!/:@[`{~"}, {'s', "\t\r  "},          {'u', "AZ"}, {'w', "09AZaz"},
                {'x', "09AFaf"},   {'z', "\0\0"sv}};

// The meaning of each character after a '%': a class, its complement, or the character itself.
constexpr std::array<ByteSet, 256> kEscapes = [] {
  std::array<ByteSet, 256> escapes = kLiterals;
  for (const auto& [letter, ranges] : kClasses) {
    ByteSet set{};
    for (size_t i = 0; i < ranges.size(); i += 2) {
      AddRange(set, static_cast<uint8_t>(ranges[i]), static_cast<uint8_t>(ranges[i + 1]));
    }
    escapes[static_cast<uint8_t>(letter)] = set;
    escapes[static_cast<size_t>(letter - 'a') + 'A'] = Complement(set);
  }
  return escapes;
}();

const ByteSet& Escaped(char c) { return kEscapes[static_cast<uint8_t>(c)]; }

void Set(PatternItem& item, ItemKind kind, const char* next) {
  item.kind = kind;
  item.next = next;
}

void SetError(PatternItem& item, const char* error) {
  Set(item, ItemKind::kMalformed, nullptr);
  item.error = error;
}

void SetBytes(PatternItem& item, const ByteSet& bytes, const char* next, uint64_t set_steps = 0) {
  Set(item, ItemKind::kOne, next);
  item.bytes = bytes;
  item.set_steps = set_steps;
}

// `members` includes the closing bracket, because a leftover '%' escapes it, as in "[a-%%]".
ByteSet Union(std::string_view members) {
  ByteSet set{};
  while (members.size() > 1) {
    if (members[0] == '%') {
      const ByteSet& more = Escaped(members[1]);
      for (size_t i = 0; i < set.words.size(); ++i) set.words[i] |= more.words[i];
      members.remove_prefix(2);
      continue;
    }
    const size_t last = members.size() > 3 && members[1] == '-' ? 2 : 0;
    AddRange(set, static_cast<uint8_t>(members[0]), static_cast<uint8_t>(members[last]));
    members.remove_prefix(last + 1);
  }
  return set;
}

// A set ends at the first ']' that is neither escaped nor its first member.
void ParseSet(const char* text, PatternItem& item) {
  const bool complement = text[1] == '^';
  const char* const members = text + (complement ? 2 : 1);
  bool escaped = false;
  for (const char* at = members; *at != '\0'; ++at) {
    if (*at == ']' && !escaped && at != members) {
      const ByteSet set = Union({members, at + 1});
      return SetBytes(item, complement ? Complement(set) : set, at + 1,
                      static_cast<uint64_t>(at - text) / 4);
    }
    escaped = !escaped && *at == '%';
  }
  SetError(item, "malformed pattern (missing ']')");
}

// `text` follows a '%'.
void ParseEscape(const char* text, PatternItem& item) {
  if (*text == '\0') {
    SetError(item, "malformed pattern (ends with '%')");
  } else if (*text >= '0' && *text <= '9') {
    Set(item, ItemKind::kCopy, text + 1);
    item.capture = *text - '1';
  } else if (*text == 'b') {
    if (text[1] == '\0' || text[2] == '\0') return SetError(item, "unbalanced pattern");
    Set(item, ItemKind::kBalanced, text + 3);
    item.opener = text[1];
    item.closer = text[2];
  } else if (*text == 'f') {
    if (text[1] != '[') return SetError(item, "missing '[' after '%f' in pattern");
    ParseSet(text + 1, item);
    if (item.kind == ItemKind::kOne) item.kind = ItemKind::kFrontier;
  } else {
    SetBytes(item, Escaped(*text), text + 1);
  }
}

void ParseWithoutRepetition(const char* text, PatternItem& item) {
  if (*text == '%') return ParseEscape(text + 1, item);
  if (*text == '[') return ParseSet(text, item);
  if (*text == '.') return SetBytes(item, Complement({}), text + 1);
  if (*text == '(' && text[1] == ')') return Set(item, ItemKind::kPosition, text + 2);
  if (*text == '(') return Set(item, ItemKind::kOpen, text + 1);
  if (*text == ')') return Set(item, ItemKind::kClose, text + 1);
  if (*text == '$' && text[1] == '\0') return Set(item, ItemKind::kAtEnd, text + 1);
  SetBytes(item, kLiterals[static_cast<uint8_t>(*text)], text + 1);
}

}  // namespace

void ParsePatternItem(const char* text, PatternItem& item) {
  ParseWithoutRepetition(text, item);
  if (item.kind != ItemKind::kOne) return;
  const char suffix = *item.next;
  if (suffix == '?') {
    Set(item, ItemKind::kOptional, item.next + 1);
  } else if (suffix == '-') {
    Set(item, ItemKind::kShortest, item.next + 1);
  } else if (suffix == '*' || suffix == '+') {
    Set(item, ItemKind::kLongest, item.next + 1);
    item.least = suffix == '+' ? 1 : 0;
  }
}

}  // namespace kdb::script
