#include "pkg/script/interpreter.h"

#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <utility>

#include "pkg/script/function_loader.h"
#include "pkg/script/reply_values.h"
#include "pkg/script/vm.h"

namespace kdb::script {
namespace {

Table* TableOfTexts(Vm& vm, std::span<const std::string_view> texts) {
  Table* table = NewTable(vm.heap(), texts.size());
  for (size_t i = 0; i < texts.size(); ++i) table->array[i] = vm.heap().Intern(texts[i]);
  return table;
}

void SetGlobal(Vm& vm, std::string_view name, const Value& value) {
  vm.globals()->Set(vm.heap(), vm.heap().Intern(name), value);
}

void SealGlobals(Vm& vm) {
  SetGlobal(vm, "_G", vm.globals());
  vm.globals()->metatable = vm.shared().globals_metatable;
  vm.globals()->readonly = true;
}

void CallScript(Vm& vm, const Invocation& invocation) {
  SetGlobal(vm, "KEYS", TableOfTexts(vm, invocation.keys));
  SetGlobal(vm, "ARGV", TableOfTexts(vm, invocation.arguments));
  SealGlobals(vm);
  vm.Push(invocation.prepared != nullptr ? (*invocation.prepared)->entry()
                                         : Value::Function(vm.Load(invocation.program)));
  vm.Call(0, 1);
}

void SealGlobalsOfLibrary(Vm& vm) {
  SetGlobal(vm, "KEYS", Value());
  SetGlobal(vm, "ARGV", Value());
  SealGlobals(vm);
}

std::vector<FunctionInfo> RunTopLevel(Vm& vm, const Program& library) {
  SealGlobalsOfLibrary(vm);
  return LoadFunctions(vm, library);
}

void CallFunction(Vm& vm, const Invocation& invocation) {
  if (invocation.prepared == nullptr) {
    RunTopLevel(vm, invocation.program);
  } else {
    SealGlobalsOfLibrary(vm);
    vm.Push((*invocation.prepared)->entry());
  }
  vm.Push(vm.Top().table->Get(vm.heap(), vm.heap().Intern(invocation.function)));
  vm.Push(TableOfTexts(vm, invocation.keys));
  vm.Push(TableOfTexts(vm, invocation.arguments));
  vm.Call(2, 1);
}

// The error's own text. Scripts may raise any value.
std::string TextOfError(Vm& vm, const Value& error) {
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

std::string TextOfStop(const Stopped& stopped, const Invocation& invocation) {
  if (stopped.advice.empty() || invocation.apply_level < kStepLevel) return stopped.reason;
  return fmt::format("{}; {}", stopped.reason, stopped.advice);
}

// False: a limit ended it.
bool Execute(Vm& vm, const Invocation& invocation, resp::ReplyWriter& reply) {
  const size_t begin = reply.size();
  try {
    if (invocation.prepared == nullptr) {
      vm.meter().Pay(Cost::kCompiling, invocation.program.source.size());
    }
    invocation.function.empty() ? CallScript(vm, invocation) : CallFunction(vm, invocation);
    WriteReplyValue(vm, vm.Top(), invocation.max_reply_bytes, reply);
  } catch (const ScriptError& error) {
    reply.Rewind(begin);
    ReplyError(vm, invocation.digest, TextOfError(vm, error.value), reply);
  } catch (const Stopped& stopped) {
    reply.Rewind(begin);
    ReplyError(vm, invocation.digest, TextOfStop(stopped, invocation), reply);
    return false;
  }
  return true;
}

absl::Status RegistrationError(std::string_view text) {
  return absl::InvalidArgumentError(fmt::format("ERR Error registering functions: {}", text));
}

absl::StatusOr<std::vector<FunctionInfo>> RegisterFunctions(Vm& vm, const Program& library) {
  try {
    vm.meter().Pay(Cost::kCompiling, library.source.size());
    return RunTopLevel(vm, library);
  } catch (const ScriptError& error) {
    return RegistrationError(TextOfError(vm, error.value));
  }
}

// The top level of a library cannot see the steps, the time or the arguments of the run.
void Prepare(const Invocation& invocation, Host& host, Prepared& prepared) {
  const Program& program = invocation.program;
  Vm vm(prepared.heap(), SharedLibraries(invocation.apply_level));
  Session session(host);
  vm.session = &session;
  vm.apply_level = invocation.apply_level;
  vm.meter().Pay(Cost::kCompiling, program.source.size());
  if (invocation.function.empty()) {
    return prepared.Finish(vm, program, Value::Function(vm.Load(program)));
  }
  try {
    RunTopLevel(vm, program);
  } catch (const ScriptError& error) {
    throw Stopped{TextOfError(vm, error.value)};
  }
  prepared.Finish(vm, program, Value(vm.Top()));
}

}  // namespace

Interpreter::Interpreter(const Limits& limits)
    : limits_(limits), heap_(meter_, nullptr, limits.memory_bytes) {}

void Interpreter::StartMeter(const Invocation& invocation) {
  meter_ = Meter(std::min(limits_.steps, invocation.max_steps), invocation.apply_level);
  meter_.TrySpend(static_cast<uint64_t>(invocation.steps_used));  // else the first step stops it
}

// Preparing gets only the steps that the run has left. If they do not suffice, the run ends as it
// does where the program was prepared before: when it pays.
void Interpreter::StartFromPrepared(const Invocation& invocation, Host& host) {
  std::unique_ptr<Prepared>& prepared = *invocation.prepared;
  const bool pays = !invocation.preparation_is_paid;
  if (prepared == nullptr) {
    const int64_t limit = std::min(limits_.steps, invocation.max_steps);
    const int64_t steps = pays ? std::max<int64_t>(limit - meter_.used(), 0) : limit;
    auto made =
        std::make_unique<Prepared>(Limits{steps, limits_.memory_bytes}, invocation.apply_level);
    try {
      Prepare(invocation, host, *made);
    } catch (const Stopped&) {
      meter_.Spend(static_cast<uint64_t>(made->steps()));
      throw;
    }
    prepared = std::move(made);
  }
  if (pays) meter_.Spend(static_cast<uint64_t>(prepared->steps()));
  heap_.StartFrom(prepared->heap());
}

absl::Status Interpreter::Run(const Invocation& invocation, Host& host, resp::ReplyWriter& reply) {
  StartMeter(invocation);
  used_random_ = false;
  absl::Status status;
  try {
    const Shared& shared = SharedLibraries(invocation.apply_level);
    heap_.SetShared(&shared.heap);
    if (invocation.prepared != nullptr) StartFromPrepared(invocation, host);
    Vm vm(heap_, shared);
    Session session(host);
    session.format_double = invocation.format_double;
    vm.session = &session;
    vm.random_state = invocation.random_seed;
    vm.apply_level = invocation.apply_level;
    stopped_ = !Execute(vm, invocation, reply);
    used_random_ = vm.random_state != invocation.random_seed;
  } catch (const HostFailed& failed) {
    status = failed.status;
  } catch (const Stopped& stopped) {
    // Setting up the Vm takes steps and memory, which its transaction may not have left.
    stopped_ = true;
    reply.Error(TextOfStop(stopped, invocation));
  }
  heap_.Reset();
  return status;
}

absl::StatusOr<std::vector<FunctionInfo>> Interpreter::Register(const Invocation& invocation,
                                                                Host& host) {
  StartMeter(invocation);
  absl::StatusOr<std::vector<FunctionInfo>> functions;
  stopped_ = false;
  try {
    const Shared& shared = SharedLibraries(invocation.apply_level);
    heap_.SetShared(&shared.heap);
    Vm vm(heap_, shared);
    Session session(host);
    vm.session = &session;
    vm.apply_level = invocation.apply_level;
    functions = RegisterFunctions(vm, invocation.program);
  } catch (const Stopped& stopped) {
    stopped_ = true;
    functions = RegistrationError(TextOfStop(stopped, invocation));
  }
  heap_.Reset();
  return functions;
}

}  // namespace kdb::script
