// Errors in Lua's words: where they are, and what the value that caused them is called.
#include <fmt/format.h>

#include <algorithm>

#include "pkg/script/vm.h"

namespace kdb::script {
namespace {

bool IsLua(const Frame& frame) { return frame.next != nullptr; }

const Prototype& PrototypeOf(const Frame& frame) {
  return *static_cast<const Closure*>(frame.function)->code->prototype;
}

int InstructionOf(const Frame& frame) {
  return static_cast<int>(frame.next - PrototypeOf(frame).code.data()) - 1;
}

std::string_view KindName(OperandName::Kind kind) {
  constexpr std::string_view kNames[] = {"", "local", "upvalue", "global", "field", "method"};
  return kNames[static_cast<size_t>(kind)];
}

}  // namespace

int Vm::LineOf(const Frame& frame) {
  return PrototypeOf(frame).lines[static_cast<size_t>(std::max(InstructionOf(frame), 0))];
}

OperandName Vm::NameOf(const Frame& frame, int operand) {
  const std::vector<OperandName>& names = PrototypeOf(frame).names;
  const int instruction = InstructionOf(frame);
  auto found = std::lower_bound(
      names.begin(), names.end(), instruction,
      [](const OperandName& name, int wanted) { return name.instruction < wanted; });
  for (; found != names.end() && found->instruction == instruction; ++found) {
    if (found->operand == operand) return *found;
  }
  return {};
}

OperandName Vm::CalledAs() const {
  if (thread_->frame_count < 2) return {};
  const Frame& caller = thread_->frames[thread_->frame_count - 2];
  if (!IsLua(caller)) return {};
  const Instruction& call = caller.next[-1];
  if (call.op == Op::kForEach) {
    return {.kind = OperandName::Kind::kLocal, .name = "(for generator)"};
  }
  if (call.op != Op::kCall && call.op != Op::kTailCall) return {};
  return NameOf(caller, call.a);
}

// Calls that tail calls replaced count as levels without a position.
std::string Vm::Where(int level) const {
  int at = static_cast<int>(thread_->frame_count) - 1;
  for (; level > 0 && at >= 0; --at) {
    --level;
    const Frame& passed = thread_->frames[at];
    if (IsLua(passed)) level -= static_cast<int>(passed.tail_calls);
  }
  SpendOnValues(thread_->frame_count - static_cast<uint32_t>(at + 1));
  if (level != 0 || at < 0 || !IsLua(thread_->frames[at])) return {};
  const Frame& found = thread_->frames[at];
  return fmt::format("{}:{}: ", PrototypeOf(found).program->chunk, LineOf(found));
}

Vm::Origin Vm::ErrorOrigin() const {
  int at = static_cast<int>(thread_->frame_count) - 1;
  if (at > 0 && !IsLua(thread_->frames[at])) --at;
  if (at < 0 || !IsLua(thread_->frames[at])) return {.source = "=[C]"};
  const Frame& frame = thread_->frames[at];
  return {.source = PrototypeOf(frame).program->name, .line = LineOf(frame)};
}

void Vm::Throw(std::string_view message, int level) {
  meter().Pay(Cost::kScanning, message.size());
  ThrowPlain(fmt::format("{}{}", Where(level), message));
}

void Vm::ThrowPlain(std::string_view message) { throw ScriptError{heap_.Intern(message)}; }

void Vm::ThrowAt(std::string_view message) { Throw(message, 0); }

void Vm::ThrowType(const Value& value, std::string_view action, int operand) {
  OperandName name;
  if (operand != kNoOperand && thread_->frame_count > 0 && IsLua(frame())) {
    name = NameOf(frame(), operand);
  }
  const std::string_view type = TypeName(value.type);
  if (name.kind == OperandName::Kind::kNone) {
    ThrowAt(fmt::format("attempt to {} a {} value", action, type));
  }
  ThrowAt(fmt::format("attempt to {} {} '{}' (a {} value)", action, KindName(name.kind), name.name,
                      type));
}

void Vm::ThrowOrder(const Value& a, const Value& b) {
  const std::string_view left = TypeName(a.type), right = TypeName(b.type);
  if (left == right) ThrowAt(fmt::format("attempt to compare two {} values", left));
  ThrowAt(fmt::format("attempt to compare {} with {}", left, right));
}

}  // namespace kdb::script
