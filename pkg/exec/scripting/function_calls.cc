// FCALL and FCALL_RO, the subcommands of FUNCTION that only read, and the copying of libraries.
#include <fmt/format.h>

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "pkg/exec/scripting/function_store.h"
#include "pkg/exec/scripting/script.h"
#include "pkg/redis/function_payload.h"
#include "pkg/redis/glob.h"
#include "pkg/redis/table/function_rows.h"

namespace kdb::exec {
namespace {

constexpr std::string_view kEngineName = "LUA";

absl::StatusOr<std::shared_ptr<const script::Program>> CompileLibraryOf(
    Environment& env, const StoredFunction& function) {
  KDB_ASSIGN_OR_RETURN(const std::string code, ReadLibraryCode(env.reader, function));
  KDB_ASSIGN_OR_RETURN(ScriptRunner::Script library,
                       env.scripts->CompileLibrary(function.digest, code));
  return std::move(library.program);
}

absl::Status Fcall(Call& call) {
  if (call.env.scripts == nullptr) return ReplyError(call, kNoRunner);
  KDB_ASSIGN_OR_RETURN(const std::optional<StoredFunction> function,
                       FindFunction(call.env.reader, call.args[1]));
  if (!function) return ClientError("ERR Function not found");
  if (!redis::ParseInteger(call.args[2])) return ClientError("ERR Bad number of keys provided");
  KDB_ASSIGN_OR_RETURN(const size_t key_count, ScriptKeyCount(call.args));
  ScriptRunner::Script script{.program = nullptr,
                              .read_only = (function->flags & script::kNoWritesFlag) != 0,
                              .has_shebang = true};
  std::unique_ptr<PreparedScript> library;
  if (call.env.level >= kPriceLevel) {
    KDB_ASSIGN_OR_RETURN(const std::string stamp, ReadLibraryStamp(call.env.reader));
    library = TakePrepared(call.env, stamp + function->digest, /*is_library=*/true);
    script.program = library->program;
  }
  if (script.program == nullptr) {
    KDB_ASSIGN_OR_RETURN(script.program, CompileLibraryOf(call.env, *function));
    if (library != nullptr) library->program = script.program;
  }
  return RunScript(call, script, function->name, key_count, std::move(library));
}

void DescribeFunction(const script::FunctionInfo& function, resp::ReplyWriter& reply) {
  reply.Map(3);
  reply.Bulk("name");
  reply.Bulk(function.name);
  reply.Bulk("description");
  function.description ? reply.Bulk(*function.description) : reply.Null();
  reply.Bulk("flags");
  const size_t begin = reply.size();
  size_t count = 0;
  for (size_t i = 0; i < script::kFunctionFlags.size(); ++i) {
    if ((function.flags >> i & 1) == 0) continue;
    reply.Simple(script::kFunctionFlags[i]);
    ++count;
  }
  reply.InsertSet(begin, count);
}

void DescribeLibrary(std::string_view name, const FunctionLibrary& library, bool with_code,
                     resp::ReplyWriter& reply) {
  reply.Map(with_code ? 4 : 3);
  reply.Bulk("library_name");
  reply.Bulk(name);
  reply.Bulk("engine");
  reply.Bulk(kEngineName);
  reply.Bulk("functions");
  reply.Array(library.functions.size());
  for (const script::FunctionInfo& function : library.functions) DescribeFunction(function, reply);
  if (!with_code) return;
  reply.Bulk("library_code");
  reply.Bulk(library.code);
}

absl::Status FunctionList(Call& call) {
  bool with_code = false;
  std::optional<std::string_view> pattern;
  for (redis::Arguments args = call.ArgumentsFrom(2); !args.done();) {
    if (!with_code && args.Option("WITHCODE")) {
      with_code = true;
    } else if (!pattern && args.Option("LIBRARYNAME")) {
      if (args.done()) return ClientError("ERR library name argument was not given");
      pattern = args.Next();
    } else {
      return ReplyError(call, fmt::format("ERR Unknown argument {}", args.Next()));
    }
  }
  KDB_ASSIGN_OR_RETURN(const LibrarySet set, ReadLibraries(call.env));
  size_t count = 0;
  for (const auto& [name, library] : set.libraries) {
    // In the worst case, each byte of the pattern meets each byte of the name.
    if (pattern) call.keys.work().Spend(static_cast<int64_t>(pattern->size() * name.size()));
    if (pattern && !redis::GlobMatchIgnoreCase(*pattern, name)) continue;
    DescribeLibrary(name, library, with_code, call.reply);
    ++count;
  }
  call.reply.InsertArray(call.reply_begin, count);
  return absl::OkStatus();
}

// It shows no running function: this read does not look at the other threads.
absl::Status FunctionStats(Call& call) {
  KDB_ASSIGN_OR_RETURN(const LibrarySet set, ReadLibraries(call.env));
  resp::ReplyWriter& reply = call.reply;
  reply.Map(2);
  reply.Bulk("running_script");
  reply.Null();
  reply.Bulk("engines");
  reply.Map(1);
  reply.Bulk(kEngineName);
  reply.Map(2);
  reply.Bulk("libraries_count");
  reply.Integer(static_cast<int64_t>(set.libraries.size()));
  reply.Bulk("functions_count");
  reply.Integer(static_cast<int64_t>(set.function_count()));
  return absl::OkStatus();
}

absl::Status FunctionDump(Call& call) {
  KDB_ASSIGN_OR_RETURN(const LibrarySet set, ReadLibraries(call.env));
  std::vector<std::string_view> codes;
  for (const auto& [name, library] : set.libraries) codes.emplace_back(library.code);
  call.reply.Bulk(redis::EncodeFunctionDump(codes));
  return absl::OkStatus();
}

// Functions end by themselves, at their limits.
absl::Status FunctionKill(Call& call) {
  return ReplyError(call, "NOTBUSY No scripts in execution right now.");
}

// A transaction or a script can store this reply, so another text needs a new apply level.
constexpr std::string_view kFunctionHelp[] = {
    "FUNCTION <subcommand> [<arg> [value] [opt] ...]. Subcommands are:",
    "DELETE library-name",
    "    Deletes a library and its functions.",
    "DUMP",
    "    Serializes all libraries.",
    "FLUSH [ASYNC | SYNC]",
    "    Deletes all libraries.",
    "HELP",
    "    Describes the subcommands.",
    "KILL",
    "    Finds no function to stop: each ends at its limits.",
    "LIST [LIBRARYNAME pattern] [WITHCODE]",
    "    Lists libraries and their functions.",
    "LOAD [REPLACE] function-code",
    "    Adds a library to all shard groups.",
    "RESTORE serialized-value [FLUSH | APPEND | REPLACE]",
    "    Adds the libraries that FUNCTION DUMP has serialized.",
    "STATS",
    "    Counts libraries and functions.",
};

absl::Status FunctionHelp(Call& call) {
  call.reply.Array(std::size(kFunctionHelp));
  for (const std::string_view line : kFunctionHelp) call.reply.Simple(line);
  return absl::OkStatus();
}

absl::Status KdbFunctionStamp(Call& call) {
  KDB_ASSIGN_OR_RETURN(const std::string stamp, ReadLibraryStamp(call.env.reader));
  call.reply.Bulk(stamp);
  return absl::OkStatus();
}

absl::Status KdbFunctions(Call& call) {
  std::string bytes;
  KDB_ASSIGN_OR_RETURN(const bool found, call.env.reader.Get(LibrarySetKey(), &bytes));
  found ? call.reply.Bulk(bytes) : call.reply.Null();
  return absl::OkStatus();
}

absl::Status KdbSetFunctions(Call& call) {
  KDB_ASSIGN_OR_RETURN(const bool valid, AdoptLibraries(call.env, call.args[1]));
  return valid ? call.ReplyOk() : ClientError("ERR malformed library set");
}

constexpr ExecutorRow kFunctionCallRows[] = {
    {"fcall", Fcall},
    {"fcall_ro", Fcall},
    {"function|dump", FunctionDump},
    {"function|help", FunctionHelp},
    {"function|kill", FunctionKill},
    {"function|list", FunctionList},
    {"function|stats", FunctionStats},
    {redis::kKdbFunctions.name, KdbFunctions},
    {redis::kKdbFunctionStamp.name, KdbFunctionStamp},
    {redis::kKdbSetFunctions.name, KdbSetFunctions},
};

}  // namespace

std::span<const ExecutorRow> FunctionCallExecutors() { return kFunctionCallRows; }

}  // namespace kdb::exec
