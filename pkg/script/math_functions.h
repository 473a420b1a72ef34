// The functions of exact_math.h, as an apply level computes them.
#pragma once

#include <cstdint>

namespace kdb::script {

struct MathFunctions {
  using Unary = double (*)(double);
  using Binary = double (*)(double, double);

  Binary modulo;
  Binary power;
  Unary exp;
  Unary log;
  Unary log10;
  Unary sin;
  Unary cos;
  Unary tan;
  Unary asin;
  Unary acos;
  Unary atan;
  Binary atan2;
  Unary sinh;
  Unary cosh;
  Unary tanh;
};

// From kDigestLevel on, all processors give the same results. Below it, each processor gives those
// of earlier releases, in which the compiler could fuse a multiplication and an addition.
const MathFunctions& MathOf(uint32_t apply_level);

}  // namespace kdb::script
