#include "pkg/redis/scores.h"

#include <fmt/format.h>

#include <cctype>
#include <cerrno>
#include <charconv>
#include <cmath>
#include <cstdlib>

#include "pkg/redis/parse.h"

namespace kdb::redis {
namespace {

// A finite score without its sign: d.ddd times ten to the `exponent`.
struct Decimal {
  std::string digits;
  int exponent = 0;
};

Decimal ShortestDecimal(double score) {
  char text[32];
  const char* end =
      std::to_chars(text, text + sizeof(text), std::abs(score), std::chars_format::scientific).ptr;
  Decimal decimal;
  const char* at = text;
  for (; *at != 'e'; ++at) {
    if (*at != '.') decimal.digits += *at;
  }
  std::from_chars(at + (at[1] == '+' ? 2 : 1), end, decimal.exponent);
  return decimal;
}

// Redis uses an exponent for more than seven trailing zeros, and for long fractions of very small
// or large numbers.
std::string Layout(Decimal decimal) {
  std::string& digits = decimal.digits;
  const int whole = decimal.exponent + 1;  // digits before the point
  const int zeros = whole - static_cast<int>(digits.size());
  if (zeros >= 0 && zeros <= 7) return digits.append(static_cast<size_t>(zeros), '0');
  if (zeros < 0 && (zeros > -7 || std::abs(decimal.exponent) < 4)) {
    if (whole > 0) return digits.insert(static_cast<size_t>(whole), ".");
    return "0." + std::string(static_cast<size_t>(-whole), '0') + digits;
  }
  if (digits.size() > 1) digits.insert(1, ".");
  return fmt::format("{}e{:+}", digits, decimal.exponent);
}

}  // namespace

std::optional<double> ParseScore(std::string_view text) {
  if (text.empty() || std::isspace(static_cast<unsigned char>(text[0])) != 0) return std::nullopt;
  const std::string terminated(text);
  char* end = nullptr;
  errno = 0;
  const double score = std::strtod(terminated.c_str(), &end);
  const bool out_of_range = errno == ERANGE && (std::isinf(score) || score == 0);
  if (end != terminated.c_str() + text.size() || out_of_range || std::isnan(score)) {
    return std::nullopt;
  }
  return score;
}

std::string FormatScore(double score) {
  if (std::isinf(score)) return score > 0 ? "inf" : "-inf";
  const char* sign = std::signbit(score) ? "-" : "";
  if (std::abs(score) <= 0x1p62 && std::trunc(score) == score) {
    return sign + std::to_string(static_cast<int64_t>(std::abs(score)));
  }
  return sign + Layout(ShortestDecimal(score));
}

absl::StatusOr<ScoreBound> ParseScoreBound(std::string_view text) {
  const bool exclusive = text.starts_with('(');
  const std::string terminated(text.substr(exclusive ? 1 : 0));
  char* end = nullptr;
  const double score = std::strtod(terminated.c_str(), &end);
  if (*end != '\0' || std::isnan(score)) {
    return ClientError("ERR min or max is not a float");
  }
  return ScoreBound{score, exclusive};
}

absl::StatusOr<LexBound> ParseLexBound(std::string_view text) {
  if (text == "-") return LexBound{LexBound::Kind::kLowest};
  if (text == "+") return LexBound{LexBound::Kind::kHighest};
  if (text.starts_with('[')) return LexBound{LexBound::Kind::kInclusive, text.substr(1)};
  if (text.starts_with('(')) return LexBound{LexBound::Kind::kExclusive, text.substr(1)};
  return ClientError("ERR min or max not valid string range item");
}

}  // namespace kdb::redis
