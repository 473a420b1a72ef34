// The loop over statements, and the statements that have a body.
#include <algorithm>
#include <utility>

#include "pkg/script/parser.h"

namespace kdb::script {
namespace {

// A `for` keeps its state in three locals without a name.
constexpr int kLoopState = 3;

bool IsLoop(int keyword) { return keyword == kWhile || keyword == kForWord || keyword == kRepeat; }

}  // namespace

void Parser::Statements() {
  Nest();
  for (Place place = Place::kBlockStart;;) {
    if (place != Place::kBlockStart) Accept(';');
    values().UseRegisters(variables().visible());
    if (place != Place::kAfterLastStatement && !EndsBlock(token())) {
      place = BeginStatement();
    } else if (!function_->blocks.empty()) {
      place = EndBody();
    } else {
      return Unnest();
    }
  }
}

Parser::Place Parser::BeginStatement() {
  if (token() == kIf || token() == kDo || IsLoop(token())) {
    BeginBlock();
    return Place::kBlockStart;
  }
  if (token() == kReturnWord || token() == kBreak) {
    token() == kBreak ? Break() : ReturnStatement();
    return Place::kAfterLastStatement;
  }
  if (token() == kFunctionWord) {
    FunctionStatement();
  } else if (Accept(kLocal)) {
    LocalStatement();
  } else {
    CallOrAssignment();
  }
  return Place::kAfterStatement;
}

void Parser::BeginBlock() {
  Block block{.keyword = token(), .line = lexer_.line(), .outer_locals = variables().visible()};
  lexer_.Next();
  if (block.keyword == kForWord) ForHeader(block);
  if (IsLoop(block.keyword)) code().Bind(block.start);
  if (block.keyword == kWhile) Condition(block.exit, kDo);
  if (block.keyword == kIf) Condition(block.next, kThen);
  EnterBody(block);
  function_->blocks.push_back(std::move(block));
}

void Parser::Condition(Label& if_false, int keyword) {
  Expression();
  values().JumpIfFalse(if_false);
  Expect(keyword);
}

void Parser::EnterBody(Block& block) {
  block.body_locals = variables().visible();
  Nest();
}

// Reads from the first name to `do`. The loop is entered by a jump to its step, after the body.
void Parser::ForHeader(Block& loop) {
  const std::string_view name = ExpectName();
  const bool numeric = token() == '=';
  if (!numeric && token() != ',' && token() != kIn) lexer_.Fail("'=' or 'in' expected");
  for (int i = 0; i < kLoopState; ++i) variables().Declare({});
  variables().Declare(name);
  if (numeric) {
    loop.step_line = loop.line;
    for (const int separator : {int{'='}, int{','}}) {
      Expect(separator);
      Expression();
      values().Append();
    }
    Accept(',') ? Expression()
                : values().PushConstant({.kind = Constant::Kind::kNumber, .number = 1});
    values().Append();
  } else {
    while (Accept(',')) variables().Declare(ExpectName());
    Expect(kIn);
    loop.step = Op::kForEach;
    loop.step_line = lexer_.line();
    FillUp(ExpressionList(), kLoopState);
  }
  Expect(kDo);
  numeric ? code().Jump(loop.next, Op::kPrepareFor, loop.outer_locals) : code().Jump(loop.next);
  variables().Reveal();
}

// Ends the body of the innermost block, at a token that cannot continue it.
Parser::Place Parser::EndBody() {
  Unnest();
  Block& block = function_->blocks.back();
  if (block.keyword == kRepeat) {
    EndRepeat(block);
  } else {
    EndScope(block.body_locals);
    if (block.keyword == kIf && !block.in_else && (token() == kElseIf || token() == kElse)) {
      NextBranch(block);
      return Place::kBlockStart;
    }
    if (block.keyword == kIf) code().Bind(block.next);
    if (block.keyword == kWhile) code().Jump(block.start);
    if (block.keyword == kForWord) EndFor(block);
    ExpectClosing(kEnd, block.keyword, block.line);
  }
  code().Bind(block.exit);
  function_->blocks.pop_back();
  return Place::kAfterStatement;
}

void Parser::NextBranch(Block& block) {
  code().Jump(block.exit);
  code().Bind(block.next);
  block.next = {};
  block.in_else = token() == kElse;
  lexer_.Next();
  if (!block.in_else) Condition(block.next, kThen);
  EnterBody(block);
}

void Parser::EndFor(Block& loop) {
  const int state = loop.outer_locals;
  const int names = loop.body_locals - state - kLoopState;
  EndScope(state + kLoopState);  // each round has its own variables
  code().Bind(loop.next);
  code().Jump(loop.start, loop.step, state, loop.step == Op::kForEach ? names : 0);
  code().SetLine(loop.step_line);
  variables().Forget(state);
}

// The condition sees the body's locals, so their scope ends after it, on both ways out.
void Parser::EndRepeat(Block& loop) {
  ExpectClosing(kUntil, kRepeat, loop.line);
  Expression();
  if (variables().AnyShared(loop.body_locals)) {
    values().JumpIfFalse(loop.next);
    code().Emit(Op::kCloseUpvalues, loop.body_locals);
    code().Jump(loop.exit);
    code().Bind(loop.next);
    code().Emit(Op::kCloseUpvalues, loop.body_locals);
    code().Jump(loop.start);
  } else {
    values().JumpIfFalse(loop.start);
  }
  variables().Forget(loop.body_locals);
}

void Parser::EndScope(int first_local) {
  if (variables().AnyShared(first_local)) code().Emit(Op::kCloseUpvalues, first_local);
  variables().Forget(first_local);
  values().UseRegisters(first_local);
}

void Parser::Break() {
  lexer_.Next();
  std::vector<Block>& blocks = function_->blocks;
  const auto loop = std::find_if(blocks.rbegin(), blocks.rend(),
                                 [](const Block& block) { return IsLoop(block.keyword); });
  if (loop == blocks.rend()) lexer_.Fail("no loop to break");
  const int first = loop->outer_locals;
  if (variables().AnyShared(first)) code().Emit(Op::kCloseUpvalues, first);
  code().Jump(loop->exit);
}

}  // namespace kdb::script
