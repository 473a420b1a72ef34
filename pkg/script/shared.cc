#include "pkg/script/shared.h"

#include <limits>
#include <string>
#include <string_view>
#include <utility>

#include "pkg/base/apply_levels.h"
#include "pkg/script/arguments.h"
#include "pkg/script/library.h"
#include "pkg/script/vm.h"

namespace kdb::script {
namespace {

Value NewFunction(Heap& heap, NativeFunction run) {
  Native* function = heap.Create<Native>(Kind::kNative);
  function->run = run;
  return Value::Function(function);
}

void Add(Heap& heap, Table* table, std::string_view name, const Value& value) {
  table->Set(heap, heap.Intern(name), value);
}

void AddFunctions(Heap& heap, Table* table, Library functions) {
  for (const LibraryFunction& function : functions) {
    Add(heap, table, function.name, NewFunction(heap, function.run));
  }
}

Table* AddLibrary(Heap& heap, Table* globals, std::string_view name, Library functions) {
  Table* library = NewTable(heap);
  AddFunctions(heap, library, functions);
  Add(heap, globals, name, library);
  return library;
}

int UnknownGlobal(Vm& vm) {
  const std::string name = Vm::ToText(vm.Argument(2));
  // Valkey's name for `redis`. It is no field of the globals, so scripts take the same memory.
  if (name == "server" && vm.apply_level >= kDigestLevel && vm.Argument(1).is_table()) {
    const Value redis = vm.Argument(1).table->Get(vm.heap(), vm.heap().Intern("redis"));
    if (!redis.is_nil()) {
      vm.Push(redis);
      return 1;
    }
  }
  vm.Throw("Script attempted to access nonexistent global variable '" + name + "'");
}

// Counts steps, because processor time differs between replicas. This many count as a second.
int OsClock(Vm& vm) {
  constexpr double kStepsPerSecond = 100'000'000;
  return vm.Return(static_cast<double>(vm.meter().used()) / kStepsPerSecond);
}

constexpr LibraryFunction kOsFunctions[] = {{"clock", OsClock}};

void AddConstants(Heap& heap, Table* globals, Table* math, Table* redis, RedisVersion version) {
  constexpr double kPi = 0x1.921fb54442d18p+1;
  Add(heap, globals, "_VERSION", heap.Intern("Lua 5.1"));
  Add(heap, math, "pi", kPi);
  Add(heap, math, "huge", std::numeric_limits<double>::infinity());
  constexpr std::pair<std::string_view, double> kRedis[] = {
      {"LOG_DEBUG", 0},   {"LOG_VERBOSE", 1},  {"LOG_NOTICE", 2},
      {"LOG_WARNING", 3}, {"REPL_NONE", 0},    {"REPL_AOF", 1},
      {"REPL_SLAVE", 2},  {"REPL_REPLICA", 2}, {"REPL_ALL", 3},
  };
  for (const auto& [name, value] : kRedis) Add(heap, redis, name, value);
  Add(heap, redis, "REDIS_VERSION_NUM", version.number);
  Add(heap, redis, "REDIS_VERSION", heap.Intern(version.text));
}

void Protect(Heap& heap, Table* table) {
  if (table == nullptr || table->readonly) return;
  table->readonly = true;
  Protect(heap, table->metatable);
  Value key, value;
  while (table->Next(heap, &key, &value) && !key.is_nil()) {
    if (value.is_table()) Protect(heap, value.table);
  }
}

}  // namespace

Shared::Shared(RedisVersion version) : heap(meter, nullptr, SIZE_MAX / 2) {
  index = heap.Intern("__index");
  new_index = heap.Intern("__newindex");
  call = heap.Intern("__call");
  equal = heap.Intern("__eq");
  less = heap.Intern("__lt");
  less_or_equal = heap.Intern("__le");
  concat = heap.Intern("__concat");
  negate = heap.Intern("__unm");
  to_string = heap.Intern("__tostring");
  metatable = heap.Intern("__metatable");
  constexpr std::string_view kArithmetic[] = {"__add", "__sub", "__mul", "__div", "__mod", "__pow"};
  for (size_t i = 0; i < arithmetic.size(); ++i) arithmetic[i] = heap.Intern(kArithmetic[i]);
  err = heap.Intern("err");
  ok = heap.Intern("ok");
  double_number = heap.Intern("double");
  map = heap.Intern("map");
  set = heap.Intern("set");
  big_number = heap.Intern("big_number");
  verbatim = heap.Intern("verbatim_string");
  verbatim_string = heap.Intern("string");
  verbatim_format = heap.Intern("format");

  globals = NewTable(heap);
  AddFunctions(heap, globals, BaseLibrary());
  next = globals->Get(heap, heap.Intern("next"));
  next_index = globals->Get(heap, heap.Intern(kNextIndexName));
  Add(heap, globals, kNextIndexName, Value());
  AddLibrary(heap, globals, "coroutine", CoroutineLibrary());
  Table* const string = AddLibrary(heap, globals, "string", StringLibrary());
  AddFunctions(heap, string, PatternLibrary());
  AddLibrary(heap, globals, "table", TableLibrary());
  Table* const math = AddLibrary(heap, globals, "math", MathLibrary());
  AddLibrary(heap, globals, "bit", BitLibrary());
  Table* const json = AddLibrary(heap, globals, "cjson", JsonLibrary());
  Add(heap, json, "null", Value::Null());
  Add(heap, json, "_NAME", heap.Intern("cjson"));
  Add(heap, json, "_VERSION", heap.Intern("2.1.0"));
  AddLibrary(heap, globals, "struct", StructLibrary());
  Table* const message_pack = AddLibrary(heap, globals, "cmsgpack", MessagePackLibrary());
  Add(heap, message_pack, "_NAME", heap.Intern("cmsgpack"));
  Add(heap, message_pack, "_VERSION", heap.Intern("lua-cmsgpack 0.4.0"));
  if (version.has_os) AddLibrary(heap, globals, "os", kOsFunctions);
  AddConstants(heap, globals, math, AddLibrary(heap, globals, "redis", RedisLibrary()), version);

  string_metatable = NewTable(heap);
  string_metatable->Set(heap, index, string);
  globals_metatable = NewTable(heap);
  globals_metatable->Set(heap, index, NewFunction(heap, UnknownGlobal));
  for (Table* table : {globals, string_metatable, globals_metatable}) Protect(heap, table);
  // A script's own copy gets these, without growing.
  globals->Resize(heap, 0, globals->node_count);
  for (const char* name : {"_G", "KEYS", "ARGV"}) Add(heap, globals, name, Value::Boolean(true));
  heap.MarkForever();
}

// Each version has a heap of its own, because the shared texts decide what a script allocates.
const Shared& SharedLibraries(uint32_t apply_level) {
  static const Shared kRedis70({"7.0.15", 0x0007000F});
  static const Shared kRedis74({"7.4.0", 0x00070400});
  static const Shared kRedis74WithOs({"7.4.0", 0x00070400, /*has_os=*/true});
  if (apply_level >= kStepLevel) return kRedis74WithOs;
  return apply_level >= kStreamLevel ? kRedis74 : kRedis70;
}

}  // namespace kdb::script
