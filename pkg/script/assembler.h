// Appends instructions and constants to one function's Prototype.
#pragma once

#include <map>
#include <string>
#include <utility>
#include <vector>

#include "pkg/script/program.h"
#include "pkg/script/text/lexer.h"

namespace kdb::script {

// A place in the code. Jumps may refer to it before and after it is bound.
struct Label {
  int position = -1;
  std::vector<int> waiting;  // jumps that were emitted before it was bound
};

class Assembler {
 public:
  // Both outlive it.
  Assembler(const Lexer& lexer, Prototype& prototype) : lexer_(lexer), prototype_(prototype) {}

  // Returns the instruction's position. It gets the line of the last token that was consumed.
  int Emit(Op op, int a = 0, int b = 0, int c = 0);
  // Emits an instruction whose operand c is the distance to `target`.
  void Jump(Label& target, Op op = Op::kJump, int a = 0, int b = 0);
  // Puts the label at the next instruction.
  void Bind(Label& label);
  Instruction& at(int position) { return prototype_.code[static_cast<size_t>(position)]; }

  // These change the newest instruction.
  Instruction& last() { return prototype_.code.back(); }
  void SetLine(int line) { prototype_.lines.back() = line; }
  // Records how errors name its operand. Ignores constants and values without a name.
  void Describe(int operand, const OperandName& name);
  Instruction Retract();

  // Equal constants share an index.
  int IndexOf(const Constant& constant);

 private:
  int size() const { return static_cast<int>(prototype_.code.size()); }

  const Lexer& lexer_;
  Prototype& prototype_;
  std::map<std::string, int> strings_;
  std::map<std::pair<Constant::Kind, double>, int> other_constants_;
};

}  // namespace kdb::script
