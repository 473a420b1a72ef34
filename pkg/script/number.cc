#include "pkg/script/number.h"

#include <charconv>
#include <cmath>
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

void AppendNumber(double number, int digits, std::string* out) {
  // Which of the two NaNs an operation gives is up to the compiler.
  if (std::isnan(number)) {
    out->append("-nan");
    return;
  }
  char text[64];
  const bool small = digits >= 14 && std::abs(number) < 1e14;
  const int64_t whole = small ? static_cast<int64_t>(number) : 0;
  const bool is_whole = whole != 0 && static_cast<double>(whole) == number;
  const std::to_chars_result end = is_whole ? std::to_chars(text, text + sizeof(text), whole)
                                            : std::to_chars(text, text + sizeof(text), number,
                                                            std::chars_format::general, digits);
  out->append(text, end.ptr);
}

std::string FormatNumber(double number, int digits) {
  std::string out;
  AppendNumber(number, digits, &out);
  return out;
}

double Arithmetic(Op op, double a, double b, const MathFunctions& math) {
  switch (op) {
    case Op::kAdd:
      return a + b;
    case Op::kSubtract:
      return a - b;
    case Op::kMultiply:
      return a * b;
    case Op::kDivide:
      return a / b;
    case Op::kModulo:
      return math.modulo(a, b);
    default:
      return math.power(a, b);
  }
}

int64_t ToInteger(double number) {
  return number >= -0x1p63 && number < 0x1p63 ? static_cast<int64_t>(number) : INT64_MIN;
}

}  // namespace kdb::script
