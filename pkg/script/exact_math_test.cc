#include "pkg/script/exact_math.h"

#include <gtest/gtest.h>

#include <bit>
#include <cmath>
#include <limits>
#include <string>

#include "pkg/base/apply_levels.h"
#include "pkg/base/coding.h"
#include "pkg/base/crc32c.h"
#include "pkg/base/random.h"

namespace kdb::script::exact {
namespace {

constexpr double kInfinity = std::numeric_limits<double>::infinity();

// The C library's results are mostly the nearest ones, and off by no more than two digits.
void ExpectNear(double actual, double library, double x, const char* name) {
  if (actual == library || (std::isnan(actual) && std::isnan(library))) return;
  const double next = std::nextafter(library, actual);
  EXPECT_TRUE(next == actual || std::nextafter(next, actual) == actual)
      << name << "(" << x << ") = " << library << ", not " << actual;
}

TEST(ExactMath, AgreesWithTheLibrary) {
  const struct {
    const char* name;
    double (*ours)(double);
    double (*library)(double);
    double from, to;
  } kFunctions[] = {
      {"exp", Exp, std::exp, -740, 709},    {"exp", Exp, std::exp, -1, 1},
      {"log", Log, std::log, 0, 1e6},       {"log", Log, std::log, 0.5, 1.5},
      {"log10", Log10, std::log10, 0, 1e6}, {"sin", Sin, std::sin, -1e6, 1e6},
      {"sin", Sin, std::sin, -2, 2},        {"cos", Cos, std::cos, -1e6, 1e6},
      {"cos", Cos, std::cos, -2, 2},        {"tan", Tan, std::tan, -100, 100},
      {"asin", Asin, std::asin, -1, 1},     {"acos", Acos, std::acos, -1, 1},
      {"atan", Atan, std::atan, -10, 10},   {"atan", Atan, std::atan, -1e6, 1e6},
      {"sinh", Sinh, std::sinh, -5, 5},     {"sinh", Sinh, std::sinh, -700, 700},
      {"cosh", Cosh, std::cosh, -5, 5},     {"tanh", Tanh, std::tanh, -3, 3},
  };
  Random random(1);
  for (const auto& f : kFunctions) {
    for (int i = 0; i < 3000; ++i) {
      const double x = f.from + (f.to - f.from) * random.Fraction();
      ExpectNear(f.ours(x), f.library(x), x, f.name);
    }
  }
}

TEST(ExactMath, PowersAgreeWithTheLibrary) {
  Random random(2);
  for (int i = 0; i < 10000; ++i) {
    const double x = random.Fraction() * 50;
    const double y = random.Fraction() * 60 - 30;
    ExpectNear(Power(x, y), std::pow(x, y), x, "pow");
    ExpectNear(Power(-x, std::floor(y)), std::pow(-x, std::floor(y)), x, "pow");
    ExpectNear(Atan2(y, x), std::atan2(y, x), x, "atan2");
  }
  for (int n = 0; n <= 22; ++n) EXPECT_EQ(Power(10, n), std::stod("1e" + std::to_string(n)));
  for (int n = 0; n <= 1023; ++n) EXPECT_EQ(Power(2, n), std::ldexp(1, n));
}

TEST(ExactMath, SpecialValuesAreThoseOfC) {
  const double kSpecial[] = {0.0, -0.0,  1,      -1,     0.5,       -0.5,       2,           -2,
                             3,   1e300, -1e300, 1e-320, kInfinity, -kInfinity, std::nan("")};
  auto same = [](double a, double b) {
    if (std::isnan(a) || std::isnan(b)) return std::isnan(a) && std::isnan(b);
    return std::signbit(a) == std::signbit(b) && (a == b || std::nextafter(a, b) == b);
  };
  for (const double x : kSpecial) {
    for (const double y : kSpecial) {
      EXPECT_TRUE(same(Power(x, y), std::pow(x, y))) << x << " ^ " << y << " = " << Power(x, y);
      EXPECT_TRUE(same(Atan2(x, y), std::atan2(x, y))) << x << " / " << y << " = " << Atan2(x, y);
    }
    const struct {
      const char* name;
      double ours, library;
    } kResults[] = {
        {"exp", Exp(x), std::exp(x)},       {"log", Log(x), std::log(x)},
        {"log10", Log10(x), std::log10(x)}, {"asin", Asin(x), std::asin(x)},
        {"acos", Acos(x), std::acos(x)},    {"atan", Atan(x), std::atan(x)},
        {"sinh", Sinh(x), std::sinh(x)},    {"cosh", Cosh(x), std::cosh(x)},
        {"tanh", Tanh(x), std::tanh(x)},
    };
    for (const auto& r : kResults) {
      EXPECT_TRUE(same(r.ours, r.library)) << r.name << "(" << x << ") = " << r.ours;
    }
  }
}

uint32_t ChecksumOfResults(const MathFunctions& math) {
  std::string results;
  for (int i = 1; i <= 1000; ++i) {
    const double x = i / 100.0, small = i / 1000.0;
    for (const double result :
         {math.modulo(x, 0.1), math.power(x, 1.5), math.exp(x), math.log(x), math.log10(x),
          math.sin(x), math.cos(x), math.tan(x), math.asin(small), math.acos(small), math.atan(x),
          math.atan2(x, 3), math.sinh(x), math.cosh(x), math.tanh(x)}) {
      AppendLittle(results, std::bit_cast<uint64_t>(result));
    }
  }
  return Crc32c(results);
}

TEST(ExactMath, EveryProcessorComputesTheSameBitsFromLevel8) {
  EXPECT_EQ(ChecksumOfResults(MathOf(kDigestLevel)), 875416221u);
  // On amd64 both copies give the same bits, so the checksum cannot tell them apart.
  EXPECT_EQ(&MathOf(kDigestLevel), &kMath);
  EXPECT_NE(&MathOf(kUserLevel), &kMath);
}

// These checksums are those of release 0.3.0, which GCC built.
TEST(ExactMath, EarlierLevelsKeepTheBitsOfTheirProcessor) {
#if defined(__x86_64__) && !defined(__FMA__)
  EXPECT_EQ(ChecksumOfResults(MathOf(kUserLevel)), 875416221u);
#elif defined(__aarch64__) && defined(NDEBUG) && !defined(__clang__)
  EXPECT_EQ(ChecksumOfResults(MathOf(kUserLevel)), 2242840626u);
#else
  GTEST_SKIP() << "no release was built like this";
#endif
}

}  // namespace
}  // namespace kdb::script::exact
