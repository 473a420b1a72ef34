// Numbers as text, and the arithmetic of Lua's operators. The same on every machine.
#pragma once

#include <bit>
#include <cstdint>
#include <string>
#include <string_view>

#include "pkg/script/exact_math.h"
#include "pkg/script/program.h"

namespace kdb::script {

// The bits of 0/0 on x86. They stand in for any NaN, whose own depend on the processor and
// compiler.
inline constexpr uint64_t kPackedNan = 0xFFF8'0000'0000'0000;

// As tostring() shows it: 14 digits. More digits for what Redis stores: 17.
std::string FormatNumber(double number, int digits = 14);
// Appends the same.
void AppendNumber(double number, int digits, std::string* out);

// Such a number is quick to print and to parse.
inline bool IsShortInteger(double number) {
  return number > -1e14 && number < 1e14 &&
         static_cast<double>(static_cast<int64_t>(number)) == number;
}

// The binary exponent, from -1023 to 1024.
inline int ExponentOf(double number) {
  return static_cast<int>(std::bit_cast<uint64_t>(number) >> 52 & 0x7FF) - 1023;
}

// kAdd to kPower.
double Arithmetic(Op op, double a, double b, const MathFunctions& math = exact::kMath);

// Towards zero; what does not fit is the smallest integer, as x86 converts it.
int64_t ToInteger(double number);

}  // namespace kdb::script
