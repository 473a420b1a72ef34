// Function definitions, and the statements without a body.
#include <algorithm>
#include <memory>
#include <utility>

#include "pkg/script/parser.h"

namespace kdb::script {

void Parser::FunctionStatement() {
  const int line = lexer_.line();
  lexer_.Next();
  const std::string_view name = ExpectName();
  values().PushVariable(name, variables().Resolve(name));
  bool method = false;
  while (!method && (token() == '.' || token() == ':')) {
    method = token() == ':';
    NamedField();
  }
  FunctionBody(method, line);
  values().Assign();
  code().SetLine(line);
}

void Parser::LocalStatement() {
  const bool is_function = Accept(kFunctionWord);
  variables().Declare(ExpectName());
  if (is_function) {
    variables().Reveal();  // it may call itself
    FunctionBody(false, lexer_.line());
    return values().Append();
  }
  int names = 1;
  for (; Accept(','); ++names) variables().Declare(ExpectName());
  FillUp(Accept('=') ? ExpressionList() : 0, names);
  variables().Reveal();
}

void Parser::FillUp(int given, int wanted) {
  const int missing = wanted - given;
  if (given > 0 && values().HasManyValues()) return values().AppendMany(std::max(missing + 1, 0));
  if (given > 0) values().Append();
  if (missing > 0) {
    const int first = values().free_register();
    values().UseRegisters(first + missing);
    code().Emit(Op::kLoadNil, first, first + missing - 1);
  }
}

void Parser::ReturnStatement() {
  lexer_.Next();
  const int first = values().free_register();
  const int count = EndsBlock(token()) || token() == ';' ? 0 : ExpressionList();
  if (count == 0) {
    code().Emit(Op::kReturn);
  } else if (count == 1 && !values().HasManyValues()) {
    code().Emit(Op::kReturn, values().AsRegister(), 1);
    values().Pop();
  } else {
    if (count == 1 && values().IsCall()) values().MakeTailCall();
    code().Emit(Op::kReturn, first, AppendAll() ? kOpen : count);
  }
}

void Parser::CallOrAssignment() {
  Chain();
  if (values().IsCall()) return values().AppendMany(0);
  int targets = 1;
  for (;; ++targets) {
    if (!values().IsAssignable()) lexer_.Fail("syntax error");
    values().AddTarget();
    if (!Accept(',')) break;
    Chain();
  }
  Expect('=');
  const int first = values().free_register();
  const int given = ExpressionList();
  if (given == targets) {
    values().Assign();  // the last value needs no register
    --targets;
  } else {
    FillUp(given, targets);
  }
  while (targets-- > 0) values().AssignFrom(first + targets);
}

void Parser::FunctionBody(bool method, int line) {
  auto prototype = std::make_unique<Prototype>();
  prototype->program = &program_;
  Function function(function_, lexer_, *prototype, line);
  Function* const outer = std::exchange(function_, &function);
  Parameters(method);
  Statements();
  ExpectClosing(kEnd, kFunctionWord, line);
  code().Emit(Op::kReturn);
  function_ = outer;
  values().PushResult(Op::kClosure, 0, static_cast<int>(outer->prototype.functions.size()));
  outer->prototype.functions.push_back(std::move(prototype));
}

void Parser::Parameters(bool method) {
  Prototype& prototype = function_->prototype;
  Expect('(');
  if (method) variables().Declare("self");
  for (bool more = token() != ')'; more; more = !prototype.varargs && Accept(',')) {
    if (token() != kName && token() != kDots) lexer_.Fail("<name> or '...' expected");
    prototype.varargs = Accept(kDots);
    variables().Declare(prototype.varargs ? "arg" : ExpectName());
  }
  Expect(')');
  variables().Reveal();
  prototype.needs_arg = prototype.varargs;
  prototype.parameters = static_cast<uint8_t>(variables().visible() - (prototype.varargs ? 1 : 0));
}

}  // namespace kdb::script
