// The functions without a prefix. Those that reach files are not there, as in Redis.
#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>
#include <cstring>
#include <string>
#include <utility>

#include "pkg/base/apply_levels.h"
#include "pkg/script/arguments.h"
#include "pkg/script/library.h"
#include "pkg/script/vm.h"

namespace kdb::script {
namespace {

constexpr uint64_t kMaxUnpacked = 8000;

int Assert(Vm& vm) {
  AnyArgument(vm, 1);
  if (!TruthArgument(vm, 1)) vm.Throw(TextArgument(vm, 2, "assertion failed!"));
  return vm.argument_count();
}

int Error(Vm& vm) {
  const auto level = static_cast<int>(IntegerArgument(vm, 2, 1));
  const Value value = vm.Argument(1);
  if (level > 0 && (value.is_string() || value.is_number())) {
    vm.Throw(TextArgument(vm, 1)->view(), level);
  }
  throw ScriptError{value};
}

// As scripts see it: __metatable hides the real one.
Value MetatableOf(Vm& vm, const Value& value, bool* is_protected) {
  const Value shown = vm.Metamethod(value, vm.shared().metatable);
  *is_protected = !shown.is_nil();
  if (*is_protected) return shown;
  Table* metatable = value.is_table()    ? value.table->metatable
                     : value.is_string() ? vm.shared().string_metatable
                                         : nullptr;
  return metatable == nullptr ? Value() : Value(metatable);
}

int GetMetatable(Vm& vm) {
  bool is_protected = false;
  return vm.Return(MetatableOf(vm, AnyArgument(vm, 1), &is_protected));
}

int SetMetatable(Vm& vm) {
  Table* table = TableArgument(vm, 1);
  const Value metatable = vm.Argument(2);
  CheckArgument(vm, vm.argument_count() > 1 && (metatable.is_nil() || metatable.is_table()), 2,
                "nil or table expected");
  bool is_protected = false;
  MetatableOf(vm, table, &is_protected);
  if (is_protected) vm.Throw("cannot change a protected metatable");
  if (table->readonly) vm.ThrowPlain("Attempt to modify a readonly table");
  vm.heap().Change(table);
  table->metatable = metatable.is_nil() ? nullptr : metatable.table;
  return vm.Return(table);
}

int Next(Vm& vm) {
  const Table* table = TableArgument(vm, 1);
  Value key = vm.Argument(2), value;
  if (!table->Next(vm.heap(), &key, &value)) vm.ThrowPlain("invalid key to 'next'");
  vm.Push(key);
  if (key.is_nil()) return 1;
  vm.Push(value);
  return 2;
}

int Pairs(Vm& vm) {
  Table* table = TableArgument(vm, 1);
  vm.Push(vm.shared().next);
  vm.Push(table);
  vm.Push(Value());
  return 3;
}

int NextIndex(Vm& vm) {
  const int64_t index = IntegerArgument(vm, 2) + 1;
  const Value value = TableArgument(vm, 1)->Get(vm.heap(), index);
  if (value.is_nil()) return vm.Return(value);
  vm.Push(static_cast<double>(index));
  vm.Push(value);
  return 2;
}

int IndexPairs(Vm& vm) {
  Table* table = TableArgument(vm, 1);
  vm.Push(vm.shared().next_index);
  vm.Push(table);
  vm.Push(0.0);
  return 3;
}

// Redis gives the text of an error that redis.call raised, not the table around it.
Value PlainError(Vm& vm, const Value& error) {
  if (!error.is_table()) return error;
  const Value text = vm.Index(error, vm.shared().err);
  return text.is_string() || text.is_number() ? text : error;
}

int ProtectedCall(Vm& vm) {
  AnyArgument(vm, 1);
  const int arguments = vm.argument_count() - 1;
  if (vm.ProtectedCall(arguments, kAllResults, Value())) {
    const int results = vm.argument_count();
    vm.Push(Value::Boolean(true));
    vm.Rotate(results + 1);
    return results + 1;
  }
  const Value error = PlainError(vm, vm.Top());
  vm.Push(Value::Boolean(false));
  return 1 + vm.Return(error);
}

int ProtectedCallWithHandler(Vm& vm) {
  AnyArgument(vm, 2);
  const Value handler = vm.Argument(2);
  vm.SetArgumentCount(2);
  vm.Push(vm.Argument(1));
  const bool good = vm.ProtectedCall(0, kAllResults, handler);
  const int results = vm.argument_count() - 2;
  vm.Push(Value::Boolean(good));
  vm.Rotate(results + 1);
  return results + 1;
}

int RawEquals(Vm& vm) {
  const Value second = AnyArgument(vm, 2);  // without any argument, the error names this one
  return vm.Return(Value::Boolean(RawEqual(vm.Argument(1), second)));
}

int RawGet(Vm& vm) {
  const Table* table = TableArgument(vm, 1);
  return vm.Return(table->Get(vm.heap(), AnyArgument(vm, 2)));
}

int RawSet(Vm& vm) {
  Table* table = TableArgument(vm, 1);
  AnyArgument(vm, 2);
  vm.RawSet(table, vm.Argument(2), AnyArgument(vm, 3));
  return vm.Return(table);
}

int Select(Vm& vm) {
  const int count = vm.argument_count();
  const Value first = vm.Argument(1);
  if (first.is_string() && first.string->view().starts_with('#')) {
    return vm.Return(static_cast<double>(count - 1));
  }
  int64_t from = IntegerArgument(vm, 1);
  if (from < 0) from += count;
  CheckArgument(vm, from >= 1, 1, "index out of range");
  const int selected = static_cast<int>(count - std::min<int64_t>(from, count));
  vm.meter().Pay(Cost::kSelection, static_cast<uint64_t>(selected));
  return selected;
}

int ToNumber(Vm& vm) {
  const int64_t base = IntegerArgument(vm, 2, 10);
  if (base == 10) {
    double number = 0;
    return vm.Return(vm.ToNumber(AnyArgument(vm, 1), &number) ? Value(number) : Value());
  }
  const String* text = TextArgument(vm, 1);
  CheckArgument(vm, base >= 2 && base <= 36, 2, "base out of range");
  vm.meter().Pay(Cost::kNumeralInBase, text->size);
  // strtoul takes the prefix "0b" from glibc 2.38 on.
  if (base == 2 && std::strpbrk(text->data(), "bB") != nullptr) return vm.Return(Value());
  char* end = nullptr;
  const unsigned long number = std::strtoul(text->data(), &end, static_cast<int>(base));
  const bool any = end != text->data();
  while (*end == ' ' || (*end >= '\t' && *end <= '\r')) ++end;
  return vm.Return(any && *end == '\0' ? Value(static_cast<double>(number)) : Value());
}

int ToString(Vm& vm) {
  const Value value = AnyArgument(vm, 1);
  const Value handler = vm.Metamethod(value, vm.shared().to_string);
  if (!handler.is_nil()) return vm.Return(vm.Call(handler, value, Value()));
  return value.is_string() ? vm.Return(value) : vm.Return(vm.Print(value));
}

int TypeOf(Vm& vm) { return vm.Return(TypeName(AnyArgument(vm, 1).type)); }

int Unpack(Vm& vm) {
  const Table* table = TableArgument(vm, 1);
  const int64_t from = IntegerArgument(vm, 2, 1);
  const int64_t to = vm.Argument(3).is_nil() ? static_cast<int64_t>(table->Length(vm.heap()))
                                             : IntegerArgument(vm, 3);
  if (from > to) return 0;
  const uint64_t count = static_cast<uint64_t>(to) - static_cast<uint64_t>(from) + 1;
  if (count == 0 || count > kMaxUnpacked - static_cast<uint64_t>(vm.argument_count())) {
    vm.Throw("too many results to unpack");
  }
  for (uint64_t i = 0; i < count; ++i) {
    vm.Push(table->Get(vm.heap(), from + static_cast<int64_t>(i)));
  }
  vm.meter().Pay(Cost::kUnpacking, count);
  return static_cast<int>(count);
}

int Load(Vm& vm, std::string_view source, std::string_view name) {
  if (source.size() > kMaxSourceBytes) {
    vm.Push(Value());
    return 1 + vm.Return("chunk is too long");
  }
  vm.meter().Pay(Cost::kCompiling, source.size());
  vm.meter().Pay(Cost::kScanning, name.size());
  constexpr size_t kBytesOfProgram = 512;  // also of an empty one
  auto program = Compile(source, name);
  if (!program.ok()) {
    // The error may have left 200 levels of the parser, each begun by one byte.
    vm.meter().Pay(Cost::kUnwinding, 4 + std::min<size_t>(source.size(), 200));
    vm.Push(Value());
    return 1 + vm.Return(std::string(program.status().message()));
  }
  if (vm.apply_level >= kPriceLevel) vm.heap().Reserve(kBytesOfProgram + name.size());
  vm.Push(Value::Function(vm.Load(**program)));
  vm.Keep(*std::move(program));
  return 1;
}

int LoadString(Vm& vm) {
  const std::string_view source = TextArgument(vm, 1)->view();
  return Load(vm, source, TextArgument(vm, 2, source));
}

// Calls the reader, which is the first argument, and leaves its next piece on top of the stack.
// False: an error is there instead.
bool ReadPiece(Vm& vm) {
  constexpr std::string_view kNoString = "reader function must return a string";
  // From kBudgetLevel on, load returns its reader's error and takes numbers as pieces.
  if (vm.apply_level < kBudgetLevel) {
    vm.Push(vm.Call(vm.Argument(1), Value(), Value()));
    if (!vm.Top().is_nil() && !vm.Top().is_string()) vm.Throw(kNoString);
    return true;
  }
  vm.Push(vm.Argument(1));
  if (!vm.ProtectedCall(0, 1, Value())) return false;
  if (vm.Top().is_nil() || vm.Top().is_string() || vm.Top().is_number()) return true;
  vm.Top() = vm.heap().Intern(fmt::format("{}{}", vm.Where(1), kNoString));
  return false;
}

// Compiles the text that a function returns piece by piece.
int LoadPieces(Vm& vm) {
  FunctionArgument(vm, 1);
  const std::string name(TextArgument(vm, 2, "=(load)"));
  vm.meter().Pay(Cost::kScanning, name.size());
  std::string source;
  while (source.size() <= kMaxSourceBytes) {
    if (!ReadPiece(vm)) {
      vm.Push(Value());
      vm.Rotate(2);
      return 2;
    }
    const Value piece = vm.Top();
    vm.Pop(1);
    if (piece.is_nil() || (piece.is_string() && piece.string->size == 0)) break;
    source += vm.Print(piece);
  }
  return Load(vm, source, name);
}

int CollectGarbage(Vm& vm) {
  enum Option { kCollect, kStop, kRestart, kCount, kStep, kPause, kStepSize };
  const int option = OptionArgument(
      vm, 1, "collect", {"collect", "stop", "restart", "count", "step", "setpause", "setstepmul"});
  if (option == kCollect) vm.CollectGarbage();
  if (option == kCount) return vm.Return(static_cast<double>(vm.heap().used()) / 1024);
  if (option == kStep) return vm.Return(Value::Boolean(false));
  return vm.Return(option >= kPause ? 200.0 : 0.0);
}

int GarbageInfo(Vm& vm) { return vm.Return(static_cast<double>(vm.heap().used() >> 10)); }

constexpr LibraryFunction kBaseFunctions[] = {
    {"assert", Assert},
    {"collectgarbage", CollectGarbage},
    {"error", Error},
    {"gcinfo", GarbageInfo},
    {"getmetatable", GetMetatable},
    {"ipairs", IndexPairs},
    {"load", LoadPieces},
    {"loadstring", LoadString},
    {"next", Next},
    {"pairs", Pairs},
    {"pcall", ProtectedCall},
    {"rawequal", RawEquals},
    {"rawget", RawGet},
    {"rawset", RawSet},
    {"select", Select},
    {"setmetatable", SetMetatable},
    {"tonumber", ToNumber},
    {"tostring", ToString},
    {"type", TypeOf},
    {"unpack", Unpack},
    {"xpcall", ProtectedCallWithHandler},
    {kNextIndexName, NextIndex},
};

}  // namespace

Library BaseLibrary() { return kBaseFunctions; }

}  // namespace kdb::script
