#include <algorithm>
#include <cmath>

#include "pkg/script/arguments.h"
#include "pkg/script/library.h"
#include "pkg/script/math_functions.h"

namespace kdb::script {
namespace {

template <MathFunctions::Unary MathFunctions::*function, Cost cost = Cost::kSeries>
int Series(Vm& vm) {
  vm.meter().Pay(cost);
  return vm.Return((MathOf(vm.apply_level).*function)(NumberArgument(vm, 1)));
}

// If both arguments are wrong, the error names the second. That belongs to the apply level.
int ReturnOfTwo(Vm& vm, MathFunctions::Binary function) {
  const double second = NumberArgument(vm, 2);
  return vm.Return(function(NumberArgument(vm, 1), second));
}

int Abs(Vm& vm) { return vm.Return(std::abs(NumberArgument(vm, 1))); }
int Ceil(Vm& vm) { return vm.Return(std::ceil(NumberArgument(vm, 1))); }
int Floor(Vm& vm) { return vm.Return(std::floor(NumberArgument(vm, 1))); }
int Sqrt(Vm& vm) { return vm.Return(std::sqrt(NumberArgument(vm, 1))); }
int Degrees(Vm& vm) { return vm.Return(NumberArgument(vm, 1) / (M_PI / 180)); }
int Radians(Vm& vm) { return vm.Return(NumberArgument(vm, 1) * (M_PI / 180)); }

int Atan2(Vm& vm) {
  vm.meter().Pay(Cost::kSeries);
  return ReturnOfTwo(vm, MathOf(vm.apply_level).atan2);
}

int Power(Vm& vm) {
  vm.meter().Pay(Cost::kPower);
  return ReturnOfTwo(vm, MathOf(vm.apply_level).power);
}

int Modulo(Vm& vm) {
  const double y = NumberArgument(vm, 2);  // as in ReturnOfTwo
  const double x = NumberArgument(vm, 1);
  vm.meter().Pay(Cost::kRemainder,
                 static_cast<uint64_t>(std::max(ExponentOf(x) - ExponentOf(y), 0)));
  return vm.Return(std::fmod(x, y));
}

int Fraction(Vm& vm) {
  int exponent = 0;
  vm.Push(std::frexp(NumberArgument(vm, 1), &exponent));
  return 1 + vm.Return(static_cast<double>(exponent));
}

int Ldexp(Vm& vm) {
  const int64_t exponent = std::clamp<int64_t>(IntegerArgument(vm, 2), -5000, 5000);
  return vm.Return(std::ldexp(NumberArgument(vm, 1), static_cast<int>(exponent)));
}

int Split(Vm& vm) {
  double whole = 0;
  const double rest = std::modf(NumberArgument(vm, 1), &whole);
  vm.Push(whole);
  return 1 + vm.Return(rest);
}

int Max(Vm& vm) {
  double most = NumberArgument(vm, 1);
  for (int i = 2; i <= vm.argument_count(); ++i) {
    if (const double other = NumberArgument(vm, i); other > most) most = other;
  }
  return vm.Return(most);
}

int Min(Vm& vm) {
  double least = NumberArgument(vm, 1);
  for (int i = 2; i <= vm.argument_count(); ++i) {
    if (const double other = NumberArgument(vm, i); other < least) least = other;
  }
  return vm.Return(least);
}

// The numbers of Redis, which are those of lrand48.
double NextRandom(uint64_t& state) {
  state = (state * 0x5DEECE66D + 0xB) & 0xFFFFFFFFFFFF;
  constexpr uint64_t kMax = INT32_MAX;
  return static_cast<double>((state >> 17) % kMax) / static_cast<double>(kMax);
}

int RandomNumber(Vm& vm) {
  const double random = NextRandom(vm.random_state);
  const int arguments = vm.argument_count();
  if (arguments == 0) return vm.Return(random);
  if (arguments > 2) vm.Throw("wrong number of arguments");
  const double low = arguments == 1 ? 1 : static_cast<double>(IntegerArgument(vm, 1));
  const double high = static_cast<double>(IntegerArgument(vm, arguments));
  CheckArgument(vm, low <= high, arguments, "interval is empty");
  return vm.Return(std::floor(random * (high - low + 1)) + low);
}

int SeedRandom(Vm& vm) {
  const auto seed = static_cast<uint64_t>(IntegerArgument(vm, 1));
  vm.random_state = ((seed & 0xFFFFFFFF) << 16) | 0x330E;
  return 0;
}

constexpr LibraryFunction kMathFunctions[] = {
    {"abs", Abs},
    {"acos", Series<&MathFunctions::acos>},
    {"asin", Series<&MathFunctions::asin>},
    {"atan", Series<&MathFunctions::atan>},
    {"atan2", Atan2},
    {"ceil", Ceil},
    {"cos", Series<&MathFunctions::cos, Cost::kTrigonometry>},
    {"cosh", Series<&MathFunctions::cosh>},
    {"deg", Degrees},
    {"exp", Series<&MathFunctions::exp>},
    {"floor", Floor},
    {"fmod", Modulo},
    {"frexp", Fraction},
    {"ldexp", Ldexp},
    {"log", Series<&MathFunctions::log>},
    {"log10", Series<&MathFunctions::log10>},
    {"max", Max},
    {"min", Min},
    {"mod", Modulo},
    {"modf", Split},
    {"pow", Power},
    {"rad", Radians},
    {"random", RandomNumber},
    {"randomseed", SeedRandom},
    {"sin", Series<&MathFunctions::sin, Cost::kTrigonometry>},
    {"sinh", Series<&MathFunctions::sinh>},
    {"sqrt", Sqrt},
    {"tan", Series<&MathFunctions::tan, Cost::kTrigonometry>},
    {"tanh", Series<&MathFunctions::tanh>},
};

}  // namespace

Library MathLibrary() { return kMathFunctions; }

}  // namespace kdb::script
