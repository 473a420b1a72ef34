#include "pkg/script/text/parse_number.h"

#include <cstdint>
#include <cstdlib>

namespace kdb::script {
namespace {

bool IsSpace(char c) { return c == ' ' || (c >= '\t' && c <= '\r'); }

// Whole numbers are nearly all that scripts convert.
bool ParseDigits(const char* text, double* number) {
  constexpr int kExact = 15;  // digits of any whole number that a double holds
  const bool negative = *text == '-';
  if (negative) ++text;
  int64_t value = 0;
  int digits = 0;
  for (; *text >= '0' && *text <= '9' && digits <= kExact; ++digits) {
    value = 10 * value + (*text++ - '0');
  }
  if (digits == 0 || digits > kExact || *text != '\0') return false;
  *number = negative ? -static_cast<double>(value) : static_cast<double>(value);
  return true;
}

}  // namespace

bool ParseNumber(const char* text, double* number) {
  if (ParseDigits(text, number)) return true;
  char* end;
  *number = std::strtod(text, &end);
  if (end == text) return false;
  while (IsSpace(*end)) ++end;
  return *end == '\0';
}

}  // namespace kdb::script
