// Mark and sweep, at moments that only the script decides.
#include <algorithm>

#include "pkg/script/vm.h"

namespace kdb::script {

void Vm::CollectGarbage() {
  Mark(globals_);
  Mark(main_);
  Mark(thread_);
  heap_.ForEachChanged([this](Object* object) { MarkParts(object); });
  for (const Code* code : codes_) {
    meter().Pay(Cost::kMarking, code->prototype->constants.size());
    for (size_t i = 0; i < code->prototype->constants.size(); ++i) Mark(code->constants[i]);
  }
  while (!marked_.empty()) {
    Object* object = marked_.back();
    marked_.pop_back();
    MarkParts(object);
  }
  heap_.Sweep();
}

void Vm::Mark(Object* object) {
  if (object == nullptr || object->marked) return;
  object->marked = true;
  heap_.Touch(object->id);
  if (object->kind != Kind::kString) marked_.push_back(object);
}

void Vm::MarkParts(Object* object) {
  switch (object->kind) {
    case Kind::kString:
      return;
    case Kind::kTable: {
      const Table& table = *static_cast<Table*>(object);
      meter().Pay(Cost::kMarking, table.array_size + 3 * uint64_t{table.node_count});
      Mark(table.metatable);
      for (uint32_t i = 0; i < table.array_size; ++i) Mark(table.array[i]);
      // A key that has lost its value stays: next() may be at it.
      for (uint32_t i = 0; i < table.node_count; ++i) {
        Mark(table.nodes[i].key);
        Mark(table.nodes[i].value);
      }
      return;
    }
    case Kind::kClosure: {
      auto& closure = *static_cast<Closure*>(object);
      const size_t upvalues = closure.code->prototype->upvalues.size();
      meter().Pay(Cost::kMarking, upvalues);
      for (size_t i = 0; i < upvalues; ++i) Mark(closure.upvalues()[i]);
      return;
    }
    case Kind::kNative:
      for (const Value& value : static_cast<Native*>(object)->state) Mark(value);
      return;
    case Kind::kUpvalue: {
      const auto& upvalue = *static_cast<Upvalue*>(object);
      Mark(upvalue.owner);
      Mark(upvalue.closed);
      return;
    }
    case Kind::kThread:
      return MarkThread(*static_cast<Thread*>(object));
  }
}

// What lies above the stack's use may point to what is freed now, and come into use again.
void Vm::MarkThread(Thread& thread) {
  meter().Pay(Cost::kMarking, uint64_t{thread.stack_size} + thread.frame_count);
  Mark(thread.resumer);
  for (Upvalue* open = thread.open; open != nullptr; open = open->next_open) Mark(open);
  uint32_t end = thread.top;
  for (uint32_t i = 0; i < thread.frame_count; ++i) end = std::max(end, thread.frames[i].limit);
  for (uint32_t i = 0; i < end; ++i) Mark(thread.stack[i]);
  std::fill(thread.stack + end, thread.stack + thread.stack_size, Value());
}

}  // namespace kdb::script
