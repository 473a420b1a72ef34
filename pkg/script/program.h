// A compiled script: constant, and shared by all that run it.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"

namespace kdb::script {

// R: a register. K: a constant. X: a register, or from kFirstConstant on a constant.
enum class Op : uint8_t {
  kMove,        // R(a) = R(b)
  kLoad,        // R(a) = K(c)
  kLoadNil,     // R(a) to R(b) = nil
  kGetUpvalue,  // R(a) = upvalue b
  kSetUpvalue,  // upvalue b = R(a)
  kGetGlobal,   // R(a) = globals[K(c)]
  kSetGlobal,   // globals[K(c)] = R(a)
  kGetIndex,    // R(a) = R(b)[X(c)]
  kSetIndex,    // R(a)[X(b)] = X(c)
  kSelf,        // R(a + 1) = R(b); R(a) = R(b)[X(c)]
  kNewTable,    // R(a) = {} with room for b elements and c other keys
  kSetList,     // R(a)[c + i] = R(a + i) for i from 1 to b; b = kOpen: to the top
  kAdd,         // R(a) = X(b) + X(c), and so on
  kSubtract,
  kMultiply,
  kDivide,
  kModulo,
  kPower,
  kNegate,  // R(a) = -R(b)
  kNot,
  kLength,
  kConcat,  // R(a) = R(b) .. ... .. R(c)
  kEqual,   // R(a) = X(b) == X(c), and so on
  kNotEqual,
  kLess,
  kLessEqual,
  kJump,    // by c
  kJumpIf,  // by c if R(a) is true
  kJumpUnless,
  kCall,           // R(a)(R(a + 1) ... b arguments), for c results; kOpen: to the top, all
  kTailCall,       // the same, and returns what it returns
  kReturn,         // b values from R(a); kOpen: to the top
  kPrepareFor,     // a numeric loop: index, limit, step, variable from R(a); jumps by c to its end
  kFor,            // steps, and jumps by c while it goes on
  kForEach,        // R(a + 3) ... b results = R(a)(R(a + 1), R(a + 2)); jumps by c unless nil
  kCloseUpvalues,  // of the variables from R(a) on
  kClosure,        // R(a) = a closure of function c
  kVarargs,        // R(a) ... = b of the variable arguments; kOpen: all
};

inline constexpr int kFirstConstant = 256;
inline constexpr int kOpen = 0xFFFF;

struct Instruction {
  Op op;
  uint8_t a;
  uint16_t b;
  int32_t c;
};
static_assert(sizeof(Instruction) == 8);

struct Constant {
  enum class Kind : uint8_t { kNil, kFalse, kTrue, kNumber, kString };
  Kind kind = Kind::kNil;
  double number = 0;
  std::string text = {};
};

// What an operand is called, for errors: "local 'x'".
struct OperandName {
  enum class Kind : uint8_t { kNone, kLocal, kUpvalue, kGlobal, kField, kMethod };
  int32_t instruction = 0;
  uint8_t operand = 0;  // a register
  Kind kind = Kind::kNone;
  std::string_view name = {};  // in the program's source
};

struct UpvalueSource {
  bool in_stack;  // of the function around: its register, else its upvalue
  uint8_t index;

  bool operator==(const UpvalueSource&) const = default;
};

struct Prototype {
  std::vector<Instruction> code;
  std::vector<int32_t> lines;  // of each instruction
  std::vector<Constant> constants;
  std::vector<UpvalueSource> upvalues;
  std::vector<OperandName> names;  // in the order of their instructions
  std::vector<std::unique_ptr<Prototype>> functions;
  const struct Program* program = nullptr;
  uint8_t parameters = 0;
  uint8_t registers = 2;
  bool varargs = false;
  bool needs_arg = false;  // the table `arg` of Lua 5.0
};

struct Program {
  std::string source;
  std::string name;   // as Compile got it
  std::string chunk;  // as errors show it
  Prototype main;
};

// Memory that a program may take.
inline size_t ProgramBytes(size_t source_bytes) { return 32 * source_bytes; }

// Longer texts are not compiled.
inline constexpr size_t kMaxSourceBytes = 1 << 20;

// `name` as Lua takes it: "@user_script", or the text itself. INVALID_ARGUMENT with Lua's message.
absl::StatusOr<std::shared_ptr<const Program>> Compile(std::string_view source,
                                                       std::string_view name);

}  // namespace kdb::script
