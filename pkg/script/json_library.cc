#include <fmt/format.h>

#include <climits>

#include "pkg/script/arguments.h"
#include "pkg/script/json.h"
#include "pkg/script/library.h"
#include "pkg/script/session.h"

namespace kdb::script {
namespace {

JsonSettings& Settings(Vm& vm) { return vm.session->json; }

void CheckSettingArguments(Vm& vm, int most) {
  CheckArgument(vm, vm.argument_count() <= most, most + 1, "found too many arguments");
}

// Changes a setting if there is an argument, and returns it.
void IntegerSetting(Vm& vm, const Value& value, int* setting, int least, int most) {
  if (!value.is_nil()) {
    double number = 0;
    if (!vm.ToNumber(value, &number)) WrongType(vm, 1, "number");
    const bool fits = number >= least && number <= most;
    if (!fits) BadArgument(vm, 1, fmt::format("expected integer between {} and {}", least, most));
    *setting = static_cast<int>(number);
  }
  vm.Push(static_cast<double>(*setting));
}

void SwitchSetting(Vm& vm, const Value& value, int* setting, bool has_null = false) {
  if (value.type == Type::kBoolean) {
    *setting = value.boolean ? 1 : 0;
  } else if (!value.is_nil()) {
    *setting = has_null ? OptionArgument(vm, 1, "", {"off", "on", "null"})
                        : OptionArgument(vm, 1, "", {"off", "on"});
  }
  *setting == 2 ? vm.Push(vm.heap().Intern("null")) : vm.Push(Value::Boolean(*setting == 1));
}

int Encode(Vm& vm) {
  CheckArgument(vm, vm.argument_count() == 1, 1, "expected 1 argument");
  TextBuffer out(vm.heap());
  EncodeJson(vm, Settings(vm), vm.Argument(1), out);
  return vm.Return(out.Finish());
}

int Decode(Vm& vm) {
  CheckArgument(vm, vm.argument_count() == 1, 1, "expected 1 argument");
  const std::string_view text = TextArgument(vm, 1)->view();
  vm.SpendOnText(text);
  return vm.Return(DecodeJson(vm, Settings(vm), text));
}

int EncodeSparseArray(Vm& vm) {
  CheckSettingArguments(vm, 3);
  const Value convert = vm.Argument(1), ratio = vm.Argument(2), safe = vm.Argument(3);
  SwitchSetting(vm, convert, &Settings(vm).encode_sparse_convert);
  IntegerSetting(vm, ratio, &Settings(vm).encode_sparse_ratio, 0, INT_MAX);
  IntegerSetting(vm, safe, &Settings(vm).encode_sparse_safe, 0, INT_MAX);
  return 3;
}

template <int JsonSettings::*setting, int most>
int Integer(Vm& vm) {
  CheckSettingArguments(vm, 1);
  IntegerSetting(vm, vm.Argument(1), &(Settings(vm).*setting), 1, most);
  return 1;
}

template <int JsonSettings::*setting, bool has_null = false>
int Switch(Vm& vm) {
  CheckSettingArguments(vm, 1);
  SwitchSetting(vm, vm.Argument(1), &(Settings(vm).*setting), has_null);
  return 1;
}

// Its settings are those of cjson: the script has one set of them.
int New(Vm& vm) {
  const Value json = vm.globals()->Get(vm.heap(), vm.heap().Intern("cjson"));
  Table* made = NewTable(vm.heap());
  Value key, value;
  while (json.table->Next(vm.heap(), &key, &value) && !key.is_nil()) {
    made->Set(vm.heap(), key, value);
  }
  return vm.Return(made);
}

constexpr LibraryFunction kJsonFunctions[] = {
    {"decode", Decode},
    {"decode_invalid_numbers", Switch<&JsonSettings::decode_invalid_numbers>},
    {"decode_max_depth", Integer<&JsonSettings::decode_max_depth, INT_MAX>},
    {"encode", Encode},
    {"encode_invalid_numbers", Switch<&JsonSettings::encode_invalid_numbers, true>},
    {"encode_keep_buffer", Switch<&JsonSettings::encode_keep_buffer>},
    {"encode_max_depth", Integer<&JsonSettings::encode_max_depth, INT_MAX>},
    {"encode_number_precision", Integer<&JsonSettings::encode_number_precision, 14>},
    {"encode_sparse_array", EncodeSparseArray},
    {"new", New},
};

}  // namespace

Library JsonLibrary() { return kJsonFunctions; }

}  // namespace kdb::script
