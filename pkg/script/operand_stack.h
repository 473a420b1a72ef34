// Generates the code of expressions. The parser drives it like a stack machine, in postfix order:
// `a + 1` is PushVariable, BeginBinary, PushConstant, EndBinary.
//
// An entry says where its value can be had, and costs no instruction until something needs the
// value. Each entry remembers the first register that was free when it was pushed, and popping it
// frees all registers from there on. There is no other register allocation.
#pragma once

#include <bitset>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "pkg/script/assembler.h"
#include "pkg/script/program.h"
#include "pkg/script/text/lexer.h"

namespace kdb::script {

// For one function. Throws SyntaxError when the registers run out. Methods act on the top entry.
class OperandStack {
 public:
  // All outlive it.
  OperandStack(Lexer& lexer, Assembler& code, Prototype& prototype)
      : lexer_(lexer), code_(code), prototype_(prototype) {}

  // --- Registers.
  int free_register() const { return free_; }
  // Takes or frees registers, so that exactly the first `count` are in use.
  void UseRegisters(int count);

  // --- New entries.
  // `spelling` is how errors show a string that is used as a key.
  void PushConstant(Constant constant, std::string_view spelling = {});
  void PushString(std::string_view text);
  // `source` is what Variables::Resolve returned.
  void PushVariable(std::string_view name, std::optional<UpvalueSource> source);
  void PushVarargs();
  // Emits an instruction and returns its position. The user of the value chooses register a.
  int PushResult(Op op, int b = 0, int c = 0);

  // Drops the entry and frees its registers.
  void Pop();

  bool IsAssignable() const { return top().form <= Form::kField; }
  bool IsCall() const { return top().form == Form::kCall; }
  bool HasManyValues() const { return IsCall() || top().form == Form::kVarargs; }

  // --- Getting at the value, from the weakest demand to the strongest.
  // Makes it one value that cannot be assigned to, as parentheses do.
  void Read();
  // Returns a constant's operand or a register.
  int AsOperand();
  // Returns a register, which may be a local's own.
  int AsRegister();
  // Returns the entry's first register, and puts the value there.
  int AsTemporary();

  // --- Lists of values, in consecutive registers. These pop the entry and keep its registers.
  void Append();
  // For a call or `...`: appends `count` values, or all for kOpen.
  void AppendMany(int count);

  // --- Operators. `token` is the operator; `skip` is the same label in both calls.
  void Unary(int token);
  // Comes between the operands.
  void BeginBinary(int token, Label& skip);
  void EndBinary(int token, Label& skip);

  // --- Tables and calls.
  // Replaces a table, which is in a register, and a key by that field.
  void Index();
  // Replaces an object by its method, and appends the object as the first argument.
  void Method(std::string_view name);
  // Replaces a temporary by its call with the appended values. `open`: they end with all values of
  // a call or `...`.
  void Call(bool open, int line);
  void MakeTailCall() { code_.at(top().index).op = Op::kTailCall; }

  // --- Statements.
  // Pops a condition.
  void JumpIfFalse(Label& target);
  // Pops a value and the target below it.
  void Assign();
  // Pops a target, and gives it the value in register `from`.
  void AssignFrom(int from);
  // Call it for each target of an assignment. In `t[i], i = 1, 2`, the first target must see the
  // old i, so it gets a copy.
  void AddTarget();

 private:
  enum class Form : uint8_t {
    kLocal,     // index: its register
    kUpvalue,   // index
    kGlobal,    // index: the constant with its name
    kField,     // index: the table's register; key: an operand
    kConstant,  // constant
    kOperand,   // index: a register, or a constant's operand
    kResult,    // the newest instruction computes it, and has no register a yet
    kCall,      // index: the instruction
    kVarargs,   // index: the instruction
  };
  struct Entry {
    Form form = Form::kConstant;
    int floor = 0;  // its first register
    int index = 0;
    int key = 0;
    Constant constant = {};
    OperandName name = {};        // for errors
    OperandName table_name = {};  // of a kField
  };

  Entry& top() { return entries_.back(); }
  const Entry& top() const { return entries_.back(); }
  Entry& below() { return entries_[entries_.size() - 2]; }
  Entry& Push(Form form, int index = 0);
  bool IsNumber() const;
  // Emits what is still needed to have the value in that register.
  void WriteTo(int target);
  // Replaces the entry by the result of the newest instruction.
  void BecomeResult();
  void Concatenate();

  Lexer& lexer_;
  Assembler& code_;
  Prototype& prototype_;
  std::vector<Entry> entries_;
  int free_ = 0;
  std::bitset<kFirstConstant> read_by_targets_;  // registers, in the current assignment
};

}  // namespace kdb::script
