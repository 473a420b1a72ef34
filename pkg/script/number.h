// Numbers as text, and the arithmetic of Lua's operators. The same on every machine.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "pkg/script/exact_math.h"
#include "pkg/script/program.h"

namespace kdb::script {

// What tonumber() accepts: decimal, hexadecimal, "inf", "nan", with spaces around. `text` ends with
// a NUL, and only what comes before its first one counts.
bool ParseNumber(const char* text, double* number);

// As tostring() shows it: 14 digits. More digits for what Redis stores: 17.
std::string FormatNumber(double number, int digits = 14);
// Appends the same.
void AppendNumber(double number, int digits, std::string* out);

// kAdd to kPower.
double Arithmetic(Op op, double a, double b, const MathFunctions& math = exact::kMath);

// Towards zero; what does not fit is the smallest integer, as x86 converts it.
int64_t ToInteger(double number);

}  // namespace kdb::script
