#include <algorithm>
#include <bit>
#include <utility>

#include "pkg/script/parser.h"

namespace kdb::script {
namespace {

constexpr int kItemsAtOnce = 50;

// Section 2.5.6 of the manual, from low to high.
enum Precedence : int {
  kNoOperator,
  kDisjunction,
  kConjunction,
  kComparison,
  kConcatenation,
  kSum,
  kProduct,
  kUnary,
  kExponent,
};

Precedence BinaryPrecedence(int token) {
  if (token == kOr) return kDisjunction;
  if (token == kAnd) return kConjunction;
  if (token == kConcatDots) return kConcatenation;
  if (token == '+' || token == '-') return kSum;
  if (token == '*' || token == '/' || token == '%') return kProduct;
  if (token == '^') return kExponent;
  const bool compares = token == '<' || token == '>' || token == kLessEqualSign ||
                        token == kGreaterEqual || token == kEqualSign || token == kNotEqualSign;
  return compares ? kComparison : kNoOperator;
}

// Whether a waiting operator takes its operand before the next operator can.
bool GoesFirst(int waiting, int next) {
  const bool right_associative = next == kConcatenation || next == kExponent;
  return waiting > next || (waiting == next && !right_associative);
}

// Lua 5.1 rounds a constructor's sizes up to four significant bits. Sizes decide the order of keys.
int RoundedSize(int n) {
  const int unit = std::max(static_cast<int>(std::bit_floor(static_cast<unsigned>(n))) / 8, 1);
  return (n + unit - 1) / unit * unit;
}

}  // namespace

// Dijkstra's shunting yard. The operators below `outer` belong to enclosing expressions.
void Parser::Expression() {
  const size_t outer = operators_.size();
  Nest();
  while (true) {
    while (token() == kNotWord || token() == '-' || token() == '#') {
      operators_.push_back({.token = token(), .precedence = kUnary});
      lexer_.Next();
      Nest();
    }
    Operand();
    WaitingOperator next{.token = token(), .precedence = BinaryPrecedence(token())};
    while (operators_.size() > outer && GoesFirst(operators_.back().precedence, next.precedence)) {
      WaitingOperator& ready = operators_.back();
      ready.precedence == kUnary ? values().Unary(ready.token)
                                 : values().EndBinary(ready.token, ready.skip);
      operators_.pop_back();
      Unnest();
    }
    if (next.precedence == kNoOperator) return Unnest();
    lexer_.Next();
    values().BeginBinary(next.token, next.skip);
    operators_.push_back(std::move(next));
    Nest();
  }
}

int Parser::ExpressionList() {
  for (int count = 1;; ++count) {
    Expression();
    if (!Accept(',')) return count;
    values().Append();
  }
}

void Parser::Operand() {
  using Kind = Constant::Kind;
  const Lexer::Lexeme& lexeme = lexer_.current();
  const int line = lexer_.line();
  if (token() == '{') return TableConstructor();
  if (Accept(kFunctionWord)) return FunctionBody(false, line);
  if (token() == kNumberToken) {
    values().PushConstant({.kind = Kind::kNumber, .number = lexeme.number});
  } else if (token() == kStringToken) {
    values().PushConstant({.kind = Kind::kString, .text = lexeme.text}, lexeme.name);
  } else if (token() == kTrue || token() == kFalse) {
    values().PushConstant({.kind = token() == kTrue ? Kind::kTrue : Kind::kFalse});
  } else if (token() == kNilWord) {
    values().PushConstant({});
  } else if (token() == kDots) {
    if (!function_->prototype.varargs) lexer_.Fail("cannot use '...' outside a vararg function");
    function_->prototype.needs_arg = false;
    values().PushVarargs();
  } else {
    return Chain();
  }
  lexer_.Next();
}

void Parser::Chain() {
  if (const int line = lexer_.line(); Accept('(')) {
    Expression();
    ExpectClosing(')', '(', line);
    values().Read();
  } else {
    if (token() != kName) lexer_.Fail("unexpected symbol");
    const std::string_view name = lexer_.current().name;
    values().PushVariable(name, variables().Resolve(name));
    lexer_.Next();
  }
  while (true) {
    if (token() == '.') {
      NamedField();
    } else if (token() == '[') {
      values().AsRegister();
      BracketedKey();
      values().Index();
    } else if (token() == ':' || token() == '(' || token() == '{' || token() == kStringToken) {
      Arguments();
    } else {
      return;
    }
  }
}

// At the '.' or ':' before the name.
void Parser::NamedField() {
  values().AsRegister();
  lexer_.Next();
  values().PushString(ExpectName());
  values().Index();
}

void Parser::BracketedKey() {
  Expect('[');
  Expression();
  values().Read();
  Expect(']');
}

// Reads a method's name too, if there is one.
void Parser::Arguments() {
  if (Accept(':')) {
    values().Method(ExpectName());
  } else {
    values().AsTemporary();
  }
  const int line = lexer_.line();
  bool any = true;
  if (token() == '{' || token() == kStringToken) {
    Operand();
  } else {
    if (token() != '(') lexer_.Fail("function arguments expected");
    if (line != lexer_.last_line()) lexer_.Fail("ambiguous syntax (function call x new statement)");
    lexer_.Next();
    any = token() != ')';
    if (any) ExpressionList();
    ExpectClosing(')', '(', line);
  }
  values().Call(any && AppendAll(), line);
}

bool Parser::AppendAll() {
  const bool open = values().HasManyValues();
  open ? values().AppendMany(kOpen) : values().Append();
  return open;
}

// Items without a key collect in the registers above the table, and are stored in batches.
void Parser::TableConstructor() {
  const int line = lexer_.line();
  const int creation = values().PushResult(Op::kNewTable);
  const int table = values().AsTemporary();
  int stored = 0, keyed = 0;
  const auto collected = [&] { return values().free_register() - table - 1; };
  const auto store = [&](bool open) {
    code().Emit(Op::kSetList, table, open ? kOpen : collected(), stored);
    stored += collected() - (open ? 1 : 0);
    values().UseRegisters(table + 1);
  };
  bool ends_with_item = false;  // which gives all its values, so it stays on the operand stack
  lexer_.Next();
  for (bool more = token() != '}'; more;) {
    const bool is_item = token() != '[' && (token() != kName || lexer_.Peek() != '=');
    is_item ? Expression() : KeyedField(table);
    keyed += is_item ? 0 : 1;
    more = (Accept(',') || Accept(';')) && token() != '}';
    ends_with_item = is_item && !more;
    if (is_item && more) values().Append();
    if (more && collected() == kItemsAtOnce) store(false);
  }
  ExpectClosing('}', '{', line);
  const bool open = ends_with_item && AppendAll();
  if (collected() > 0) store(open);
  code().at(creation).b = static_cast<uint16_t>(std::min(RoundedSize(stored), kOpen));
  code().at(creation).c = RoundedSize(keyed);
}

void Parser::KeyedField(int table) {
  token() == kName ? values().PushString(ExpectName()) : BracketedKey();
  Expect('=');
  const int key = values().AsOperand();
  Expression();
  code().Emit(Op::kSetIndex, table, key, values().AsOperand());
  values().Pop();
  values().Pop();
}

}  // namespace kdb::script
