// redis.call and its like. Errors read as those of Redis 7.0.
#include <fmt/format.h>

#include <cmath>
#include <string>

#include "absl/container/inlined_vector.h"
#include "pkg/base/sha1.h"
#include "pkg/script/arguments.h"
#include "pkg/script/library.h"
#include "pkg/script/number.h"
#include "pkg/script/reply_values.h"
#include "pkg/script/session.h"

namespace kdb::script {
namespace {

// Most commands need no allocation for these.
using NumberTexts = absl::InlinedVector<std::string, 8>;
using CommandWords = absl::InlinedVector<std::string_view, 16>;
constexpr size_t kKeptReplyBytes = 64 << 10;

// As a command's error, so that the script's own error can show it.
[[noreturn]] void Fail(Vm& vm, std::string_view message) {
  throw ScriptError{ErrorTable(vm, fmt::format("ERR {}", message))};
}

// Redis drops the sign of -0 here.
std::string NumberAsArgument(const Vm& vm, double number) {
  constexpr int kExactDigits = 17;
  vm.SpendOnPrinting(number);
  const DoubleFormat format = vm.session->format_double;
  if (format == nullptr || std::isnan(number)) return FormatNumber(number, kExactDigits);
  return format(number == 0 ? 0.0 : number);
}

// The arguments of the running function as a command; why they are none, otherwise.
std::string_view ReadCommand(Vm& vm, NumberTexts* numbers, CommandWords* command) {
  const int count = vm.argument_count();
  if (count == 0) return "ERR Please specify at least one argument for this redis lib call";
  numbers->reserve(static_cast<size_t>(count));
  for (int i = 1; i <= count; ++i) {
    const Value argument = vm.Argument(i);
    if (argument.is_string()) {
      command->push_back(argument.string->view());
    } else if (argument.is_number()) {
      command->push_back(numbers->emplace_back(NumberAsArgument(vm, argument.number)));
    } else {
      return "ERR Lua redis lib command arguments must be strings or integers";
    }
  }
  return {};
}

Value ExecuteCommand(Vm& vm) {
  NumberTexts numbers;
  CommandWords command;
  vm.meter().Pay(Cost::kCommand, static_cast<uint64_t>(vm.argument_count()));
  if (const std::string_view error = ReadCommand(vm, &numbers, &command); !error.empty()) {
    return ErrorTable(vm, error);
  }
  Session& session = *vm.session;
  std::string& reply = session.reply;
  reply.clear();
  const absl::Status status = session.host.Call(command, session.version, vm.meter(), &reply);
  if (!status.ok()) throw HostFailed{status};
  vm.meter().Spend(0);  // the host may have used up what there was
  vm.heap().CheckRoom(reply.size());
  const Value value = ReadReplyValue(vm, reply);
  if (reply.capacity() > kKeptReplyBytes) std::string().swap(reply);
  return value;
}

bool IsError(Vm& vm, const Value& reply) {
  return reply.is_table() && reply.table->Get(vm.heap(), vm.shared().err).is_string();
}

int Call(Vm& vm) {
  const Value reply = ExecuteCommand(vm);
  if (IsError(vm, reply)) throw ScriptError{reply};
  return vm.Return(reply);
}

int RedisProtectedCall(Vm& vm) { return vm.Return(ExecuteCommand(vm)); }

// An error's text begins with a code: "CODE text", or ERR.
std::string WithCode(std::string_view text) {
  if (text.starts_with('-')) text.remove_prefix(1);
  while (text.ends_with('\r') || text.ends_with('\n')) text.remove_suffix(1);
  return text.find(' ') == text.npos ? fmt::format("ERR {}", text) : std::string(text);
}

bool HasOneText(Vm& vm) { return vm.argument_count() == 1 && vm.Argument(1).is_string(); }

int ErrorReply(Vm& vm) {
  vm.meter().Pay(Cost::kScanning, HasOneText(vm) ? vm.Argument(1).string->size : 0);
  return vm.Return(HasOneText(vm) ? ErrorTable(vm, WithCode(vm.Argument(1).string->view()))
                                  : ErrorTable(vm, "ERR wrong number or type of arguments"));
}

int StatusReply(Vm& vm) {
  return vm.Return(HasOneText(vm) ? StatusTable(vm, vm.Argument(1))
                                  : ErrorTable(vm, "ERR wrong number or type of arguments"));
}

int Digest(Vm& vm) {
  if (vm.argument_count() != 1) Fail(vm, "wrong number of arguments");
  const Value value = vm.Argument(1);
  const std::string text = value.is_string() || value.is_number() ? Vm::ToText(value) : "";
  vm.meter().Pay(Cost::kSha1, text.size());
  return vm.Return(Sha1Hex(text));
}

int Log(Vm& vm) {
  constexpr int kMostSevere = 3;
  const int count = vm.argument_count();
  if (count < 2) Fail(vm, "redis.log() requires two arguments or more.");
  double level = 0;
  if (!vm.ToNumber(vm.Argument(1), &level)) {
    Fail(vm, "First argument must be a number (log level).");
  }
  if (!(level >= 0 && level <= kMostSevere)) Fail(vm, "Invalid debug level.");
  TextBuffer text(vm.heap());
  for (int i = 2; i <= count; ++i) {
    const Value value = vm.Argument(i);
    if (i > 2) text.Append(' ');
    if (value.is_string() || value.is_number()) text.Append(vm.Print(value));
  }
  vm.session->host.Log(static_cast<int>(level), text.view());
  return 0;
}

int SetReplyVersion(Vm& vm) {
  if (vm.argument_count() != 1) Fail(vm, "redis.setresp() requires one argument.");
  double version = 0;
  vm.ToNumber(vm.Argument(1), &version);
  if (version != 2 && version != 3) Fail(vm, "RESP version must be 2 or 3.");
  vm.session->version = version == 2 ? resp::Version::kResp2 : resp::Version::kResp3;
  return 0;
}

int CheckPermission(Vm& vm) {
  NumberTexts numbers;
  CommandWords command;
  if (vm.argument_count() == 0) {
    Fail(vm, "Please specify at least one argument for this redis.acl_check_cmd() call");
  }
  if (!ReadCommand(vm, &numbers, &command).empty()) {
    Fail(vm, "redis.acl_check_cmd() command arguments must be strings or integers");
  }
  vm.meter().Pay(Cost::kCommandError);  // the host may build one to find the command
  if (!vm.session->host.Knows(command)) {
    Fail(vm, "Invalid command passed to redis.acl_check_cmd()");
  }
  return vm.Return(Value::Boolean(vm.session->host.Permits(command, vm.meter())));
}

// Replication and the debugger are not the script's affair here: the log has the script itself.
int ReplicateCommands(Vm& vm) { return vm.Return(Value::Boolean(true)); }
int SetReplication(Vm&) { return 0; }
int Breakpoint(Vm& vm) { return vm.Return(Value::Boolean(false)); }
int Debug(Vm&) { return 0; }

constexpr LibraryFunction kRedisFunctions[] = {
    {"acl_check_cmd", CheckPermission},
    {"breakpoint", Breakpoint},
    {"call", Call},
    {"debug", Debug},
    {"error_reply", ErrorReply},
    {"log", Log},
    {"pcall", RedisProtectedCall},
    {"replicate_commands", ReplicateCommands},
    {"set_repl", SetReplication},
    {"setresp", SetReplyVersion},
    {"sha1hex", Digest},
    {"status_reply", StatusReply},
};

}  // namespace

Library RedisLibrary() { return kRedisFunctions; }

}  // namespace kdb::script
