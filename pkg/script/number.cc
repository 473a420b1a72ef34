#include "pkg/script/number.h"

#include <charconv>
#include <cmath>
#include <cstdlib>

namespace kdb::script {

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
