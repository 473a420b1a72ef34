#include "pkg/script/function_loader.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "absl/strings/ascii.h"
#include "pkg/script/reply_values.h"
#include "pkg/script/session.h"

namespace kdb::script {
namespace {

[[noreturn]] void RefuseRegistration(Vm& vm, std::string_view why) {
  throw ScriptError{ErrorTable(vm, fmt::format("ERR {}", why))};
}

// A number counts as its text. Anything else raises `error`.
std::string RegisteredText(Vm& vm, const Value& value, std::string_view error) {
  if (!value.is_string() && !value.is_number()) RefuseRegistration(vm, error);
  std::string text = Vm::ToText(value);
  vm.meter().Pay(Cost::kRegisteredText, text.size());
  return text;
}

uint8_t ReadFunctionFlags(Vm& vm, const Value& names) {
  if (!names.is_table()) {
    RefuseRegistration(
        vm,
        "flags argument to redis.register_function must be a table representing function flags");
  }
  uint8_t flags = 0;
  for (int64_t i = 1;; ++i) {
    const Value value = names.table->Get(vm.heap(), i);
    if (value.is_nil()) return flags;
    const std::string name = absl::AsciiStrToLower(RegisteredText(vm, value, "unknown flag given"));
    const auto found = std::find(kFunctionFlags.begin(), kFunctionFlags.end(), name);
    if (found == kFunctionFlags.end()) RefuseRegistration(vm, "unknown flag given");
    flags |= 1U << (found - kFunctionFlags.begin());
  }
}

// Reads redis.register_function{...}, and returns the callback.
Value ReadNamedRegistration(Vm& vm, FunctionInfo* function) {
  const Value arguments = vm.Argument(1);
  if (!arguments.is_table()) {
    RefuseRegistration(vm,
                       "calling redis.register_function with a single argument is only applicable "
                       "to Lua table (representing named arguments).");
  }
  bool named = false;
  Value callback, key, value;
  while (arguments.table->Next(vm.heap(), &key, &value) && !key.is_nil()) {
    const std::string field = absl::AsciiStrToLower(RegisteredText(
        vm, key, "named argument key given to redis.register_function is not a string"));
    if (field == "function_name") {
      function->name = RegisteredText(
          vm, value, "function_name argument given to redis.register_function must be a string");
      named = true;
    } else if (field == "description") {
      function->description = RegisteredText(
          vm, value, "description argument given to redis.register_function must be a string");
    } else if (field == "flags") {
      function->flags = ReadFunctionFlags(vm, value);
    } else if (field != "callback") {
      RefuseRegistration(vm, "unknown argument given to redis.register_function");
    } else if (value.is_function()) {
      callback = value;
    } else {
      RefuseRegistration(vm,
                         "callback argument given to redis.register_function must be a function");
    }
  }
  if (!named) RefuseRegistration(vm, "redis.register_function must get a function name argument");
  if (callback.is_nil()) {
    RefuseRegistration(vm, "redis.register_function must get a callback argument");
  }
  return callback;
}

// Reads redis.register_function(name, callback), and returns the callback.
Value ReadPlainRegistration(Vm& vm, FunctionInfo* function) {
  if (vm.argument_count() != 2) {
    RefuseRegistration(vm, "wrong number of arguments to redis.register_function");
  }
  function->name = RegisteredText(vm, vm.Argument(1),
                                  "first argument to redis.register_function must be a string");
  if (!vm.Argument(2).is_function()) {
    RefuseRegistration(vm, "second argument to redis.register_function must be a function");
  }
  return vm.Argument(2);
}

// Its first state is the table of callbacks.
int RegisterFunction(Vm& vm) {
  std::vector<FunctionInfo>* const registered = vm.session->registered;
  if (registered == nullptr) {
    RefuseRegistration(vm, "redis.register_function can only be called on FUNCTION LOAD command");
  }
  vm.meter().Pay(Cost::kRegistration);
  FunctionInfo function;
  const Value callback = vm.argument_count() == 1 ? ReadNamedRegistration(vm, &function)
                                                  : ReadPlainRegistration(vm, &function);
  if (!IsFunctionName(function.name)) RefuseRegistration(vm, kBadFunctionName);
  Table* const callbacks = vm.RunningNative()->state[0].table;
  String* const name = vm.heap().Intern(function.name);
  if (!callbacks->Get(vm.heap(), name).is_nil()) {
    RefuseRegistration(vm, "Function already exists in the library");
  }
  callbacks->Set(vm.heap(), name, callback);
  constexpr size_t kBytesOfInfo = 128;
  vm.heap().Reserve(kBytesOfInfo + function.name.size() +
                    (function.description ? function.description->size() : 0));
  registered->push_back(std::move(function));
  return 0;
}

Table* GlobalsOfTopLevel(Vm& vm, Table* callbacks) {
  Heap& heap = vm.heap();
  const Table* const whole = vm.globals()->Get(heap, heap.Intern("redis")).table;
  Table* const redis = NewTable(heap, 0, 8);
  for (const char* field : {"log", "LOG_DEBUG", "LOG_VERBOSE", "LOG_NOTICE", "LOG_WARNING",
                            "REDIS_VERSION", "REDIS_VERSION_NUM"}) {
    String* const name = heap.Intern(field);
    redis->Set(heap, name, whole->Get(heap, name));
  }
  Native* const register_function = heap.Create<Native>(Kind::kNative);
  register_function->run = RegisterFunction;
  register_function->state[0] = callbacks;
  redis->Set(heap, heap.Intern("register_function"), Value::Function(register_function));
  redis->metatable = vm.shared().globals_metatable;
  redis->readonly = true;
  Table* const globals = NewTable(heap);
  globals->Set(heap, heap.Intern("redis"), redis);
  return globals;
}

// The machine has one table of globals, so the two environments take turns in it.
void SwapFields(Table* a, Table* b) {
  std::swap(a->nodes, b->nodes);
  std::swap(a->node_count, b->node_count);
  std::swap(a->free, b->free);
}

}  // namespace

bool IsFunctionName(std::string_view name) {
  return !name.empty() && std::all_of(name.begin(), name.end(), [](char c) {
    return c == '_' || absl::ascii_isalnum(static_cast<unsigned char>(c));
  });
}

std::vector<FunctionInfo> LoadFunctions(Vm& vm, const Program& library) {
  Table* const callbacks = NewTable(vm.heap());
  vm.Push(callbacks);
  Table* const other_globals = GlobalsOfTopLevel(vm, callbacks);
  vm.Push(other_globals);  // keeps it from the collector
  SwapFields(vm.globals(), other_globals);
  std::vector<FunctionInfo> functions;
  vm.session->registered = &functions;  // an error ends the session, too
  vm.Push(Value::Function(vm.Load(library)));
  vm.Call(0, 0);
  vm.session->registered = nullptr;
  SwapFields(vm.globals(), other_globals);
  vm.Pop(1);
  return functions;
}

}  // namespace kdb::script
