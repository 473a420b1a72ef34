// The functions of math.h that are not exact by definition. Libraries, and even processors with the
// same library, differ in their last digit; a replicated script must not. These use additions and
// multiplications alone, to about 100 bits, so that the result is the right one but for a rare last
// digit, and the same everywhere.
#pragma once

#include "pkg/script/math_functions.h"

namespace kdb::script::exact {

// Code that executes entries calls these through MathOf.
extern const MathFunctions kMath;

// Lua's operator %.
double Modulo(double x, double y);
double Exp(double x);
double Log(double x);
double Log10(double x);
double Power(double x, double y);
// Of the trigonometric functions, arguments beyond 2^45 lose digits.
double Sin(double x);
double Cos(double x);
double Tan(double x);
double Asin(double x);
double Acos(double x);
double Atan(double x);
double Atan2(double y, double x);
double Sinh(double x);
double Cosh(double x);
double Tanh(double x);

}  // namespace kdb::script::exact
