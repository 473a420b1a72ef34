#include "pkg/base/gated_executor.h"

#include <utility>

namespace kdb {

Task GatedExecutor::Guard(std::shared_ptr<Gate> gate, Task task) {
  return [gate = std::move(gate), task = std::move(task)]() mutable {
    const std::shared_ptr<Executor> open = gate->Use();
    if (open == nullptr) return;
    task();
    task = nullptr;  // what it captured goes before the owner may
  };
}

void GatedExecutor::Post(Task task) { executor_.Post(Guard(gate_, std::move(task))); }

void GatedExecutor::PostAfter(std::chrono::nanoseconds delay, Task task) {
  executor_.PostAfter(delay, Guard(gate_, std::move(task)));
}

void GatedExecutor::PostWithin(std::chrono::nanoseconds delay, Task task) {
  executor_.PostWithin(delay, Guard(gate_, std::move(task)));
}

}  // namespace kdb
