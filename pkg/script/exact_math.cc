#include "pkg/script/exact_math.h"

#include <array>
#include <cmath>
#include <cstdint>
#include <limits>

namespace kdb::script::exact {
namespace {

constexpr double kInfinity = std::numeric_limits<double>::infinity();
constexpr double kNan = std::numeric_limits<double>::quiet_NaN();
// Below it sin(x), atan(x) and the like are x.
constexpr double kTiny = 0x1p-27;

// high + low, where low is less than half a unit of high's last digit (Dekker, "A floating-point
// technique for extending the available precision", 1971).
struct Wide {
  double high = 0;
  double low = 0;
};

constexpr Wide kPi{0x1.921fb54442d18p+1, 0x1.1a62633145c07p-53};
constexpr Wide kHalfPi{0x1.921fb54442d18p+0, 0x1.1a62633145c07p-54};
constexpr double kHalfPiRest = -0x1.f1976b7ed8fbcp-110;
constexpr Wide kLn2{0x1.62e42fefa39efp-1, 0x1.abc9e3b39803fp-56};
constexpr double kLn2Rest = 0x1.7b57a079a1934p-111;
constexpr Wide kLn10{0x1.26bb1bbb55516p+1, -0x1.f48ad494ea3e9p-53};

// |a| >= |b|.
Wide Renormalize(double a, double b) {
  const double sum = a + b;
  return {sum, b - (sum - a)};
}

Wide Sum(double a, double b) {
  const double sum = a + b;
  const double b_part = sum - a;
  return {sum, (a - (sum - b_part)) + (b - b_part)};
}

Wide Product(double a, double b) {
  constexpr double kSplitter = 0x1p27 + 1;
  const double a_high = a * kSplitter - (a * kSplitter - a);
  const double b_high = b * kSplitter - (b * kSplitter - b);
  const double a_low = a - a_high, b_low = b - b_high;
  const double product = a * b;
  return {product, ((a_high * b_high - product) + a_high * b_low + a_low * b_high) + a_low * b_low};
}

Wide operator-(Wide a) { return {-a.high, -a.low}; }
Wide operator+(Wide a, Wide b) {
  const Wide high = Sum(a.high, b.high), low = Sum(a.low, b.low);
  const Wide sum = Renormalize(high.high, high.low + low.high);
  return Renormalize(sum.high, sum.low + low.low);
}
Wide operator-(Wide a, Wide b) { return a + -b; }
Wide operator*(Wide a, Wide b) {
  const Wide product = Product(a.high, b.high);
  return Renormalize(product.high, product.low + (a.high * b.low + a.low * b.high));
}
Wide operator/(Wide a, Wide b) {
  const double first = a.high / b.high;
  Wide rest = a - b * Wide{first};
  const double second = rest.high / b.high;
  rest = rest - b * Wide{second};
  const Wide quotient = Renormalize(first, second);
  return quotient + Wide{rest.high / b.high};
}
Wide Scaled(Wide a, double power_of_two) { return {a.high * power_of_two, a.low * power_of_two}; }
Wide SquareRoot(Wide a) {
  if (a.high <= 0) return {};
  const double root = std::sqrt(a.high);
  const Wide rest = a - Product(root, root);
  return Renormalize(root, rest.high / (2 * root));
}

// 1 + x/(f(1)) (1 + x/(f(2)) (1 + ...)), with so many factors.
template <typename F>
Wide NestedSeries(Wide x, int factors, F f) {
  Wide sum{1};
  for (int i = factors; i > 0; --i) sum = Wide{1} + x * sum / Wide{f(i)};
  return sum;
}

// 1 + x/3 + x^2/5 + ...
Wide OddSeries(Wide x) {
  constexpr int kTerms = 23;
  static const std::array<Wide, kTerms> kInverses = [] {
    std::array<Wide, kTerms> inverses;
    for (int i = 0; i < kTerms; ++i) inverses[static_cast<size_t>(i)] = Wide{1} / Wide{2.0 * i + 1};
    return inverses;
  }();
  Wide sum;
  for (int i = kTerms; i-- > 0;) sum = kInverses[static_cast<size_t>(i)] + x * sum;
  return sum;
}

// e^x = value * 2^exponent, for |x| < 2000.
struct Exponential {
  Wide value;
  int exponent = 0;
};
Exponential ExpOf(Wide x) {
  constexpr int kHalvings = 8;
  const double k = std::floor(x.high / kLn2.high + 0.5);
  const Wide rest = x - Product(k, kLn2.high) - Product(k, kLn2.low) - Wide{k * kLn2Rest};
  const Wide small = Scaled(rest, 1.0 / (1 << kHalvings));
  // e^small - 1, which keeps its digits when it is squared back.
  Wide above = small * NestedSeries(small, 10, [](int i) { return i + 1.0; });
  for (int i = 0; i < kHalvings; ++i) above = Scaled(above, 2) + above * above;
  return {Wide{1} + above, static_cast<int>(k)};
}

double ExpRounded(Wide x) {
  if (x.high > 710) return kInfinity;
  if (x.high < -746) return 0;
  const Exponential e = ExpOf(x);
  return std::ldexp(e.value.high, e.exponent);
}

// Of a positive, finite x.
Wide LogOf(double x) {
  int exponent = 0;
  double fraction = std::frexp(x, &exponent);
  if (fraction < 0x1.6a09e667f3bcdp-1) {
    fraction *= 2;
    --exponent;
  }
  const Wide ratio = Sum(fraction, -1) / Sum(fraction, 1);
  const Wide log = Scaled(ratio * OddSeries(ratio * ratio), 2);
  const double k = exponent;
  return log + Product(k, kLn2.high) + Product(k, kLn2.low);
}

// x = quadrant * pi/2 + rest, |rest| <= pi/4.
struct Angle {
  int quadrant;
  Wide rest;
};
Angle Reduce(double x) {
  if (!(std::abs(x) < 0x1p45)) x = std::fmod(x, 2 * kPi.high);
  const double k = std::floor(x / kHalfPi.high + 0.5);
  const Wide rest =
      Wide{x} - Product(k, kHalfPi.high) - Product(k, kHalfPi.low) - Wide{k * kHalfPiRest};
  return {static_cast<int>(static_cast<int64_t>(k) & 3), rest};
}

Wide SinOfSmall(Wide x) {
  return x * NestedSeries(-(x * x), 15, [](int i) { return 2.0 * i * (2 * i + 1); });
}
Wide CosOfSmall(Wide x) {
  return NestedSeries(-(x * x), 15, [](int i) { return 2.0 * i * (2 * i - 1); });
}
Wide SinOf(Angle angle) {
  const Wide value = angle.quadrant % 2 == 0 ? SinOfSmall(angle.rest) : CosOfSmall(angle.rest);
  return angle.quadrant < 2 ? value : -value;
}

// Of x >= 0.
Wide AtanOf(Wide x) {
  if (x.high > 1) return kHalfPi - AtanOf(Wide{1} / x);
  constexpr int kHalvings = 3;
  for (int i = 0; i < kHalvings; ++i) x = x / (Wide{1} + SquareRoot(Wide{1} + x * x));
  return Scaled(x * OddSeries(-(x * x)), 1 << kHalvings);
}

// Of |x| < 40.
Wide SinhOf(double x) {
  const Wide wide{x};
  if (std::abs(x) < 0.5) {
    return wide * NestedSeries(wide * wide, 12, [](int i) { return 2.0 * i * (2 * i + 1); });
  }
  const Exponential e = ExpOf(wide);
  const Wide power = Scaled(e.value, std::ldexp(1.0, e.exponent));
  return Scaled(power - Wide{1} / power, 0.5);
}

double HalfExp(double x) {
  const Exponential e = ExpOf(Wide{x});
  return std::ldexp(e.value.high, e.exponent - 1);
}

bool IsOdd(double x) { return std::fmod(std::abs(x), 2) == 1; }

// Power where one of the arguments is zero, infinite or not a number.
double SpecialPower(double x, double y) {
  if (std::isnan(x) || std::isnan(y)) return kNan;
  if (std::isinf(y)) {
    if (std::abs(x) == 1) return 1;
    return (std::abs(x) > 1) == (y > 0) ? kInfinity : 0;
  }
  const double size = (x == 0) == (y > 0) ? 0 : kInfinity;
  return std::signbit(x) && IsOdd(y) ? -size : size;
}

}  // namespace

double Exp(double x) { return std::isnan(x) ? x : ExpRounded(Wide{x}); }

double Log(double x) {
  if (x == 0) return -kInfinity;
  if (!(x > 0)) return kNan;
  return std::isinf(x) ? x : LogOf(x).high;
}

double Log10(double x) {
  if (!(x > 0) || std::isinf(x)) return Log(x);
  return (LogOf(x) / kLn10).high;
}

double Power(double x, double y) {
  if (y == 0 || x == 1) return 1;
  if (y == 1) return x;
  if (y == 2) return x * x;
  if (x == 0 || !std::isfinite(x) || !std::isfinite(y)) return SpecialPower(x, y);
  if (x < 0 && std::floor(y) != y) return kNan;
  // Far out of range either way, or where the digits of the product would overflow.
  const double rough = LogOf(std::abs(x)).high * y;
  const double size = std::abs(rough) < 2000 ? ExpRounded(LogOf(std::abs(x)) * Wide{y})
                      : rough > 0            ? kInfinity
                                             : 0;
  return x < 0 && IsOdd(y) ? -size : size;
}

double Sin(double x) {
  if (std::abs(x) < kTiny) return x;
  return std::isfinite(x) ? SinOf(Reduce(x)).high : kNan;
}

double Cos(double x) {
  if (!std::isfinite(x)) return kNan;
  Angle angle = Reduce(x);
  angle.quadrant = (angle.quadrant + 1) & 3;
  return SinOf(angle).high;
}

double Tan(double x) {
  if (std::abs(x) < kTiny) return x;
  if (!std::isfinite(x)) return kNan;
  const Angle angle = Reduce(x);
  const Wide sin = SinOfSmall(angle.rest), cos = CosOfSmall(angle.rest);
  return (angle.quadrant % 2 == 0 ? sin / cos : -(cos / sin)).high;
}

double Asin(double x) {
  if (std::abs(x) < kTiny) return x;
  if (!(std::abs(x) <= 1)) return kNan;
  const double size = std::abs(x);
  const Wide root = SquareRoot(Sum(1, -size) * Sum(1, size));
  return std::copysign(size == 1 ? kHalfPi.high : AtanOf(Wide{size} / root).high, x);
}

double Acos(double x) {
  if (!(std::abs(x) <= 1)) return kNan;
  if (x == -1) return kPi.high;
  return Scaled(AtanOf(SquareRoot(Sum(1, -x) / Sum(1, x))), 2).high;
}

double Atan(double x) {
  if (std::abs(x) < kTiny || std::isnan(x)) return x;
  return std::copysign(std::isinf(x) ? kHalfPi.high : AtanOf(Wide{std::abs(x)}).high, x);
}

double Atan2(double y, double x) {
  if (std::isnan(x) || std::isnan(y)) return kNan;
  const bool left = std::signbit(x);
  Wide angle;  // of (|x|, |y|)
  if (std::isinf(x) && std::isinf(y)) {
    angle = Scaled(kHalfPi, 0.5);
  } else if (y != 0 && std::abs(y / x) > 0x1p500) {
    angle = kHalfPi;
  } else if (y != 0 && std::abs(y / x) > 0x1p-500) {
    angle = AtanOf(Wide{std::abs(y)} / Wide{std::abs(x)});
  } else {
    angle = {y == 0 ? 0 : std::abs(y / x)};
  }
  return std::copysign(left ? (kPi - angle).high : angle.high, y);
}

double Sinh(double x) {
  if (std::abs(x) < kTiny || std::isnan(x)) return x;
  if (std::abs(x) < 40) return SinhOf(x).high;
  return std::copysign(std::abs(x) > 711 ? kInfinity : HalfExp(std::abs(x)), x);
}

double Cosh(double x) {
  if (std::isnan(x)) return x;
  if (std::abs(x) >= 40) return std::abs(x) > 711 ? kInfinity : HalfExp(std::abs(x));
  const Wide sinh = SinhOf(x);
  return SquareRoot(Wide{1} + sinh * sinh).high;
}

double Tanh(double x) {
  if (std::abs(x) < kTiny || std::isnan(x)) return x;
  if (std::abs(x) >= 40) return std::copysign(1, x);
  const Wide sinh = SinhOf(x);
  return (sinh / SquareRoot(Wide{1} + sinh * sinh)).high;
}

double Modulo(double x, double y) { return x - std::floor(x / y) * y; }

constexpr MathFunctions kMath{.modulo = Modulo,
                              .power = Power,
                              .exp = Exp,
                              .log = Log,
                              .log10 = Log10,
                              .sin = Sin,
                              .cos = Cos,
                              .tan = Tan,
                              .asin = Asin,
                              .acos = Acos,
                              .atan = Atan,
                              .atan2 = Atan2,
                              .sinh = Sinh,
                              .cosh = Cosh,
                              .tanh = Tanh};

}  // namespace kdb::script::exact
