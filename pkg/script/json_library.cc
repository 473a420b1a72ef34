#include <fmt/format.h>

#include <algorithm>
#include <climits>

#include "pkg/base/apply_levels.h"
#include "pkg/script/arguments.h"
#include "pkg/script/json.h"
#include "pkg/script/library.h"
#include "pkg/script/session.h"

namespace kdb::script {
namespace {

using JsonSetting = int JsonSettings::*;

constexpr JsonSetting kJsonSettings[] = {
    &JsonSettings::encode_sparse_convert,   &JsonSettings::encode_sparse_ratio,
    &JsonSettings::encode_sparse_safe,      &JsonSettings::encode_max_depth,
    &JsonSettings::encode_number_precision, &JsonSettings::encode_keep_buffer,
    &JsonSettings::encode_invalid_numbers,  &JsonSettings::decode_max_depth,
    &JsonSettings::decode_invalid_numbers,
};

// The functions of an instance from cjson.new() share a hidden table with the settings that the
// script has changed. Returns null for a function of cjson itself.
Table* InstanceSettings(Vm& vm) {
  const Value& own = vm.RunningNative()->state[0];
  return own.is_table() ? own.table : nullptr;
}

Value KeyOfSetting(JsonSetting setting) {
  return static_cast<double>(std::ranges::find(kJsonSettings, setting) - kJsonSettings + 1);
}

JsonSettings Settings(Vm& vm) {
  Table* const own = InstanceSettings(vm);
  if (own == nullptr) return vm.session->json;
  JsonSettings settings;
  for (const JsonSetting setting : kJsonSettings) {
    const Value value = own->Get(vm.heap(), KeyOfSetting(setting));
    if (value.is_number()) settings.*setting = static_cast<int>(value.number);
  }
  return settings;
}

void ChangeSetting(Vm& vm, JsonSetting setting, int value) {
  if (Table* const own = InstanceSettings(vm)) {
    own->Set(vm.heap(), KeyOfSetting(setting), static_cast<double>(value));
  } else {
    vm.session->json.*setting = value;
  }
}

void CheckSettingArguments(Vm& vm, int most) {
  CheckArgument(vm, vm.argument_count() <= most, most + 1, "found too many arguments");
}

// Changes a setting if there is an argument, and returns it.
void IntegerSetting(Vm& vm, const Value& value, JsonSetting setting, int least, int most) {
  if (!value.is_nil()) {
    double number = 0;
    if (!vm.ToNumber(value, &number)) WrongType(vm, 1, "number");
    const bool fits = number >= least && number <= most;
    if (!fits) BadArgument(vm, 1, fmt::format("expected integer between {} and {}", least, most));
    ChangeSetting(vm, setting, static_cast<int>(number));
  }
  vm.Push(static_cast<double>(Settings(vm).*setting));
}

void SwitchSetting(Vm& vm, const Value& value, JsonSetting setting, bool has_null = false) {
  if (value.type == Type::kBoolean) {
    ChangeSetting(vm, setting, value.boolean ? 1 : 0);
  } else if (!value.is_nil()) {
    ChangeSetting(vm, setting,
                  has_null ? OptionArgument(vm, 1, "", {"off", "on", "null"})
                           : OptionArgument(vm, 1, "", {"off", "on"}));
  }
  const int state = Settings(vm).*setting;
  state == 2 ? vm.Push(vm.heap().Intern("null")) : vm.Push(Value::Boolean(state == 1));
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
  SwitchSetting(vm, convert, &JsonSettings::encode_sparse_convert);
  IntegerSetting(vm, ratio, &JsonSettings::encode_sparse_ratio, 0, INT_MAX);
  IntegerSetting(vm, safe, &JsonSettings::encode_sparse_safe, 0, INT_MAX);
  return 3;
}

template <JsonSetting setting, int most>
int Integer(Vm& vm) {
  CheckSettingArguments(vm, 1);
  IntegerSetting(vm, vm.Argument(1), setting, 1, most);
  return 1;
}

template <JsonSetting setting, bool has_null = false>
int Switch(Vm& vm) {
  CheckSettingArguments(vm, 1);
  SwitchSetting(vm, vm.Argument(1), setting, has_null);
  return 1;
}

Value BindToSettings(Heap& heap, const Value& function, Table* settings) {
  Native* bound = heap.Create<Native>(Kind::kNative);
  bound->run = static_cast<const Native*>(function.function)->run;
  bound->state[0] = settings;
  return Value::Function(bound);
}

// Below kParityLevel, an instance shares the settings of cjson.
int New(Vm& vm) {
  const Value json = vm.globals()->Get(vm.heap(), vm.heap().Intern("cjson"));
  Table* made = NewTable(vm.heap());
  Table* const settings = vm.apply_level >= kParityLevel ? NewTable(vm.heap()) : nullptr;
  Value key, value;
  while (json.table->Next(vm.heap(), &key, &value) && !key.is_nil()) {
    const bool binds =
        settings != nullptr && value.is_function() && value.function->kind == Kind::kNative;
    made->Set(vm.heap(), key, binds ? BindToSettings(vm.heap(), value, settings) : value);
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
