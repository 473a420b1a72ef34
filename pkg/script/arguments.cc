#include "pkg/script/arguments.h"

#include <fmt/format.h>

#include <algorithm>

#include "pkg/script/number.h"

namespace kdb::script {

void BadArgument(Vm& vm, int n, std::string_view why) {
  const OperandName called = vm.CalledAs();
  const std::string_view name = called.kind == OperandName::Kind::kNone ? "?" : called.name;
  if (called.kind == OperandName::Kind::kMethod && --n == 0) {
    vm.Throw(fmt::format("calling '{}' on bad self ({})", name, why));
  }
  vm.Throw(fmt::format("bad argument #{} to '{}' ({})", n, name, why));
}

void WrongType(Vm& vm, int n, std::string_view expected) {
  const std::string_view got = n > vm.argument_count() ? "no value" : TypeName(vm.Argument(n).type);
  BadArgument(vm, n, fmt::format("{} expected, got {}", expected, got));
}

Value AnyArgument(Vm& vm, int n) {
  CheckArgument(vm, n <= vm.argument_count(), n, "value expected");
  return vm.Argument(n);
}

double NumberArgument(Vm& vm, int n) {
  double number = 0;
  if (!vm.ToNumber(vm.Argument(n), &number)) WrongType(vm, n, "number");
  return number;
}

int64_t IntegerArgument(Vm& vm, int n) { return ToInteger(NumberArgument(vm, n)); }

int64_t IntegerArgument(Vm& vm, int n, int64_t otherwise) {
  return vm.Argument(n).is_nil() ? otherwise : IntegerArgument(vm, n);
}

String* TextArgument(Vm& vm, int n) {
  const Value value = vm.Argument(n);
  if (value.is_string()) return value.string;
  if (!value.is_number()) WrongType(vm, n, "string");
  return vm.heap().Intern(vm.Print(value));
}

std::string_view TextArgument(Vm& vm, int n, std::string_view otherwise) {
  return vm.Argument(n).is_nil() ? otherwise : TextArgument(vm, n)->view();
}

Table* TableArgument(Vm& vm, int n) {
  const Value value = vm.Argument(n);
  if (!value.is_table()) WrongType(vm, n, "table");
  return value.table;
}

Value FunctionArgument(Vm& vm, int n) {
  const Value value = vm.Argument(n);
  if (!value.is_function()) WrongType(vm, n, "function");
  return value;
}

bool TruthArgument(Vm& vm, int n) { return vm.Argument(n).truthy(); }

int OptionArgument(Vm& vm, int n, std::string_view otherwise,
                   std::initializer_list<std::string_view> options) {
  const std::string_view name = TextArgument(vm, n, otherwise);
  const auto found = std::find(options.begin(), options.end(), name);
  if (found == options.end()) BadArgument(vm, n, fmt::format("invalid option '{}'", name));
  return static_cast<int>(found - options.begin());
}

}  // namespace kdb::script
