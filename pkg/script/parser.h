// Compiles Lua 5.1 in one pass (Reference Manual, section 8). Open blocks and waiting operators are
// kept on explicit stacks; only brackets and function bodies recurse.
//
// The order of calls to the lexer and the code generator matters: it decides the line of each
// instruction, and the token that an error names.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "pkg/script/assembler.h"
#include "pkg/script/operand_stack.h"
#include "pkg/script/program.h"
#include "pkg/script/text/lexer.h"
#include "pkg/script/variables.h"

namespace kdb::script {

// Throws SyntaxError. For one text.
class Parser {
 public:
  explicit Parser(Program& program) : program_(program), lexer_(program.source, program.chunk) {}

  void ParseMain();

 private:
  // A statement whose `end` or `until` has not been read yet.
  struct Block {
    int keyword = 0;  // that began it
    int line = 0;
    int outer_locals = 0;  // visible before the statement
    int body_locals = 0;   // visible where the body begins
    bool in_else = false;
    Label start = {};  // of a loop's next round
    Label next = {};   // the next branch of an `if`, or the step of a `for`
    Label exit = {};
    Op step = Op::kFor;  // of a `for`
    int step_line = 0;
  };
  struct Function {
    Function(Function* outer, Lexer& lexer, Prototype& prototype, int line)
        : prototype(prototype),
          code(lexer, prototype),
          variables(outer == nullptr ? nullptr : &outer->variables, lexer, prototype, line),
          values(lexer, code, prototype) {}

    Prototype& prototype;
    Assembler code;
    Variables variables;
    OperandStack values;
    std::vector<Block> blocks;
  };
  struct WaitingOperator {
    int token = 0;
    int precedence = 0;
    Label skip = {};
  };
  // The parser's place after a piece of a statement.
  enum class Place : uint8_t { kBlockStart, kAfterStatement, kAfterLastStatement };

  // --- parser_blocks.cc
  // Reads the statements of a function, up to the token that ends them.
  void Statements();
  Place BeginStatement();
  void BeginBlock();
  void Condition(Label& if_false, int keyword);
  void ForHeader(Block& loop);
  void EnterBody(Block& block);
  Place EndBody();
  void NextBranch(Block& block);
  void EndFor(Block& loop);
  void EndRepeat(Block& loop);
  void EndScope(int first_local);
  void Break();

  // --- parser_statements.cc
  void FunctionStatement();
  void LocalStatement();
  void ReturnStatement();
  void CallOrAssignment();
  // Appends the last of `given` values, then nils or more results until there are `wanted`.
  void FillUp(int given, int wanted);
  // Pushes the closure. `line` is where it begins.
  void FunctionBody(bool method, int line);
  void Parameters(bool method);

  // --- parser_expressions.cc. Each leaves one entry on the operand stack.
  void Expression();
  // Appends all values but the last, and returns how many there are.
  int ExpressionList();
  void Operand();
  // A variable or an expression in parentheses, with any fields and calls after it.
  void Chain();
  void NamedField();
  void BracketedKey();
  void Arguments();
  // Appends all values of the entry, and returns whether their number is open.
  bool AppendAll();
  void TableConstructor();
  void KeyedField(int table);

  // --- parser.cc
  int token() const { return lexer_.token(); }
  static bool EndsBlock(int token) {
    return token == kEnd || token == kElse || token == kElseIf || token == kUntil ||
           token == kEndOfText;
  }
  bool Accept(int expected);
  void Expect(int expected);
  void ExpectClosing(int expected, int opening, int line);
  std::string_view ExpectName();
  [[noreturn]] void FailExpected(int expected);
  // Counts blocks, expressions and waiting operators. The limit protects the processor's stack.
  void Nest();
  void Unnest() { --nesting_; }

  Assembler& code() { return function_->code; }
  Variables& variables() { return function_->variables; }
  OperandStack& values() { return function_->values; }

  Program& program_;
  Lexer lexer_;
  Function* function_ = nullptr;  // the innermost
  std::vector<WaitingOperator> operators_;
  int nesting_ = 0;
};

}  // namespace kdb::script
