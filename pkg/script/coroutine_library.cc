#include <fmt/format.h>

#include "pkg/script/arguments.h"
#include "pkg/script/library.h"
#include "pkg/script/vm.h"

namespace kdb::script {
namespace {

Thread* ThreadArgument(Vm& vm) {
  const Value value = vm.Argument(1);
  CheckArgument(vm, value.type == Type::kThread, 1, "coroutine expected");
  return value.thread;
}

Thread* NewCoroutine(Vm& vm) {
  const Value body = vm.Argument(1);
  CheckArgument(vm, body.is_function() && body.function->kind == Kind::kClosure, 1,
                "Lua function expected");
  return vm.NewThread(body);
}

std::string_view StateName(const Thread& thread) {
  switch (thread.state) {
    case Thread::State::kRunning:
      return "running";
    case Thread::State::kWaiting:
      return "normal";
    case Thread::State::kDead:
      return "dead";
    default:
      return "suspended";
  }
}

// As Vm::Resume, for a coroutine that may be in any state.
bool Resume(Vm& vm, Thread* thread, int arguments, int* results) {
  const std::string_view state = StateName(*thread);
  if (state == "suspended") return vm.Resume(thread, arguments, results);
  vm.meter().Pay(Cost::kPrintf);
  *results = vm.Return(fmt::format("cannot resume {} coroutine", state));
  return false;
}

int CreateCoroutine(Vm& vm) { return vm.Return(NewCoroutine(vm)); }

int ResumeCoroutine(Vm& vm) {
  Thread* thread = ThreadArgument(vm);
  int results = 0;
  const bool good = Resume(vm, thread, vm.argument_count() - 1, &results);
  vm.Push(Value::Boolean(good));
  vm.Rotate(results + 1);
  return results + 1;
}

int ResumeWrapped(Vm& vm) {
  Thread* thread = vm.RunningNative()->state[0].thread;
  int results = 0;
  if (Resume(vm, thread, vm.argument_count(), &results)) return results;
  const Value error = vm.Top();
  if (error.is_string()) vm.Throw(error.string->view());
  throw ScriptError{error};
}

int WrapCoroutine(Vm& vm) {
  const Value thread = NewCoroutine(vm);
  Native* function = vm.heap().Create<Native>(Kind::kNative);
  function->run = ResumeWrapped;
  function->state[0] = thread;
  return vm.Return(Value::Function(function));
}

int RunningCoroutine(Vm& vm) {
  return vm.Return(vm.running() == vm.main_thread() ? Value() : Value(vm.running()));
}

int CoroutineStatus(Vm& vm) { return vm.Return(StateName(*ThreadArgument(vm))); }

int YieldCoroutine(Vm& vm) { return vm.Yield(); }

constexpr LibraryFunction kCoroutineFunctions[] = {
    {"create", CreateCoroutine}, {"resume", ResumeCoroutine}, {"running", RunningCoroutine},
    {"status", CoroutineStatus}, {"wrap", WrapCoroutine},     {"yield", YieldCoroutine},
};

}  // namespace

Library CoroutineLibrary() { return kCoroutineFunctions; }

}  // namespace kdb::script
