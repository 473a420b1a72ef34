// The loop over instructions. One function, because what it keeps in registers is its speed; all
// that is not done in a line or two is elsewhere.
#include <functional>

#include "pkg/script/number.h"
#include "pkg/script/vm.h"

namespace kdb::script {
namespace {

int Wanted(int32_t results) { return results == kOpen ? kAllResults : results; }

}  // namespace

// NOLINTNEXTLINE(readability-function-size): one switch keeps the loop's state in registers
bool Vm::Execute() {
  Thread& thread = *thread_;
  Meter& meter = heap_.meter();
  Frame* frame;
  Closure* closure;
  const Value* constants;
  Value* base;
  const Instruction* next;
  // After anything that may have called a function, or moved the stack.
  auto reload = [&] {
    frame = &thread.frames[thread.frame_count - 1];
    base = thread.stack + frame->base;
  };
  auto enter = [&] {
    reload();
    closure = static_cast<Closure*>(frame->function);
    constants = closure->code->constants;
    next = frame->next;
  };
  auto operand = [&](int32_t x) -> const Value& {
    return x < kFirstConstant ? base[x] : constants[x - kFirstConstant];
  };
  auto arithmetic = [&](const Instruction& i) {
    const Value result = ArithmeticOf(i.op, operand(i.b), operand(i.c), i.b, i.c);
    reload();
    base[i.a] = result;
  };
  auto calculate = [&](const Instruction& i, auto of_numbers) {
    const Value &left = operand(i.b), &right = operand(i.c);
    if (left.is_number() && right.is_number()) [[likely]] {
      base[i.a].SetNumber(of_numbers(left.number, right.number));
    } else {
      arithmetic(i);
    }
  };
  auto compare = [&](const Instruction& i, auto of_numbers, auto of_values) {
    const Value &left = operand(i.b), &right = operand(i.c);
    bool result;
    if (left.is_number() && right.is_number()) [[likely]] {
      result = of_numbers(left.number, right.number);
    } else {
      result = (this->*of_values)(left, right);
      reload();
    }
    base[i.a].SetBoolean(result);
  };
  auto jump_to = [&](const Instruction& i) { next += i.c; };
  enter();
  while (true) {
    const Instruction& i = *next++;
    frame->next = next;
    meter.Pay(i.op);
    switch (i.op) {
      case Op::kMove:
        base[i.a] = base[i.b];
        break;
      case Op::kLoad:
        base[i.a] = constants[i.c];
        break;
      case Op::kLoadNil:
        SpendOnValues(i.b + 1U - i.a);
        for (int r = i.a; r <= i.b; ++r) base[r] = Value();
        break;
      case Op::kGetUpvalue:
        base[i.a] = *closure->upvalues()[i.b]->location;
        break;
      case Op::kSetUpvalue:
        heap_.Change(closure->upvalues()[i.b]);
        *closure->upvalues()[i.b]->location = base[i.a];
        break;
      case Op::kGetGlobal: {
        const Value& known = globals_->Get(heap_, constants[i.c].string);
        if (!known.is_nil()) {
          base[i.a] = known;
          break;
        }
        const Value value = Index(globals_, constants[i.c]);
        reload();
        base[i.a] = value;
        break;
      }
      case Op::kSetGlobal:
        SetIndex(globals_, constants[i.c], base[i.a]);
        reload();
        break;
      case Op::kGetIndex: {
        const Value& object = base[i.b];
        const Value& key = operand(i.c);
        if (object.is_table()) {
          const Value& found = object.table->Get(heap_, key);
          if (!found.is_nil() || object.table->metatable == nullptr) {
            base[i.a] = found;
            break;
          }
        }
        const Value value = Index(object, key, i.b);
        reload();
        base[i.a] = value;
        break;
      }
      case Op::kSetIndex:
        SetIndex(base[i.a], operand(i.b), operand(i.c), i.a);
        reload();
        break;
      case Op::kSelf: {
        const Value object = base[i.b];
        const Value method = Index(object, operand(i.c), i.b);
        reload();
        base[i.a + 1] = object;
        base[i.a] = method;
        break;
      }
      case Op::kNewTable:
        base[i.a] = NewTable(heap_, i.b, static_cast<size_t>(i.c));
        CheckGarbage();
        break;
      case Op::kSetList: {
        const uint32_t first = frame->base + i.a + 1;
        SetList(base[i.a].table, first, i.b == kOpen ? thread.top - first : i.b,
                static_cast<uint32_t>(i.c));
        thread.top = frame->limit;
        break;
      }
      case Op::kAdd:
        calculate(i, std::plus());
        break;
      case Op::kSubtract:
        calculate(i, std::minus());
        break;
      case Op::kMultiply:
        calculate(i, std::multiplies());
        break;
      case Op::kDivide:
        calculate(i, std::divides());
        break;
      case Op::kModulo:
        calculate(i, MathOf(apply_level).modulo);
        break;
      case Op::kPower:
        arithmetic(i);
        break;
      case Op::kNegate: {
        const Value result = ArithmeticOf(i.op, base[i.b], base[i.b], i.b, i.b);
        reload();
        base[i.a] = result;
        break;
      }
      case Op::kNot:
        base[i.a] = Value::Boolean(!base[i.b].truthy());
        break;
      case Op::kLength:
        base[i.a] = LengthOf(base[i.b], i.b);
        break;
      case Op::kConcat: {
        Concatenate(frame->base + i.b, frame->base + static_cast<uint32_t>(i.c));
        reload();
        base[i.a] = base[i.b];
        CheckGarbage();
        break;
      }
      case Op::kEqual:
      case Op::kNotEqual: {
        const bool equal = Equal(operand(i.b), operand(i.c));
        reload();
        base[i.a].SetBoolean(equal == (i.op == Op::kEqual));
        break;
      }
      case Op::kLess:
        compare(i, std::less(), &Vm::Less);
        break;
      case Op::kLessEqual:
        compare(i, std::less_equal(), &Vm::LessOrEqual);
        break;
      case Op::kJump:
        jump_to(i);
        break;
      case Op::kJumpIf:
        if (base[i.a].truthy()) jump_to(i);
        break;
      case Op::kJumpUnless:
        if (!base[i.a].truthy()) jump_to(i);
        break;
      case Op::kCall: {
        const uint32_t at = frame->base + i.a;
        if (i.b != kOpen) thread.top = at + 1 + i.b;
        const Begun begun = Begin(at, Wanted(i.c));
        if (begun == Begun::kYielded) return false;
        if (begun == Begun::kLua) {
          enter();
          break;
        }
        reload();
        if (i.c != kOpen) thread.top = frame->limit;
        break;
      }
      case Op::kTailCall: {
        const uint32_t at = frame->base + i.a;
        if (i.b != kOpen) thread.top = at + 1 + i.b;
        if (!thread.stack[at].is_function()) MakeCallable(at);
        if (thread.stack[at].function->kind == Kind::kClosure) {
          ReplaceFrame(at);
          enter();
          break;
        }
        // A native function's results are returned by the next instruction.
        if (Begin(at, kAllResults) == Begun::kYielded) return false;
        reload();
        break;
      }
      case Op::kReturn: {
        const uint32_t first = frame->base + i.a;
        const uint32_t count = i.b == kOpen ? thread.top - first : i.b;
        if (thread.open != nullptr) CloseUpvalues(base);
        const Frame ended = *frame;
        --thread.frame_count;
        Finish(ended.function_at, first, count, ended.wanted);
        if (ended.from_native) return true;
        enter();
        if (ended.wanted != kAllResults) thread.top = frame->limit;
        break;
      }
      case Op::kPrepareFor:
        PrepareFor(base + i.a);
        jump_to(i);
        break;
      case Op::kFor: {
        Value* const loop = base + i.a;
        const double step = loop[2].number, index = loop[0].number + step;
        if (step > 0 ? index <= loop[1].number : loop[1].number <= index) {
          loop[0].number = index;
          loop[3].SetNumber(index);
          jump_to(i);
        }
        break;
      }
      case Op::kForEach: {
        const uint32_t at = frame->base + i.a + 3;
        std::copy_n(base + i.a, 3, base + i.a + 3);
        thread.top = at + 3;
        CallAt(at, i.b);
        reload();
        thread.top = frame->limit;
        if (base[i.a + 3].is_nil()) break;
        base[i.a + 2] = base[i.a + 3];
        jump_to(i);
        break;
      }
      case Op::kCloseUpvalues:
        CloseUpvalues(base + i.a);
        break;
      case Op::kClosure: {
        Code*& code = closure->code->functions[i.c];
        if (code == nullptr)
          code = NewCode(*closure->code->prototype->functions[static_cast<size_t>(i.c)]);
        base[i.a] = Value::Function(NewClosure(code, closure, base));
        CheckGarbage();
        break;
      }
      case Op::kVarargs: {
        const uint32_t named = closure->code->prototype->parameters;
        const uint32_t first = frame->function_at + 1 + named;
        const uint32_t count = frame->base > first ? frame->base - first : 0;
        const uint32_t wanted = i.b == kOpen ? count : i.b;
        SpendOnValues(wanted);
        EnsureStack(thread, wanted);
        reload();
        for (uint32_t n = 0; n < wanted; ++n) {
          base[i.a + n] = n < count ? thread.stack[first + n] : Value();
        }
        if (i.b == kOpen) thread.top = frame->base + i.a + count;
        break;
      }
    }
  }
}

// Puts the function at `at` with its arguments in place of the running one.
void Vm::ReplaceFrame(uint32_t at) {
  const Frame replaced = frame();
  if (thread_->open != nullptr) CloseUpvalues(thread_->stack + replaced.base);
  const uint32_t count = thread_->top - at;
  SpendOnValues(count);
  std::copy_n(thread_->stack + at, count, thread_->stack + replaced.function_at);
  thread_->top = replaced.function_at + count;
  --thread_->frame_count;
  BeginClosure(static_cast<Closure*>(thread_->stack[replaced.function_at].function),
               replaced.function_at, replaced.wanted, replaced.tail_calls + 1);
  frame().from_native = replaced.from_native;
}

}  // namespace kdb::script
