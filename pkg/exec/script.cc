// EVAL EVALSHA and their _RO forms, SCRIPT and its subcommands.
#include <string>

#include "pkg/base/random.h"
#include "pkg/exec/call.h"
#include "pkg/exec/script_host.h"
#include "pkg/exec/script_runner.h"
#include "pkg/exec/script_store.h"
#include "pkg/redis/command_docs.h"
#include "pkg/redis/parse.h"
#include "pkg/script/sha1.h"

namespace kdb::exec {
namespace {

constexpr std::string_view kNoScript = "NOSCRIPT No matching script. Please use EVAL.";
constexpr std::string_view kNoRunner = "ERR scripts do not run here";
constexpr size_t kHexDigits = 40;

std::string ToHex(std::string_view digest) {
  std::string hex;
  for (const char c : digest) {
    hex += "0123456789abcdef"[static_cast<uint8_t>(c) >> 4];
    hex += "0123456789abcdef"[static_cast<uint8_t>(c) & 15];
  }
  return hex;
}

std::string DigestOf(std::string_view text) {
  const std::array<uint8_t, 20> digest = script::Sha1(text);
  return {digest.begin(), digest.end()};
}

absl::StatusOr<size_t> KeyCount(std::span<const std::string_view> args) {
  constexpr size_t kBeforeKeys = 3;
  absl::StatusOr<int64_t> count = redis::IntegerArgument(args[2]);
  if (!count.ok()) return count.status();
  if (*count > static_cast<int64_t>(args.size() - kBeforeKeys)) {
    return absl::InvalidArgumentError("ERR Number of keys can't be greater than number of args");
  }
  if (*count < 0) return absl::InvalidArgumentError("ERR Number of keys can't be negative");
  return static_cast<size_t>(*count);
}

// Differs from run to run, and is the same on every replica.
uint64_t RandomSeed(const Environment& env) {
  return Random(*env.rev * 0x9e3779b97f4a7c15 ^ static_cast<uint64_t>(env.now_ms)).Next();
}

absl::Status Run(Call& call, const ScriptRunner::Script& script, const std::string& digest,
                 size_t key_count) {
  const std::span<const std::string_view> operands = call.args.subspan(3);
  const script::Invocation invocation{.program = *script.program,
                                      .digest = digest,
                                      .keys = operands.first(key_count),
                                      .arguments = operands.subspan(key_count),
                                      .random_seed = RandomSeed(call.env),
                                      .max_reply_bytes = call.env.limits.max_reply_bytes};
  ScriptHost host(call.env, script.read_only || !redis::Writes(call.command));
  const ScriptRunner::Lease interpreter(*call.env.scripts);
  KDB_RETURN_IF_ERROR(interpreter->Run(invocation, host, call.reply));
  call.env.undo = interpreter->stopped();
  host.Finish(call.reply_begin, call.reply);
  return absl::OkStatus();
}

absl::Status Eval(Call& call) {
  if (call.env.scripts == nullptr) return ReplyError(call, kNoRunner);
  KDB_ASSIGN_OR_REPLY(const size_t key_count, KeyCount(call.args));
  const std::string_view text = call.args[1];
  const std::string digest = DigestOf(text), hex = ToHex(digest);
  KDB_ASSIGN_OR_REPLY(const ScriptRunner::Script script, call.env.scripts->Compile(hex, text));
  if (call.env.writer != nullptr) {
    KDB_RETURN_IF_ERROR(ScriptStore(call.env).AddEvaluated(digest, text));
  }
  return Run(call, script, hex, key_count);
}

absl::Status EvalSha(Call& call) {
  if (call.env.scripts == nullptr) return ReplyError(call, kNoRunner);
  const std::string digest = ParseDigest(call.args[1]);
  if (call.args[1].size() != kHexDigits) return ReplyError(call, kNoScript);
  KDB_ASSIGN_OR_REPLY(const size_t key_count, KeyCount(call.args));
  std::string text;
  KDB_ASSIGN_OR_RETURN(const bool found, ScriptStore::Find(call.env.reader, digest, &text));
  if (!found) return ReplyError(call, kNoScript);
  const std::string hex = ToHex(digest);
  KDB_ASSIGN_OR_REPLY(const ScriptRunner::Script script, call.env.scripts->Compile(hex, text));
  return Run(call, script, hex, key_count);
}

absl::Status Load(Call& call) {
  if (call.env.scripts == nullptr) return ReplyError(call, kNoRunner);
  const std::string_view text = call.args[2];
  const std::string digest = DigestOf(text), hex = ToHex(digest);
  KDB_ASSIGN_OR_REPLY(const ScriptRunner::Script script, call.env.scripts->Compile(hex, text));
  KDB_ASSIGN_OR_RETURN(const bool stored, ScriptStore(call.env).AddLoaded(digest, text));
  if (!stored) {
    return ReplyError(call, "ERR too many scripts are loaded: SCRIPT FLUSH makes room");
  }
  call.reply.Bulk(hex);
  return absl::OkStatus();
}

absl::Status Exists(Call& call) {
  call.reply.Array(call.args.size() - 2);
  std::string text;
  for (const std::string_view hex : call.args.subspan(2)) {
    const std::string digest = ParseDigest(hex);
    bool found = false;
    if (!digest.empty()) {
      KDB_ASSIGN_OR_RETURN(found, ScriptStore::Find(call.env.reader, digest, &text));
    }
    call.reply.Integer(found ? 1 : 0);
  }
  return absl::OkStatus();
}

absl::Status Flush(Call& call) {
  if (call.args.size() > 3 ||
      (call.args.size() == 3 && !redis::EqualsIgnoreCase(call.args[2], "async") &&
       !redis::EqualsIgnoreCase(call.args[2], "sync"))) {
    return ReplyError(call, "ERR SCRIPT FLUSH only support SYNC|ASYNC option");
  }
  ScriptStore(call.env).Clear();
  call.reply.Ok();
  return absl::OkStatus();
}

// Scripts end by themselves, at their limits.
absl::Status Kill(Call& call) {
  return ReplyError(call, "NOTBUSY No scripts in execution right now.");
}

absl::Status Help(Call& call) {
  redis::AppendHelp(*redis::FindCommand("script"), call.reply);
  return absl::OkStatus();
}

constexpr ExecutorRow kRows[] = {
    {"eval", Eval},          {"eval_ro", Eval},         {"evalsha", EvalSha},
    {"evalsha_ro", EvalSha}, {"script|exists", Exists}, {"script|flush", Flush},
    {"script|help", Help},   {"script|kill", Kill},     {"script|load", Load},
};

}  // namespace

std::span<const ExecutorRow> ScriptExecutors() { return kRows; }

}  // namespace kdb::exec
