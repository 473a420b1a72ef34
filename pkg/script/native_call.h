// For the machine's own files: a native function that waits for Lua.
#pragma once

#include "pkg/script/vm.h"

namespace kdb::script {

// Values that a native function pushes without asking for room.
inline constexpr uint32_t kSpare = 24;
// Raising an error costs as much as leaving this many native functions.
inline constexpr uint32_t kFramesOfThrow = 2;

// A native function waits for Lua while this lives.
class Vm::NativeCall {
 public:
  explicit NativeCall(Vm& vm) : vm_(vm), thread_(*vm.thread_) {
    constexpr int kMaxNativeDepth = 200;
    if (vm.native_depth_ >= kMaxNativeDepth) vm.ThrowAt("C stack overflow");
    ++vm.native_depth_;
    ++thread_.native_calls;
  }
  ~NativeCall() {
    --vm_.native_depth_;
    --thread_.native_calls;
  }
  NativeCall(const NativeCall&) = delete;
  NativeCall& operator=(const NativeCall&) = delete;

 private:
  Vm& vm_;
  Thread& thread_;
};

}  // namespace kdb::script
