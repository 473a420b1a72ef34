// Calls, returns and closures.
#include <algorithm>
#include <utility>

#include "pkg/script/native_call.h"
#include "pkg/script/vm.h"

namespace kdb::script {
namespace {

constexpr uint32_t kMaxFrames = 20'000;

}  // namespace

Vm::Vm(Heap& heap, const Shared& shared) : heap_(heap), shared_(shared) {
  globals_ = NewTable(heap);
  globals_->nodes = shared.globals->nodes;
  globals_->node_count = shared.globals->node_count;
  globals_->CopyParts(heap);
  globals_->free = shared.globals->free;
  main_ = NewThread(Value());
  main_->state = Thread::State::kRunning;
  thread_ = main_;
}

Thread* Vm::NewThread(const Value& function) {
  Thread* thread = heap_.Create<Thread>(Kind::kThread);
  EnsureStack(*thread, 2 * kSpare);
  thread->stack[thread->top++] = function;
  return thread;
}

void Vm::EnsureStack(Thread& thread, size_t more) {
  const size_t needed = thread.top + more;
  if (needed <= thread.stack_size) return;
  const size_t size = std::max<size_t>(needed + kSpare, 2 * size_t{thread.stack_size});
  Value* moved = heap_.AllocateArray<Value>(size);
  std::copy_n(thread.stack, thread.stack_size, moved);
  std::fill(moved + thread.stack_size, moved + size, Value());
  for (Upvalue* open = thread.open; open != nullptr; open = open->next_open) {
    open->location = moved + (open->location - thread.stack);
  }
  heap_.ReleaseArray(thread.stack, thread.stack_size);
  thread.stack = moved;
  thread.stack_size = static_cast<uint32_t>(size);
}

void Vm::Push(const Value& value) {
  const Value copy = value;  // which may be in the stack
  EnsureStack(*thread_, 1);
  thread_->stack[thread_->top++] = copy;
}

Value Vm::Argument(int n) const {
  return n <= argument_count() ? thread_->stack[frame().base + static_cast<uint32_t>(n) - 1]
                               : Value();
}

void Vm::Rotate(int n) { std::rotate(&Top(n - 1), &Top(), &Top() + 1); }

void Vm::SetArgumentCount(int n) {
  while (argument_count() < n) Push(Value());
  thread_->top = frame().base + static_cast<uint32_t>(n);
}

Frame& Vm::PushFrame() {
  Thread& thread = *thread_;
  if (thread.frame_count == thread.frame_capacity) {
    if (thread.frame_count >= kMaxFrames) ThrowAt("stack overflow");
    const uint32_t capacity = std::min(std::max(8u, 2 * thread.frame_capacity), kMaxFrames);
    Frame* moved = heap_.AllocateArray<Frame>(capacity);
    std::copy_n(thread.frames, thread.frame_count, moved);
    heap_.ReleaseArray(thread.frames, thread.frame_capacity);
    thread.frames = moved;
    thread.frame_capacity = capacity;
  }
  return thread.frames[thread.frame_count++];
}

Vm::Begun Vm::Begin(uint32_t at, int wanted, uint32_t tail_calls) {
  if (!thread_->stack[at].is_function()) MakeCallable(at);
  Object* function = thread_->stack[at].function;
  if (function->kind == Kind::kNative) {
    return BeginNative(static_cast<Native*>(function), at, wanted);
  }
  BeginClosure(static_cast<Closure*>(function), at, wanted, tail_calls);
  return Begun::kLua;
}

// Something else can have a function that it passes itself to.
void Vm::MakeCallable(uint32_t at) {
  const Value called = thread_->stack[at];
  const Value function = Metamethod(called, shared_.call);
  if (!function.is_function()) {
    const bool by_lua = thread_->frame_count > 0 && frame().next != nullptr;
    ThrowType(called, "call", by_lua ? static_cast<int>(at - frame().base) : kNoOperand);
  }
  Push(Value());
  Value* const stack = thread_->stack;
  std::copy_backward(stack + at, stack + thread_->top - 1, stack + thread_->top);
  stack[at] = function;
}

Vm::Begun Vm::BeginNative(Native* native, uint32_t at, int wanted) {
  meter().Pay(Cost::kNativeCall, thread_->top - at - 1);
  PushFrame() = {.function = native,
                 .next = nullptr,
                 .function_at = at,
                 .base = at + 1,
                 .limit = at + 1,
                 .wanted = wanted,
                 .tail_calls = 0,
                 .from_native = true};
  EnsureStack(*thread_, kSpare);
  const int results = native->run(*this);
  --thread_->frame_count;
  if (results == kYields) {
    thread_->yielded_at = at;
    thread_->yield_wanted = wanted;
    return Begun::kYielded;
  }
  const auto count = static_cast<uint32_t>(results);
  Finish(at, thread_->top - count, count, wanted);
  CheckGarbage();
  return Begun::kDone;
}

void Vm::BeginClosure(Closure* closure, uint32_t at, int wanted, uint32_t tail_calls) {
  const Prototype& prototype = *closure->code->prototype;
  heap_.Touch(closure->id);
  SpendOnValues(prototype.parameters);
  EnsureStack(*thread_, size_t{prototype.registers} + prototype.parameters + kSpare);
  uint32_t base = at + 1;
  if (prototype.varargs) {
    MoveVarargs(prototype, at, &base);
  } else {
    Value* const stack = thread_->stack;
    for (uint32_t i = thread_->top; i < base + prototype.parameters; ++i) stack[i] = Value();
  }
  const uint32_t limit = base + prototype.registers;
  PushFrame() = {.function = closure,
                 .next = prototype.code.data(),
                 .function_at = at,
                 .base = base,
                 .limit = limit,
                 .wanted = wanted,
                 .tail_calls = tail_calls,
                 .from_native = false};
  thread_->top = limit;
}

// The arguments stay below the registers, which begin with copies of those that have a name.
void Vm::MoveVarargs(const Prototype& prototype, uint32_t at, uint32_t* base) {
  const uint32_t first = at + 1, count = thread_->top - first, named = prototype.parameters;
  Value arg;
  if (prototype.needs_arg) arg = ArgTable(first + named, count > named ? count - named : 0);
  Value* const stack = thread_->stack;
  *base = thread_->top;
  for (uint32_t i = 0; i < named; ++i) {
    stack[*base + i] = i < count ? std::exchange(stack[first + i], Value()) : Value();
  }
  stack[*base + named] = arg;
}

Table* Vm::ArgTable(uint32_t first, uint32_t count) {
  Table* table = NewTable(heap_, count, 1);
  SpendOnValues(2 * count);
  for (uint32_t i = 0; i < count; ++i) {
    table->Set(heap_, static_cast<double>(i + 1), thread_->stack[first + i]);
  }
  table->Set(heap_, heap_.Intern("n"), static_cast<double>(count));
  return table;
}

void Vm::Finish(uint32_t at, uint32_t first, uint32_t count, int wanted) {
  Value* const stack = thread_->stack;
  const uint32_t kept = wanted == kAllResults ? count : static_cast<uint32_t>(wanted);
  const uint32_t moved = std::min(kept, count);
  SpendOnValues(kept);
  std::copy(stack + first, stack + first + moved, stack + at);
  std::fill(stack + at + moved, stack + at + kept, Value());
  thread_->top = at + kept;
}

void Vm::CallAt(uint32_t at, int wanted) {
  const NativeCall call(*this);
  meter().Pay(Cost::kNestedCall);
  if (Begin(at, wanted) != Begun::kLua) return;
  frame().from_native = true;
  Execute();
}

void Vm::Call(int arguments, int results) {
  CallAt(thread_->top - static_cast<uint32_t>(arguments) - 1, results);
}

Value Vm::Call(Value function, Value a, Value b) {
  Push(function);
  Push(a);
  Push(b);
  Call(2, 1);
  const Value result = Top();
  Pop(1);
  return result;
}

uint32_t Vm::NativeFramesAbove(uint32_t frames) const {
  return static_cast<uint32_t>(std::count_if(thread_->frames + frames,
                                             thread_->frames + thread_->frame_count,
                                             [](const Frame& left) { return left.from_native; }));
}

void Vm::Unwind(uint32_t frames, uint32_t top) {
  CloseUpvalues(thread_->stack + top);
  thread_->frame_count = frames;
  thread_->top = top;
}

bool Vm::ProtectedCall(int arguments, int results, const Value& handler) {
  const uint32_t at = thread_->top - static_cast<uint32_t>(arguments) - 1;
  const uint32_t frames = thread_->frame_count;
  Value value;
  try {
    CallAt(at, results);
    return true;
  } catch (const ScriptError& error) {
    value = error.value;
  }
  meter().Pay(Cost::kCatch, NativeFramesAbove(frames));
  if (!handler.is_nil()) {
    const uint32_t failed_frames = thread_->frame_count;
    try {
      Push(handler);
      Push(value);
      Call(1, 1);
      value = Top();
    } catch (const ScriptError&) {
      meter().Pay(Cost::kUnwinding, kFramesOfThrow + NativeFramesAbove(failed_frames));
      value = heap_.Intern("error in error handling");
    }
  }
  Unwind(frames, at);
  Push(value);
  return false;
}

Upvalue* Vm::FindUpvalue(Value* location) {
  Upvalue** link = &thread_->open;
  uint32_t passed = 0;
  for (; *link != nullptr && (*link)->location > location; ++passed) link = &(*link)->next_open;
  SpendOnValues(passed);
  if (*link != nullptr && (*link)->location == location) return *link;
  Upvalue* made = heap_.Create<Upvalue>(Kind::kUpvalue);
  made->location = location;
  made->owner = thread_;
  made->next_open = *link;
  return *link = made;
}

void Vm::CloseUpvalues(const Value* from) {
  while (thread_->open != nullptr && thread_->open->location >= from) {
    Upvalue* upvalue = std::exchange(thread_->open, thread_->open->next_open);
    upvalue->closed = *upvalue->location;
    upvalue->location = &upvalue->closed;
    upvalue->owner = nullptr;
  }
}

Closure* Vm::NewClosure(Code* code, Closure* around, const Value* base) {
  const std::vector<UpvalueSource>& sources = code->prototype->upvalues;
  auto* closure = heap_.Create<Closure>(Kind::kClosure, sources.size() * sizeof(Upvalue*));
  closure->code = code;
  SpendOnValues(static_cast<uint32_t>(sources.size()));
  for (size_t i = 0; i < sources.size(); ++i) {
    closure->upvalues()[i] = sources[i].in_stack
                                 ? FindUpvalue(const_cast<Value*>(base) + sources[i].index)
                                 : around->upvalues()[sources[i].index];
  }
  return closure;
}

Code* Vm::NewCode(const Prototype& prototype) {
  static_assert(sizeof(Code) == 24, "scripts pay for it, so it belongs to the apply level");
  Code* code = heap_.AllocateArray<Code>(1);
  const size_t constants = prototype.constants.size(), functions = prototype.functions.size();
  *code = {&prototype, heap_.AllocateArray<Value>(constants),
           heap_.AllocateArray<Code*>(functions)};
  std::fill_n(code->functions, functions, nullptr);
  std::fill_n(code->constants, constants, Value());
  codes_.push_back(code);
  for (size_t i = 0; i < constants; ++i) {
    const Constant& constant = prototype.constants[i];
    if (constant.kind == Constant::Kind::kString) {
      code->constants[i] = heap_.Intern(constant.text);
    } else if (constant.kind == Constant::Kind::kNumber) {
      code->constants[i] = constant.number;
    } else if (constant.kind != Constant::Kind::kNil) {
      code->constants[i] = Value::Boolean(constant.kind == Constant::Kind::kTrue);
    }
  }
  return code;
}

Closure* Vm::Load(const Program& program) {
  heap_.Reserve(ProgramBytes(program.source.size()));
  return NewClosure(NewCode(program.main), nullptr, nullptr);
}

void Vm::LoadInnerFunctions() {
  // NOLINTNEXTLINE(modernize-loop-convert): NewCode adds to codes_
  for (size_t i = 0; i < codes_.size(); ++i) {
    const Code& code = *codes_[i];
    for (size_t n = 0; n < code.prototype->functions.size(); ++n) {
      if (code.functions[n] == nullptr) code.functions[n] = NewCode(*code.prototype->functions[n]);
    }
  }
}

}  // namespace kdb::script
