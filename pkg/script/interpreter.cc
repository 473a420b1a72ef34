#include "pkg/script/interpreter.h"

#include <fmt/format.h>

#include <string>

#include "pkg/script/reply_values.h"
#include "pkg/script/vm.h"

namespace kdb::script {
namespace {

void SetTexts(Vm& vm, std::string_view name, std::span<const std::string_view> texts) {
  Table* table = NewTable(vm.heap(), texts.size());
  for (size_t i = 0; i < texts.size(); ++i) table->array[i] = vm.heap().Intern(texts[i]);
  vm.globals()->Set(vm.heap(), vm.heap().Intern(name), table);
}

void SetGlobals(Vm& vm, const Invocation& invocation) {
  SetTexts(vm, "KEYS", invocation.keys);
  SetTexts(vm, "ARGV", invocation.arguments);
  vm.globals()->Set(vm.heap(), vm.heap().Intern("_G"), vm.globals());
  vm.globals()->metatable = vm.shared().globals_metatable;
  vm.globals()->readonly = true;
}

// The error's own text. Scripts may raise any value.
std::string TextOf(Vm& vm, const Value& error) {
  if (!error.is_table()) return fmt::format("ERR {}", Vm::ToText(error));
  const Value text = error.table->Get(vm.heap(), vm.shared().err);
  if (text.is_string() || text.is_number()) return Vm::ToText(text);
  return "ERR the script raised a table without a text in its field 'err'";
}

void ReplyError(const Vm& vm, std::string_view digest, std::string_view text,
                resp::ReplyWriter& reply) {
  const Vm::Origin origin = vm.ErrorOrigin();
  reply.Error(fmt::format("{} script: {}, on {}:{}.", text, digest, origin.source, origin.line));
}

// False: a limit ended it.
bool Execute(Vm& vm, const Invocation& invocation, resp::ReplyWriter& reply) {
  const size_t begin = reply.size();
  try {
    vm.meter().Spend(CompileSteps(invocation.program.source.size()));
    SetGlobals(vm, invocation);
    vm.Push(Value::Function(vm.Load(invocation.program)));
    vm.Call(0, 1);
    WriteReplyValue(vm, vm.Top(), invocation.max_reply_bytes, reply);
  } catch (const ScriptError& error) {
    reply.Rewind(begin);
    ReplyError(vm, invocation.digest, TextOf(vm, error.value), reply);
  } catch (const Stopped& stopped) {
    reply.Rewind(begin);
    ReplyError(vm, invocation.digest, stopped.reason, reply);
    return false;
  }
  return true;
}

}  // namespace

Interpreter::Interpreter(const Limits& limits)
    : limits_(limits), heap_(meter_, nullptr, limits.memory_bytes) {}

absl::Status Interpreter::Run(const Invocation& invocation, Host& host, resp::ReplyWriter& reply) {
  meter_ = Meter(limits_.steps);
  meter_.TrySpend(static_cast<uint64_t>(invocation.steps_used));  // else the first step stops it
  absl::Status status;
  try {
    const Shared& shared = SharedLibraries(invocation.apply_level);
    heap_.SetShared(&shared.heap);
    Vm vm(heap_, shared);
    Session session(host);
    vm.session = &session;
    vm.random_state = invocation.random_seed;
    vm.apply_level = invocation.apply_level;
    stopped_ = !Execute(vm, invocation, reply);
  } catch (const HostFailed& failed) {
    status = failed.status;
  }
  heap_.Reset();
  return status;
}

}  // namespace kdb::script
