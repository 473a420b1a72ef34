// Operators on values that are not what they are mostly used for: metamethods and conversions.
#include <cmath>
#include <cstring>

#include "pkg/script/number.h"
#include "pkg/script/text/parse_number.h"
#include "pkg/script/vm.h"

namespace kdb::script {
namespace {

constexpr int kMaxIndexChain = 100;
constexpr std::string_view kReadonly = "Attempt to modify a readonly table";

bool IsText(const Value& value) { return value.is_string() || value.is_number(); }

}  // namespace

Value Vm::Metamethod(const Value& object, String* event) const {
  const Table* metatable = object.is_table()    ? object.table->metatable
                           : object.is_string() ? shared_.string_metatable
                                                : nullptr;
  return metatable == nullptr ? Value() : metatable->Get(heap_, event);
}

Value Vm::Index(Value object, Value key, int operand) {
  for (int i = 0; i < kMaxIndexChain; ++i) {
    if (object.is_table()) {
      const Value& found = object.table->Get(heap_, key);
      if (!found.is_nil() || object.table->metatable == nullptr) return found;
    }
    const Value handler = Metamethod(object, shared_.index);
    if (handler.is_nil()) {
      if (object.is_table()) return handler;
      ThrowType(object, "index", operand);
    }
    if (handler.is_function()) return Call(handler, object, key);
    meter().Pay(Cost::kMetatableHop);
    object = handler;
    operand = kNoOperand;
  }
  ThrowAt("loop in gettable");
}

void Vm::SetIndex(Value object, Value key, Value value, int operand) {
  for (int i = 0; i < kMaxIndexChain; ++i) {
    if (object.is_table()) {
      Table* table = object.table;
      if (table->readonly) ThrowAt(kReadonly);
      if (table->metatable == nullptr || !table->Get(heap_, key).is_nil() ||
          table->metatable->Get(heap_, shared_.new_index).is_nil()) {
        return RawSet(table, key, value);
      }
    }
    const Value handler = Metamethod(object, shared_.new_index);
    if (handler.is_nil()) ThrowType(object, "index", operand);
    if (handler.is_function()) {
      for (const Value& pushed : {handler, object, key, value}) Push(pushed);
      return Call(3, 0);
    }
    meter().Pay(Cost::kMetatableHop);
    object = handler;
    operand = kNoOperand;
  }
  ThrowAt("loop in settable");
}

void Vm::RawSet(Table* table, const Value& key, const Value& value) {
  if (table->readonly) ThrowAt(kReadonly);
  if (key.is_nil()) ThrowAt("table index is nil");
  if (key.is_number() && std::isnan(key.number)) ThrowAt("table index is NaN");
  const Value copy = value;
  *table->Slot(heap_, key) = copy;
}

bool Vm::ToNumber(const Value& value, double* number) const {
  if (value.is_number()) {
    *number = value.number;
    return true;
  }
  if (!value.is_string()) return false;
  meter().Pay(Cost::kNumeral, value.string->size);
  if (!ParseNumber(value.string->data(), number)) return false;
  if (!IsShortInteger(*number)) meter().Pay(Cost::kParsingFraction);
  return true;
}

Value Vm::ArithmeticOf(Op op, Value a, Value b, int operand_a, int operand_b) {
  double x = 0, y = 0;
  const bool a_is_number = ToNumber(a, &x);
  if (a_is_number && ToNumber(b, &y)) {
    if (op == Op::kNegate) return -x;
    if (op == Op::kPower) meter().Pay(Cost::kPower);
    return Arithmetic(op, x, y, MathOf(apply_level));
  }
  String* event = op == Op::kNegate
                      ? shared_.negate
                      : shared_.arithmetic[static_cast<size_t>(op) - static_cast<size_t>(Op::kAdd)];
  Value handler = Metamethod(a, event);
  if (handler.is_nil()) handler = Metamethod(b, event);
  if (!handler.is_nil()) return Call(handler, a, b);
  if (a_is_number) ThrowType(b, "perform arithmetic on", operand_b);
  ThrowType(a, "perform arithmetic on", operand_a);
}

Value Vm::LengthOf(const Value& value, int operand) {
  if (value.is_table()) return static_cast<double>(value.table->Length(heap_));
  if (value.is_string()) return static_cast<double>(value.string->size);
  ThrowType(value, "get length of", operand);
}

// From the right, as many at once as are texts.
void Vm::Concatenate(uint32_t first, uint32_t last) {
  while (last > first) {
    const Value a = thread_->stack[last - 1], b = thread_->stack[last];
    if (IsText(a) && IsText(b)) {
      last = JoinTexts(first, last);
      continue;
    }
    Value handler = Metamethod(a, shared_.concat);
    if (handler.is_nil()) handler = Metamethod(b, shared_.concat);
    if (handler.is_nil()) {
      const uint32_t wrong = IsText(a) ? last : last - 1;
      ThrowType(thread_->stack[wrong], "concatenate", static_cast<int>(wrong - frame().base));
    }
    const Value joined = Call(handler, a, b);
    thread_->stack[--last] = joined;
  }
}

// Returns where the joined text is.
uint32_t Vm::JoinTexts(uint32_t first, uint32_t last) {
  Value* const stack = thread_->stack;
  uint32_t begin = last + 1;
  size_t size = 0;
  for (; begin > first && IsText(stack[begin - 1]); --begin) {
    Value& value = stack[begin - 1];
    if (value.is_number()) value = heap_.Intern(Print(value));
    size += value.string->size;
  }
  meter().Pay(Cost::kJoining, last + 1 - begin);
  String* draft = heap_.Draft(size);
  char* at = draft->data();
  for (uint32_t i = begin; i <= last; ++i) {
    std::memcpy(at, stack[i].string->data(), stack[i].string->size);
    at += stack[i].string->size;
  }
  stack[begin] = heap_.InternDraft(draft);
  return begin;
}

bool Vm::CompareBy(String* event, Value a, Value b, bool* result) {
  const Value handler = Metamethod(a, event);
  if (handler.is_nil() || !RawEqual(handler, Metamethod(b, event))) return false;
  *result = Call(handler, a, b).truthy();
  return true;
}

bool Vm::Equal(Value a, Value b) {
  if (RawEqual(a, b)) return true;
  if (!a.is_table() || !b.is_table()) return false;
  bool equal = false;
  return CompareBy(shared_.equal, a, b, &equal) && equal;
}

bool Vm::Less(Value a, Value b) {
  if (a.type == b.type && a.is_number()) return a.number < b.number;
  if (a.type == b.type && a.is_string()) {
    meter().Pay(Cost::kComparing, std::min(a.string->size, b.string->size));
    return a.string->view() < b.string->view();
  }
  bool less = false;
  if (a.type != b.type || !CompareBy(shared_.less, a, b, &less)) ThrowOrder(a, b);
  return less;
}

bool Vm::LessOrEqual(Value a, Value b) {
  if (a.type == b.type && a.is_number()) return a.number <= b.number;
  if (a.type == b.type && a.is_string()) return !Less(b, a);
  bool less = false;
  if (a.type != b.type) ThrowOrder(a, b);
  if (CompareBy(shared_.less_or_equal, a, b, &less)) return less;
  if (!CompareBy(shared_.less, b, a, &less)) ThrowOrder(a, b);
  return !less;
}

void Vm::PrepareFor(Value* loop) {
  constexpr std::string_view kNames[] = {"initial value", "limit", "step"};
  for (int i : {0, 1, 2}) {
    double number = 0;
    if (!ToNumber(loop[i], &number)) {
      ThrowAt("'for' " + std::string(kNames[i]) + " must be a number");
    }
    loop[i] = number;
  }
  loop[0].number -= loop[2].number;
}

void Vm::SetList(Table* table, uint32_t first, uint32_t count, uint32_t stored) {
  if (stored + count > table->array_size) table->Resize(heap_, stored + count, table->node_count);
  SpendOnValues(count);
  for (uint32_t i = 0; i < count; ++i) table->array[stored + i] = thread_->stack[first + i];
}

std::string Vm::Print(const Value& value) const {
  if (value.is_number()) {
    SpendOnPrinting(value.number);
  } else if (value.is_string()) {
    meter().Pay(Cost::kScanning, value.string->size);
  } else if (value.has_object()) {
    meter().Pay(Cost::kPrintf);
  }
  return ToText(value);
}

std::string Vm::ToText(const Value& value) {
  switch (value.type) {
    case Type::kNil:
      return "nil";
    case Type::kBoolean:
      return value.boolean ? "true" : "false";
    case Type::kNumber:
      return FormatNumber(value.number);
    case Type::kString:
      return std::string(value.string->view());
    case Type::kUserdata:
      return "userdata: (nil)";
    default: {
      // Redis shows an address. This is the same on every replica.
      char text[32];
      const int size = std::snprintf(text, sizeof(text), "%s: 0x%08x", TypeName(value.type).data(),
                                     value.object->id * 16);
      return {text, static_cast<size_t>(size)};
    }
  }
}

}  // namespace kdb::script
