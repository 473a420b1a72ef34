// Lua BitOp: operations on 32 bits, with results from -2^31 on.
#include <fmt/format.h>

#include <algorithm>
#include <bit>
#include <cmath>
#include <cstdlib>
#include <string>

#include "pkg/base/apply_levels.h"
#include "pkg/script/arguments.h"
#include "pkg/script/library.h"

namespace kdb::script {
namespace {

// The lower 32 bits of the nearest integer: adding 1.5 * 2^52 leaves it in the last digits.
uint32_t Bits(Vm& vm, int n) {
  const double number = NumberArgument(vm, n);
  if (std::isnan(number) && vm.apply_level >= kGuardLevel) return 0;  // as for 0/0
  return static_cast<uint32_t>(std::bit_cast<uint64_t>(number + 0x1.8p52));
}

int Return(Vm& vm, uint32_t bits) {
  return vm.Return(static_cast<double>(static_cast<int32_t>(bits)));
}

template <typename F>
int Fold(Vm& vm, F f) {
  uint32_t bits = Bits(vm, 1);
  for (int i = 2; i <= vm.argument_count(); ++i) bits = f(bits, Bits(vm, i));
  return Return(vm, bits);
}

template <typename F>
int Shift(Vm& vm, F f) {
  const uint32_t bits = Bits(vm, 1);
  return Return(vm, f(bits, static_cast<int>(Bits(vm, 2) & 31)));
}

int ToBit(Vm& vm) { return Return(vm, Bits(vm, 1)); }
int Not(Vm& vm) { return Return(vm, ~Bits(vm, 1)); }
int Swap(Vm& vm) { return Return(vm, __builtin_bswap32(Bits(vm, 1))); }
int And(Vm& vm) {
  return Fold(vm, [](uint32_t a, uint32_t b) { return a & b; });
}
int Or(Vm& vm) {
  return Fold(vm, [](uint32_t a, uint32_t b) { return a | b; });
}
int Xor(Vm& vm) {
  return Fold(vm, [](uint32_t a, uint32_t b) { return a ^ b; });
}
int Left(Vm& vm) {
  return Shift(vm, [](uint32_t a, int n) { return a << n; });
}
int Right(Vm& vm) {
  return Shift(vm, [](uint32_t a, int n) { return a >> n; });
}
int ArithmeticRight(Vm& vm) {
  return Shift(
      vm, [](uint32_t a, int n) { return static_cast<uint32_t>(static_cast<int32_t>(a) >> n); });
}
int RotateLeft(Vm& vm) {
  return Shift(vm, [](uint32_t a, int n) { return std::rotl(a, n); });
}
int RotateRight(Vm& vm) {
  return Shift(vm, [](uint32_t a, int n) { return std::rotr(a, n); });
}

// A negative number of digits asks for capital letters.
int ToHex(Vm& vm) {
  const uint32_t bits = Bits(vm, 1);
  const int64_t wanted = vm.argument_count() < 2 ? 8 : static_cast<int32_t>(Bits(vm, 2));
  vm.meter().Pay(Cost::kPrintf);
  const std::string all = wanted < 0 ? fmt::format("{:08X}", bits) : fmt::format("{:08x}", bits);
  const auto size = static_cast<size_t>(std::min<int64_t>(std::abs(wanted), 8));
  return vm.Return(std::string_view(all).substr(all.size() - size));
}

constexpr LibraryFunction kBitFunctions[] = {
    {"arshift", ArithmeticRight},
    {"band", And},
    {"bnot", Not},
    {"bor", Or},
    {"bswap", Swap},
    {"bxor", Xor},
    {"lshift", Left},
    {"rol", RotateLeft},
    {"ror", RotateRight},
    {"rshift", Right},
    {"tobit", ToBit},
    {"tohex", ToHex},
};

}  // namespace

Library BitLibrary() { return kBitFunctions; }

}  // namespace kdb::script
