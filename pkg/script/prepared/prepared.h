// A program that is ready to be called: its constants, and for a library the state after its top
// level. Runs read it in place. Heap::Change saves what a run changes, and Heap::Reset puts it
// back, so every run finds the same.
#pragma once

#include <cstddef>
#include <cstdint>

#include "pkg/script/heap.h"
#include "pkg/script/meter.h"
#include "pkg/script/prices/limits.h"
#include "pkg/script/value.h"

namespace kdb::script {

class Vm;

// It serves one run at a time, and its program outlives it. Interpreter makes it. Everything in it
// follows from the program, the apply level and the limit of memory.
class Prepared {
 public:
  Prepared(const Limits& limits, uint32_t apply_level);

  // Keeps all that `vm` has made in heap(). `entry` is a script's closure, or a library's table of
  // callbacks. Throws as Vm::Call does.
  void Finish(Vm& vm, const Program& program, const Value& entry);

  Heap& heap() { return heap_; }
  const Value& entry() const { return entry_; }
  // The price of compiling the program and making this.
  int64_t steps() const { return meter_.used(); }
  // Its memory, with that of the program. The number is the same on every replica.
  size_t bytes() const { return bytes_; }

 private:
  Meter meter_;
  Heap heap_;
  Value entry_;
  size_t bytes_ = 0;
};

}  // namespace kdb::script
