#include <fmt/format.h>

#include <algorithm>

#include "pkg/script/arguments.h"
#include "pkg/script/library.h"
#include "pkg/script/table_sort.h"
#include "pkg/script/text_buffer.h"

namespace kdb::script {
namespace {

int64_t LengthOf(Vm& vm, const Table& table) {
  return static_cast<int64_t>(table.Length(vm.heap()));
}

Value At(Vm& vm, const Table& table, int64_t i) {
  vm.meter().Pay(Cost::kElements, 1);
  return table.Get(vm.heap(), i);
}

void Store(Vm& vm, Table* table, int64_t i, const Value& value) {
  vm.meter().Pay(Cost::kElements, 1);
  vm.RawSet(table, static_cast<double>(i), value);
}

int Concat(Vm& vm) {
  const std::string_view separator = TextArgument(vm, 2, "");
  const Table* table = TableArgument(vm, 1);
  const int64_t from = IntegerArgument(vm, 3, 1);
  const int64_t to = vm.Argument(4).is_nil() ? LengthOf(vm, *table) : IntegerArgument(vm, 4);
  TextBuffer out(vm.heap());
  for (int64_t i = from; i <= to; ++i) {
    const Value value = At(vm, *table, i);
    if (!value.is_string() && !value.is_number()) {
      vm.Throw(fmt::format("invalid value ({}) at index {} in table for 'concat'",
                           TypeName(value.type), i));
    }
    value.is_string() ? out.Append(value.string->view()) : out.Append(vm.Print(value));
    if (i == to) break;
    out.Append(separator);
  }
  return vm.Return(out.Finish());
}

int ForEach(Vm& vm) {
  const Table* table = TableArgument(vm, 1);
  const Value function = FunctionArgument(vm, 2);
  Value key, value;
  while (table->Next(vm.heap(), &key, &value) && !key.is_nil()) {
    vm.Push(key);
    const Value result = vm.Call(function, key, value);
    vm.Pop(1);
    if (!result.is_nil()) return vm.Return(result);
  }
  return 0;
}

int ForEachIndex(Vm& vm) {
  const Table* table = TableArgument(vm, 1);
  const Value function = FunctionArgument(vm, 2);
  const int64_t length = LengthOf(vm, *table);
  for (int64_t i = 1; i <= length; ++i) {
    const Value result = vm.Call(function, static_cast<double>(i), At(vm, *table, i));
    if (!result.is_nil()) return vm.Return(result);
  }
  return 0;
}

int GetLength(Vm& vm) {
  return vm.Return(static_cast<double>(LengthOf(vm, *TableArgument(vm, 1))));
}

int SetLength(Vm& vm) {
  TableArgument(vm, 1);
  vm.Throw("'setn' is obsolete");
}

int Insert(Vm& vm) {
  Table* table = TableArgument(vm, 1);
  const int64_t end = LengthOf(vm, *table) + 1;
  if (vm.argument_count() == 2) {
    Store(vm, table, end, vm.Argument(2));
    return 0;
  }
  if (vm.argument_count() != 3) vm.Throw("wrong number of arguments to 'insert'");
  const int64_t position = IntegerArgument(vm, 2);
  for (int64_t i = std::max(end, position); i > position; --i) {
    Store(vm, table, i, At(vm, *table, i - 1));
  }
  Store(vm, table, position, vm.Argument(3));
  return 0;
}

int Remove(Vm& vm) {
  Table* table = TableArgument(vm, 1);
  const int64_t end = LengthOf(vm, *table);
  const int64_t position = IntegerArgument(vm, 2, end);
  if (position < 1 || position > end) return 0;
  const Value removed = At(vm, *table, position);
  for (int64_t i = position; i < end; ++i) Store(vm, table, i, At(vm, *table, i + 1));
  Store(vm, table, end, Value());
  return vm.Return(removed);
}

int LargestKey(Vm& vm) {
  const Table* table = TableArgument(vm, 1);
  double largest = 0;
  Value key, value;
  while (table->Next(vm.heap(), &key, &value) && !key.is_nil()) {
    vm.meter().Pay(Cost::kElements, 1);
    if (key.is_number()) largest = std::max(largest, key.number);
  }
  return vm.Return(largest);
}

int Sort(Vm& vm) {
  Table* table = TableArgument(vm, 1);
  const int64_t length = LengthOf(vm, *table);
  if (!vm.Argument(2).is_nil()) FunctionArgument(vm, 2);
  TableSorter(vm, table, vm.Argument(2)).Sort(1, length);
  return 0;
}

constexpr LibraryFunction kTableFunctions[] = {
    {"concat", Concat},  {"foreach", ForEach}, {"foreachi", ForEachIndex},
    {"getn", GetLength}, {"insert", Insert},   {"maxn", LargestKey},
    {"remove", Remove},  {"setn", SetLength},  {"sort", Sort},
};

}  // namespace

Library TableLibrary() { return kTableFunctions; }

}  // namespace kdb::script
