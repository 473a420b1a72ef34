#include "pkg/script/json_scanner.h"

#include <algorithm>
#include <charconv>
#include <cstdlib>
#include <optional>

#include "pkg/script/number.h"

namespace kdb::script {
namespace {

// Both are in the order of Kind.
constexpr std::string_view kPunctuation = "{}[]:,";
constexpr std::string_view kKindNames[] = {"T_OBJ_BEGIN", "T_OBJ_END", "T_ARR_BEGIN", "T_ARR_END",
                                           "T_COLON",     "T_COMMA",   "T_STRING",    "T_NUMBER",
                                           "T_BOOLEAN",   "T_NULL",    "T_END"};

bool IsJsonDigit(char c) { return c >= '0' && c <= '9'; }

// Whether `text` begins like a number that only a lenient scanner takes.
bool IsForeignNumber(std::string_view text) {
  const bool negative = text.starts_with('-');
  std::string head(text.substr(negative ? 1 : 0, 3));
  for (char& c : head) c = c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
  const bool leading_zero = head.starts_with('0') && IsJsonDigit(head[1]);
  return text.starts_with('+') || leading_zero || head.starts_with("0x") || head == "inf" ||
         head == "nan";
}

// Removes "\uXXXX" from `text` and returns its UTF-16 code unit.
std::optional<uint32_t> TakeCodeUnit(std::string_view& text) {
  constexpr size_t kSize = 6;
  if (text.size() < kSize || !text.starts_with("\\u")) return std::nullopt;
  uint32_t unit = 0;
  const char* const end = text.data() + kSize;
  if (std::from_chars(text.data() + 2, end, unit, 16).ptr != end) return std::nullopt;
  text.remove_prefix(kSize);
  return unit;
}

// Removes one escaped code unit, or a surrogate pair. Leaves `text` alone if it has neither.
std::optional<uint32_t> TakeCodePoint(std::string_view& text) {
  constexpr uint32_t kHigh = 0xD800, kLow = 0xDC00, kHalf = 0x400;
  std::string_view rest = text;
  std::optional<uint32_t> code = TakeCodeUnit(rest);
  if (!code.has_value() || *code - kLow < kHalf) return std::nullopt;
  if (*code - kHigh < kHalf) {
    const uint32_t low = TakeCodeUnit(rest).value_or(0) - kLow;
    if (low >= kHalf) return std::nullopt;
    code = 0x10000 + (*code - kHigh) * kHalf + low;
  }
  text = rest;
  return code;
}

void AppendUtf8(uint32_t code, std::string& out) {
  constexpr uint32_t kLead[] = {0, 0xC0, 0xE0, 0xF0};
  const int more = code < 0x80 ? 0 : code < 0x800 ? 1 : code < 0x10000 ? 2 : 3;
  out += static_cast<char>(kLead[more] | (code >> (6 * more)));
  for (int i = more; i-- > 0;) out += static_cast<char>(0x80 | ((code >> (6 * i)) & 0x3F));
}

}  // namespace

std::string_view JsonScanner::Name(Kind kind) const {
  return kind == Kind::kError ? error_ : kKindNames[static_cast<size_t>(kind)];
}

JsonScanner::Kind JsonScanner::Error(std::string_view reason) {
  offset_ = whole_.size() - rest_.size();
  error_ = reason;
  return Kind::kError;
}

bool JsonScanner::Skip(std::string_view prefix) {
  if (!rest_.starts_with(prefix)) return false;
  rest_.remove_prefix(prefix.size());
  return true;
}

JsonScanner::Kind JsonScanner::Next() {
  meter_.Pay(Cost::kToken);
  const auto is_space = [](char c) { return c == ' ' || c == '\n' || c == '\r' || c == '\t'; };
  rest_ = {std::find_if_not(rest_.begin(), rest_.end(), is_space), rest_.end()};
  offset_ = whole_.size() - rest_.size();
  if (AtEnd()) return Kind::kEnd;
  const char first = rest_.front();
  if (first == '"') return ScanString();
  if (first == '-' || IsJsonDigit(first)) {
    return lenient_ || !IsForeignNumber(rest_) ? ScanNumber() : Error("invalid number");
  }
  const auto* const mark = std::find(kPunctuation.begin(), kPunctuation.end(), first);
  if (mark == kPunctuation.end()) return ScanWord();
  rest_.remove_prefix(1);
  return static_cast<Kind>(mark - kPunctuation.begin());
}

JsonScanner::Kind JsonScanner::ScanWord() {
  if (const bool truth = Skip("true"); truth || Skip("false")) {
    scalar_ = Value::Boolean(truth);
    return Kind::kBoolean;
  }
  if (Skip("null")) {
    scalar_ = Value::Null();
    return Kind::kNull;
  }
  return lenient_ && IsForeignNumber(rest_) ? ScanNumber() : Error("invalid token");
}

JsonScanner::Kind JsonScanner::ScanNumber() {
  char* end = nullptr;
  scalar_ = std::strtod(rest_.begin(), &end);
  if (end == rest_.begin()) return Error("invalid number");
  meter_.Pay(Cost::kJsonNumber, static_cast<uint64_t>(end - rest_.begin()));
  if (!IsShortInteger(scalar_.number)) meter_.Pay(Cost::kParsingFraction);
  rest_ = {end, rest_.end()};
  return Kind::kNumber;
}

// Copies the runs between escapes at once.
JsonScanner::Kind JsonScanner::ScanString() {
  constexpr std::string_view kLetters = "\"\\/bfnrt";
  constexpr std::string_view kMeanings = "\"\\/\b\f\n\r\t";
  text_.clear();
  rest_.remove_prefix(1);
  while (true) {
    const auto* const stop = std::find_if(
        rest_.begin(), rest_.end(), [](char c) { return c == '"' || c == '\\' || c == '\0'; });
    text_.append(rest_.begin(), stop);
    rest_ = {stop, rest_.end()};
    if (AtEnd()) return Error("unexpected end of string");
    if (Skip("\"")) break;
    meter_.Pay(Cost::kEscape);
    if (rest_.starts_with("\\u")) {
      const std::optional<uint32_t> code = TakeCodePoint(rest_);
      if (!code.has_value()) return Error("invalid unicode escape code");
      AppendUtf8(*code, text_);
    } else {
      const size_t letter = rest_.size() > 1 ? kLetters.find(rest_[1]) : kLetters.npos;
      if (letter == kLetters.npos) return Error("invalid escape code");
      text_ += kMeanings[letter];
      rest_.remove_prefix(2);
    }
  }
  meter_.Pay(Cost::kJsonString, text_.size());
  return Kind::kString;
}

}  // namespace kdb::script
