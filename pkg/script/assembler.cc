#include "pkg/script/assembler.h"

#include <cstdint>

namespace kdb::script {

int Assembler::Emit(Op op, int a, int b, int c) {
  prototype_.code.push_back({op, static_cast<uint8_t>(a), static_cast<uint16_t>(b), c});
  prototype_.lines.push_back(lexer_.last_line());
  return size() - 1;
}

void Assembler::Jump(Label& target, Op op, int a, int b) {
  const int jump = Emit(op, a, b);
  if (target.position < 0) {
    target.waiting.push_back(jump);
  } else {
    last().c = target.position - size();
  }
}

void Assembler::Bind(Label& label) {
  label.position = size();
  for (const int jump : label.waiting) at(jump).c = label.position - (jump + 1);
  label.waiting.clear();
}

void Assembler::Describe(int operand, const OperandName& name) {
  if (name.kind == OperandName::Kind::kNone || operand >= kFirstConstant) return;
  prototype_.names.push_back({size() - 1, static_cast<uint8_t>(operand), name.kind, name.name});
}

Instruction Assembler::Retract() {
  const Instruction instruction = last();
  prototype_.code.pop_back();
  prototype_.lines.pop_back();
  return instruction;
}

int Assembler::IndexOf(const Constant& constant) {
  const int next = static_cast<int>(prototype_.constants.size());
  const int index =
      constant.kind == Constant::Kind::kString
          ? strings_.try_emplace(constant.text, next).first->second
          : other_constants_.try_emplace({constant.kind, constant.number}, next).first->second;
  if (index == next) prototype_.constants.push_back(constant);
  return index;
}

}  // namespace kdb::script
