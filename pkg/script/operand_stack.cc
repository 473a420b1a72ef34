#include "pkg/script/operand_stack.h"

#include <algorithm>
#include <iterator>
#include <string>
#include <utility>

namespace kdb::script {
namespace {

constexpr int kMaxRegisters = 250;

struct BinaryInstruction {
  int token;
  Op op;
  bool mirrored = false;  // a > b is b < a
};
constexpr BinaryInstruction kBinaryInstructions[] = {
    {'+', Op::kAdd},
    {'-', Op::kSubtract},
    {'*', Op::kMultiply},
    {'/', Op::kDivide},
    {'%', Op::kModulo},
    {'^', Op::kPower},
    {kEqualSign, Op::kEqual},
    {kNotEqualSign, Op::kNotEqual},
    {'<', Op::kLess},
    {'>', Op::kLess, true},
    {kLessEqualSign, Op::kLessEqual},
    {kGreaterEqual, Op::kLessEqual, true},
};

bool IsFalsy(const Constant& constant) {
  return constant.kind == Constant::Kind::kNil || constant.kind == Constant::Kind::kFalse;
}

}  // namespace

void OperandStack::UseRegisters(int count) {
  if (count > kMaxRegisters) lexer_.Fail("function or expression too complex");
  free_ = count;
  prototype_.registers = std::max(prototype_.registers, static_cast<uint8_t>(count));
}

OperandStack::Entry& OperandStack::Push(Form form, int index) {
  entries_.push_back({.form = form, .floor = free_, .index = index});
  return top();
}

void OperandStack::Pop() {
  free_ = top().floor;
  entries_.pop_back();
}

void OperandStack::PushConstant(Constant constant, std::string_view spelling) {
  Entry& entry = Push(Form::kConstant);
  entry.constant = std::move(constant);
  entry.name.name = spelling;
}

void OperandStack::PushString(std::string_view text) {
  PushConstant({.kind = Constant::Kind::kString, .text = std::string(text)}, text);
}

void OperandStack::PushVariable(std::string_view name, std::optional<UpvalueSource> source) {
  using Kind = OperandName::Kind;
  if (!source.has_value()) {
    const int index = code_.IndexOf({.kind = Constant::Kind::kString, .text = std::string(name)});
    Push(Form::kGlobal, index).name.kind = Kind::kGlobal;
  } else if (source->in_stack) {
    Push(Form::kLocal, source->index).name.kind = Kind::kLocal;
  } else {
    Push(Form::kUpvalue, source->index).name.kind = Kind::kUpvalue;
  }
  top().name.name = name;
}

void OperandStack::PushVarargs() { Push(Form::kVarargs, code_.Emit(Op::kVarargs, 0, 1)); }

int OperandStack::PushResult(Op op, int b, int c) {
  Push(Form::kResult);
  return code_.Emit(op, 0, b, c);
}

void OperandStack::BecomeResult() {
  Pop();
  Push(Form::kResult);
}

bool OperandStack::IsNumber() const {
  return top().form == Form::kConstant && top().constant.kind == Constant::Kind::kNumber;
}

void OperandStack::Read() {
  Entry& entry = top();
  const Form form = entry.form;
  if (form == Form::kConstant || form == Form::kOperand) return;
  if (form == Form::kLocal || form == Form::kCall) {
    if (form == Form::kCall) entry.index = entry.floor;
    entry.form = Form::kOperand;
    return;
  }
  if (form == Form::kUpvalue) code_.Emit(Op::kGetUpvalue, 0, entry.index);
  if (form == Form::kGlobal) code_.Emit(Op::kGetGlobal, 0, 0, entry.index);
  if (form == Form::kField) {
    code_.Emit(Op::kGetIndex, 0, entry.index, entry.key);
    code_.Describe(entry.index, entry.table_name);
  }
  entry.form = Form::kResult;
  free_ = entry.floor;
}

void OperandStack::WriteTo(int target) {
  Read();
  Entry& entry = top();
  if (entry.form == Form::kResult) {
    code_.last().a = static_cast<uint8_t>(target);
  } else if (entry.form == Form::kOperand) {
    if (entry.index != target) code_.Emit(Op::kMove, target, entry.index);
  } else if (entry.constant.kind == Constant::Kind::kNil) {
    code_.Emit(Op::kLoadNil, target, target);
  } else {
    code_.Emit(Op::kLoad, target, 0, code_.IndexOf(entry.constant));
  }
  entry.form = Form::kOperand;
  entry.index = target;
}

int OperandStack::AsTemporary() {
  const int target = top().floor;
  WriteTo(target);
  UseRegisters(target + 1);
  return target;
}

int OperandStack::AsRegister() {
  Read();
  return top().form == Form::kOperand ? top().index : AsTemporary();
}

int OperandStack::AsOperand() {
  Entry& entry = top();
  if (entry.form != Form::kConstant) return AsRegister();
  entry.index = kFirstConstant + code_.IndexOf(entry.constant);
  if (entry.index >= kOpen) return AsTemporary();  // too large for an instruction's field b
  entry.form = Form::kOperand;
  return entry.index;
}

void OperandStack::Append() {
  AsTemporary();
  entries_.pop_back();
}

void OperandStack::AppendMany(int count) {
  const int first = top().floor;
  Instruction& producer = code_.at(top().index);
  if (IsCall()) {
    producer.c = count;
  } else {
    producer.a = static_cast<uint8_t>(first);
    producer.b = static_cast<uint16_t>(count);
  }
  entries_.pop_back();
  UseRegisters(first + (count == kOpen ? 1 : std::max(count, 1)));
}

void OperandStack::Unary(int token) {
  Constant& constant = top().constant;
  if (token == '-' && IsNumber()) {
    constant.number = -constant.number;
  } else if (token == kNotWord && top().form == Form::kConstant) {
    constant = {.kind = IsFalsy(constant) ? Constant::Kind::kTrue : Constant::Kind::kFalse};
  } else {
    const int operand = AsRegister();
    code_.Emit(token == '-' ? Op::kNegate : token == '#' ? Op::kLength : Op::kNot, 0, operand);
    if (token != kNotWord) code_.Describe(operand, top().name);
    BecomeResult();
  }
}

void OperandStack::BeginBinary(int token, Label& skip) {
  if (token == kAnd || token == kOr) {
    // Whichever operand is the result ends up in this register.
    code_.Jump(skip, token == kAnd ? Op::kJumpUnless : Op::kJumpIf, AsTemporary());
    Pop();
  } else if (token == kConcatDots) {
    AsTemporary();
  } else if (!IsNumber()) {
    AsOperand();
  }
}

void OperandStack::EndBinary(int token, Label& skip) {
  if (token == kConcatDots) return Concatenate();
  if (token == kAnd || token == kOr) {
    AsTemporary();
    top().name = {};
    return code_.Bind(skip);
  }
  const int right = AsOperand();
  int left = below().index;
  if (below().form == Form::kConstant) {  // a number waits until now
    PushConstant(below().constant);
    left = AsOperand();
    Pop();
  }
  const auto [_, op, mirrored] =
      *std::find_if(std::begin(kBinaryInstructions), std::end(kBinaryInstructions),
                    [&](const BinaryInstruction& row) { return row.token == token; });
  code_.Emit(op, 0, mirrored ? right : left, mirrored ? left : right);
  if (op <= Op::kPower) {  // only errors of arithmetic name their operands
    code_.Describe(left, below().name);
    code_.Describe(right, top().name);
  }
  Pop();
  BecomeResult();
}

// `..` associates to the right, so a chain grows into one instruction from its end.
void OperandStack::Concatenate() {
  if (top().form != Form::kResult || code_.last().op != Op::kConcat) {
    const int last = AsTemporary();
    code_.Emit(Op::kConcat, 0, 0, last);
    code_.Describe(last, top().name);
  }
  Pop();
  code_.last().b = static_cast<uint16_t>(top().index);
  code_.Describe(top().index, top().name);
  BecomeResult();
}

void OperandStack::Index() {
  const bool spelled =
      top().form == Form::kConstant && top().constant.kind == Constant::Kind::kString;
  Entry& field = below();
  field.form = Form::kField;
  field.table_name = field.name;
  field.name = {.kind = OperandName::Kind::kField, .name = spelled ? top().name.name : "?"};
  field.key = AsOperand();
  entries_.pop_back();  // the field keeps the key's register
}

void OperandStack::Method(std::string_view name) {
  const int object = AsRegister(), method = top().floor;
  UseRegisters(method + 2);
  PushString(name);
  code_.Emit(Op::kSelf, method, object, AsOperand());
  Pop();
  code_.Describe(object, top().name);
  top().index = method;
  top().name = {.kind = OperandName::Kind::kMethod, .name = name};
}

void OperandStack::Call(bool open, int line) {
  const int function = top().floor;
  const int call = code_.Emit(Op::kCall, function, open ? kOpen : free_ - function - 1, 1);
  code_.SetLine(line);
  code_.Describe(function, top().name);
  Pop();
  Push(Form::kCall, call);
  UseRegisters(function + 1);
}

void OperandStack::JumpIfFalse(Label& target) {
  if (top().form == Form::kConstant) {
    if (IsFalsy(top().constant)) code_.Jump(target);
  } else if (top().form == Form::kResult && code_.last().op == Op::kNot) {
    code_.Jump(target, Op::kJumpIf, code_.Retract().b);
  } else {
    code_.Jump(target, Op::kJumpUnless, AsRegister());
  }
  Pop();
}

void OperandStack::Assign() {
  const Entry& target = below();
  if (target.form == Form::kLocal) {
    WriteTo(target.index);
  } else if (target.form == Form::kField) {
    code_.Emit(Op::kSetIndex, target.index, target.key, AsOperand());
    code_.Describe(target.index, target.table_name);
  } else if (target.form == Form::kUpvalue) {
    code_.Emit(Op::kSetUpvalue, AsRegister(), target.index);
  } else {
    code_.Emit(Op::kSetGlobal, AsRegister(), 0, target.index);
  }
  Pop();
  Pop();
  read_by_targets_.reset();
}

void OperandStack::AssignFrom(int from) {
  Push(Form::kOperand, from);
  Assign();
}

void OperandStack::AddTarget() {
  const int index = top().index;
  if (top().form == Form::kField) {
    read_by_targets_.set(static_cast<size_t>(index));
    if (top().key < kFirstConstant) read_by_targets_.set(static_cast<size_t>(top().key));
  }
  if (top().form != Form::kLocal || !read_by_targets_[static_cast<size_t>(index)]) return;
  read_by_targets_.reset(static_cast<size_t>(index));
  const int copy = free_;
  code_.Emit(Op::kMove, copy, index);
  UseRegisters(copy + 1);
  for (Entry& entry : entries_) {
    if (entry.form != Form::kField) continue;
    if (entry.index == index) entry.index = copy;
    if (entry.key == index) entry.key = copy;
  }
}

}  // namespace kdb::script
