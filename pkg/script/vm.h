// Executes compiled functions. A script's run has one; everything in it is gone afterwards.
//
// Errors of scripts are C++ exceptions (meter.h) inside this package. Objects stay alive while a
// stack, or a table that one leads to, holds them: a native function that calls back into Lua keeps
// what it needs there.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "pkg/base/apply_levels.h"
#include "pkg/script/heap.h"
#include "pkg/script/number.h"
#include "pkg/script/program.h"
#include "pkg/script/shared.h"
#include "pkg/script/table.h"
#include "pkg/script/thread.h"
#include "pkg/script/value.h"

namespace kdb::script {

// All results of a call.
inline constexpr int kAllResults = -1;
// What a native function returns instead of a number of results when its coroutine stops in it.
inline constexpr int kYields = -1;

class Vm {
 public:
  // `heap` is empty.
  Vm(Heap& heap, const Shared& shared);
  Vm(const Vm&) = delete;
  Vm& operator=(const Vm&) = delete;

  Heap& heap() const { return heap_; }
  Meter& meter() const { return heap_.meter(); }
  const Shared& shared() const { return shared_; }
  Table* globals() const { return globals_; }
  // Of math.random.
  uint64_t random_state = 0;
  // See Invocation.
  uint32_t apply_level = UINT32_MAX;
  // Charges for reading a pattern, a format or JSON text, which may be long and yield nothing.
  void SpendOnText(std::string_view text) {
    if (apply_level >= kBudgetLevel) meter().Pay(Cost::kLongText, text.size());
  }
  // Charges for turning a number into text.
  void SpendOnPrinting(double number) const {
    meter().Pay(IsShortInteger(number) ? Cost::kPrintingInteger : Cost::kPrintingFraction);
  }
  // Of the functions that belong to the run, such as redis.call.
  class Session* session = nullptr;

  // --- For native functions. Arguments count from 1; beyond the last one they are nil.
  int argument_count() const { return static_cast<int>(thread_->top - frame().base); }
  Value Argument(int n) const;
  void Push(const Value& value);
  int Return(const Value& value) {
    Push(value);
    return 1;
  }
  int Return(std::string_view text) { return Return(heap_.Intern(text)); }
  // The values on top of the stack: 0 is the topmost.
  Value& Top(int below = 0) {
    return thread_->stack[thread_->top - 1 - static_cast<uint32_t>(below)];
  }
  void Pop(int n) { thread_->top -= static_cast<uint32_t>(n); }
  // Moves the topmost value below the n - 1 others on top.
  void Rotate(int n);
  // The function that runs, with what it was created with.
  Native* RunningNative() const { return static_cast<Native*>(frame().function); }
  // Drops or adds arguments until there are `n`.
  void SetArgumentCount(int n);

  // Calls the function below the `arguments` values on top; its results replace them.
  void Call(int arguments, int results);
  // The same; an error leaves its value alone in their place, and returns false. `handler`, unless
  // nil, is called with the error first.
  bool ProtectedCall(int arguments, int results, const Value& handler);
  Value Call(Value function, Value a, Value b);

  // --- What operators do, with metamethods. Values are passed as copies: the stack may move.
  Value Index(Value object, Value key, int operand = kNoOperand);
  void SetIndex(Value object, Value key, Value value, int operand = kNoOperand);
  bool Equal(Value a, Value b);
  bool Less(Value a, Value b);
  bool LessOrEqual(Value a, Value b);
  Value Metamethod(const Value& object, String* event) const;
  // Changes a table without metamethods, unless it is one that scripts may not change.
  void RawSet(Table* table, const Value& key, const Value& value);
  // As tostring, without metamethods.
  static std::string ToText(const Value& value);
  // The same, and charges for it.
  std::string Print(const Value& value) const;
  // Texts count when they look like numbers.
  bool ToNumber(const Value& value, double* number) const;

  // --- Errors.
  // `message` after the position of the Lua function `level` calls up; 1: who called the native
  // one.
  [[noreturn]] void Throw(std::string_view message, int level = 1);
  [[noreturn]] void ThrowPlain(std::string_view message);
  std::string Where(int level) const;
  // "field 'x'", as the caller of the running function names it; its kind is kNone if it does not.
  OperandName CalledAs() const;
  // Where the newest error came from: "@user_script" and its line, or "=[C]" and -1.
  struct Origin {
    std::string source;
    int line = -1;
  };
  Origin ErrorOrigin() const;

  // --- Coroutines.
  Thread* running() const { return thread_; }
  Thread* main_thread() const { return main_; }
  Thread* NewThread(const Value& function);
  // Moves the `arguments` values on top to the coroutine and runs it until it yields or ends. What
  // it gives is on top of this stack afterwards: *results values, or the error if it returns false.
  bool Resume(Thread* thread, int arguments, int* results);
  int Yield();

  Closure* Load(const Program& program);
  // Makes the code of all functions in the loaded programs now, so that no call has to.
  void LoadInnerFunctions();
  void CollectGarbage();

 private:
  static constexpr int kNoOperand = -1;
  enum class Begun : uint8_t { kLua, kDone, kYielded };
  class NativeCall;

  const Frame& frame() const { return thread_->frames[thread_->frame_count - 1]; }
  Frame& frame() { return thread_->frames[thread_->frame_count - 1]; }
  void CheckGarbage() {
    if (heap_.collection_due()) CollectGarbage();
  }

  // The price of an instruction covers a few values.
  void SpendOnValues(uint32_t count) const {
    if (count > 4) meter().Pay(Cost::kValues, count);
  }
  // The native functions that an error leaves on its way down to `frames`.
  uint32_t NativeFramesAbove(uint32_t frames) const;

  // --- vm_call.cc. A call's function is at `at`, its arguments behind it up to the top.
  Begun Begin(uint32_t at, int wanted, uint32_t tail_calls = 0);
  Begun BeginNative(Native* native, uint32_t at, int wanted);
  void BeginClosure(Closure* closure, uint32_t at, int wanted, uint32_t tail_calls);
  void MakeCallable(uint32_t at);
  Frame& PushFrame();
  void MoveVarargs(const Prototype& prototype, uint32_t at, uint32_t* base);
  Table* ArgTable(uint32_t first, uint32_t count);
  // Moves `count` values from `first` to `at` and fills up to `wanted`; the top is behind them.
  void Finish(uint32_t at, uint32_t first, uint32_t count, int wanted);
  void EnsureStack(Thread& thread, size_t more);
  void CallAt(uint32_t at, int wanted);
  void Unwind(uint32_t frames, uint32_t top);
  Upvalue* FindUpvalue(Value* location);
  void CloseUpvalues(const Value* from);
  Closure* NewClosure(Code* code, Closure* around, const Value* base);
  Code* NewCode(const Prototype& prototype);
  bool Continue(Thread& thread, int arguments);

  // --- vm_execute.cc. False: the coroutine yielded.
  bool Execute();
  void ReplaceFrame(uint32_t at);

  // --- vm_operators.cc
  Value ArithmeticOf(Op op, Value a, Value b, int operand_a, int operand_b);
  void Concatenate(uint32_t first, uint32_t last);
  uint32_t JoinTexts(uint32_t first, uint32_t last);
  Value LengthOf(const Value& value, int operand);
  // Whether both have the same metamethod, which then gives *result.
  bool CompareBy(String* event, Value a, Value b, bool* result);
  void PrepareFor(Value* loop);
  void SetList(Table* table, uint32_t first, uint32_t count, uint32_t stored);

  // --- vm_errors.cc. `operand` is the register, or constant, of the instruction that has the
  // value.
  [[noreturn]] void ThrowType(const Value& value, std::string_view action, int operand);
  [[noreturn]] void ThrowOrder(const Value& a, const Value& b);
  [[noreturn]] void ThrowAt(std::string_view message);  // at the running Lua function, if it is one
  static OperandName NameOf(const Frame& frame, int operand);
  static int LineOf(const Frame& frame);

  void Mark(const Value& value) {
    if (value.has_object()) Mark(value.object);
  }
  void Mark(Object* object);
  void MarkParts(Object* object);
  void MarkThread(Thread& thread);

  Heap& heap_;
  const Shared& shared_;
  Table* globals_ = nullptr;
  Thread* main_ = nullptr;
  Thread* thread_ = nullptr;  // running
  int native_depth_ = 0;      // native functions on the processor's stack
  std::vector<Object*> marked_;
  std::vector<std::shared_ptr<const Program>> loaded_;
  std::vector<Code*> codes_;

 public:
  // Keeps what loadstring compiled.
  void Keep(std::shared_ptr<const Program> program) { loaded_.push_back(std::move(program)); }
};

}  // namespace kdb::script
