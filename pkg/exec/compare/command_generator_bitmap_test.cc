// Arguments of the bitmap family.
#include "pkg/exec/compare/command_generator_test.h"
#include "pkg/redis/ascii.h"

namespace kdb::exec {

void CommandGenerator::Bit(Args& args) {
  static constexpr const char* kBits[] = {"0", "1", "1", "0", "1", "0", "2", "-1", "01"};
  args.push_back(OneOf(kBits));
}

// Up to the last bit of the longest string, which is 1 MiB in the tests against Redis. The edges
// leave room for a field: one that ends behind the limit is stored by Redis, not by us.
void CommandGenerator::BitOffset(Args& args) {
  static constexpr const char* kEdges[] = {"8388480", "8388608", "-1", "9223372036854775807",
                                           "4294967296"};
  if (random_.OneIn(40)) return args.push_back(OneOf(kEdges));
  args.push_back(std::to_string(random_.Uniform(random_.OneIn(4) ? 2000 : 100)));
}

void CommandGenerator::BitCountRange(Args& args) {
  static constexpr const char* kUnits[] = {"bit", "byte", "bit", "byte", "bits"};
  if (random_.OneIn(4)) return;
  Position(args);
  if (random_.OneIn(15)) return;
  Position(args);
  if (random_.OneIn(2)) args.push_back(AnyCase(OneOf(kUnits)));
}

void CommandGenerator::BitPosRange(Args& args) {
  BitCountRange(args);
  if (args.size() == 5 && random_.OneIn(3)) args.pop_back();
}

void CommandGenerator::BitOpArgs(Args& args) {
  static constexpr const char* kOperations[] = {"and", "or", "xor", "not", "or", "nand"};
  args.push_back(AnyCase(OneOf(kOperations)));
  Key(args);
  Keys(args);
  if (redis::EqualsIgnoreCase(args[1], "not") && !random_.OneIn(4)) args.resize(4);
}

void CommandGenerator::BitFieldType(Args& args) {
  static constexpr const char* kOdd[] = {"u64", "i65", "u0", "i0", "x8", "u", "", "I8", "u08"};
  if (random_.OneIn(40)) return args.push_back(OneOf(kOdd));
  const bool is_signed = random_.OneIn(2);
  static constexpr uint64_t kWidths[] = {1, 2, 3, 5, 7, 8, 9, 16, 31, 32, 33, 63};
  const uint64_t width = is_signed && random_.OneIn(6) ? 64 : kWidths[random_.Uniform(12)];
  args.push_back((is_signed ? "i" : "u") + std::to_string(width));
}

void CommandGenerator::BitFieldReads(Args& args) {
  for (uint64_t n = random_.Uniform(4); n-- > 0;) {
    args.push_back(AnyCase("get"));
    BitFieldType(args);
    BitOffset(args);
  }
  if (random_.OneIn(10)) BitFieldSteps(args);
}

void CommandGenerator::BitFieldSteps(Args& args) {
  static constexpr const char* kNames[] = {"get", "set", "incrby", "incrby", "set"};
  static constexpr const char* kOverflows[] = {"wrap", "sat", "fail", "sat", "fail", "clip"};
  for (uint64_t n = random_.Uniform(6); n-- > 0;) {
    if (random_.OneIn(3)) {
      args.push_back(AnyCase("overflow"));
      args.push_back(AnyCase(OneOf(kOverflows)));
    }
    const std::string name = random_.OneIn(40) ? "getset" : OneOf(kNames);
    args.push_back(AnyCase(name));
    BitFieldType(args);
    if (random_.OneIn(3)) {
      args.push_back("#" + std::to_string(random_.Uniform(20)));
    } else {
      BitOffset(args);
    }
    if (name != "get") Integer(args);
  }
}

}  // namespace kdb::exec
