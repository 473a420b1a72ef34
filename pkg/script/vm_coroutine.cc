#include <algorithm>
#include <utility>

#include "pkg/script/native_call.h"
#include "pkg/script/vm.h"

namespace kdb::script {

int Vm::Yield() {
  if (thread_->native_calls > 0) {
    ThrowPlain("attempt to yield across metamethod/C-call boundary");
  }
  return kYields;
}

bool Vm::Continue(Thread& thread, int arguments) {
  if (std::exchange(thread.state, Thread::State::kRunning) == Thread::State::kFresh) {
    const Begun begun = Begin(0, kAllResults);
    if (begun != Begun::kLua) return begun == Begun::kDone;
    frame().from_native = true;
    return Execute();
  }
  const auto count = static_cast<uint32_t>(arguments);
  Finish(thread.yielded_at, thread.top - count, count, thread.yield_wanted);
  if (thread.frame_count == 0) return true;  // the body was the function that yields
  if (thread.yield_wanted != kAllResults) thread.top = frame().limit;
  return Execute();
}

bool Vm::Resume(Thread* thread, int arguments, int* results) {
  const NativeCall call(*this);
  meter().Pay(Cost::kNestedCall);
  heap_.Touch(thread->id);
  EnsureStack(*thread, static_cast<size_t>(arguments) + kSpare);
  std::copy_n(&Top(arguments - 1), arguments, thread->stack + thread->top);
  thread->top += static_cast<uint32_t>(arguments);
  Pop(arguments);
  Thread* const resumer = thread_;
  resumer->state = Thread::State::kWaiting;
  thread->resumer = resumer;
  thread_ = thread;
  bool ended = true, failed = false;
  Value error;
  try {
    ended = Continue(*thread, arguments);
  } catch (const ScriptError& thrown) {
    failed = true;
    error = thrown.value;
    meter().Pay(Cost::kUnwinding, kFramesOfThrow + NativeFramesAbove(0));
    Unwind(0, 0);
  }
  thread_ = resumer;
  resumer->state = Thread::State::kRunning;
  thread->resumer = nullptr;
  thread->state = ended ? Thread::State::kDead : Thread::State::kSuspended;
  const uint32_t first = ended ? 0 : thread->yielded_at + 1;
  *results = failed ? 1 : static_cast<int>(thread->top - first);
  EnsureStack(*resumer, static_cast<size_t>(*results) + kSpare);
  std::copy_n(failed ? &error : thread->stack + first, *results, resumer->stack + resumer->top);
  resumer->top += static_cast<uint32_t>(*results);
  thread->top = first;
  return !failed;
}

}  // namespace kdb::script
