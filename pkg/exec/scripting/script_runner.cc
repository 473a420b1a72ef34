#include "pkg/exec/scripting/script_runner.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "pkg/base/apply_levels.h"
#include "pkg/exec/scripting/prepared_scripts.h"
#include "pkg/redis/parse.h"
#include "pkg/redis/words.h"
#include "pkg/script/interpreter.h"

namespace kdb::exec {
namespace {

// Compiled programs take some 20 times their text.
constexpr size_t kMaxCompiledBytes = 2 << 20;
constexpr size_t kMaxIdle = 8;

constexpr std::string_view kFlags[] = {"no-writes", "allow-oom", "allow-stale", "no-cluster",
                                       "allow-cross-slot-keys"};

absl::Status Refused(std::string_view why, std::string_view what = {}) {
  return redis::ClientError(fmt::format("ERR {}{}", why, what));
}

absl::Status ReadFlags(std::string_view flags, bool* read_only) {
  while (!flags.empty()) {
    const size_t comma = std::min(flags.find(','), flags.size());
    const std::string_view flag = flags.substr(0, comma);
    if (std::find(std::begin(kFlags), std::end(kFlags), flag) == std::end(kFlags)) {
      return Refused("Unexpected flag in script shebang: ", flag);
    }
    *read_only |= flag == kFlags[0];
    flags.remove_prefix(std::min(comma + 1, flags.size()));
  }
  return absl::OkStatus();
}

// "#!lua flags=no-writes": takes the line, but for its end, from `text`.
absl::Status ReadShebang(std::string_view* text, uint32_t level, bool* read_only) {
  if (!text->starts_with("#!")) return absl::OkStatus();
  const size_t end = text->find('\n');
  if (end == text->npos) return Refused("Invalid script shebang");
  std::string line(text->substr(0, end));
  if (level >= kBudgetLevel) {
    std::replace_if(
        line.begin(), line.end(), [](char c) { return c == '\t' || c == '\r'; }, ' ');
  }
  const std::vector<std::string_view> words = redis::Words(line);
  if (words[0] != "#!lua") return Refused("Unexpected engine in script shebang: ", words[0]);
  for (size_t i = 1; i < words.size(); ++i) {
    constexpr std::string_view kOption = "flags=";
    if (words[i].empty()) continue;
    if (!words[i].starts_with(kOption)) return Refused("Unknown lua shebang option: ", words[i]);
    absl::Status status = ReadFlags(words[i].substr(kOption.size()), read_only);
    if (!status.ok()) return status;
    if (level >= kBudgetLevel && words[i].ends_with(',')) {
      return Refused("Unexpected flag in script shebang: ");
    }
  }
  text->remove_prefix(end);
  return absl::OkStatus();
}

absl::StatusOr<ScriptRunner::Script> CompileText(std::string_view text, uint32_t level) {
  if (text.size() > script::kMaxSourceBytes) {
    return Refused(fmt::format("the script is longer than {} KiB", script::kMaxSourceBytes >> 10),
                   level >= kStepLevel ? "; pass its data as arguments" : "");
  }
  ScriptRunner::Script made;
  made.has_shebang = text.starts_with("#!");
  absl::Status status = ReadShebang(&text, level, &made.read_only);
  if (!status.ok()) return status;
  auto program = script::Compile(text, "@user_script");
  if (!program.ok()) {
    return Refused("Error compiling script (new function): ",
                   {program.status().message().data(), program.status().message().size()});
  }
  made.program = *std::move(program);
  return made;
}

absl::StatusOr<ScriptRunner::Script> CompileLibraryText(std::string_view code) {
  if (code.size() > script::kMaxSourceBytes) {
    return Refused(fmt::format("the library is longer than {} KiB", script::kMaxSourceBytes >> 10));
  }
  code.remove_prefix(std::min(code.find('\n'), code.size()));  // the lines keep their numbers
  auto program = script::Compile(code, "@user_function");
  if (!program.ok()) {
    return Refused("Error compiling function: ",
                   {program.status().message().data(), program.status().message().size()});
  }
  return ScriptRunner::Script{.program = *std::move(program), .has_shebang = true};
}

}  // namespace

ScriptRunner::ScriptRunner(const script::Limits& limits)
    : limits_(limits), prepared_(std::make_unique<PreparedScripts>()) {}
ScriptRunner::~ScriptRunner() = default;

void ScriptRunner::ForgetLibraries() { prepared_->ForgetLibraries(); }

absl::StatusOr<ScriptRunner::Script> ScriptRunner::Compile(const std::string& digest,
                                                           std::string_view text, uint32_t level) {
  // The cache may have what a reader compiled by the newest rules.
  if (level < kBudgetLevel && text.starts_with("#!")) return CompileText(text, level);
  return CompileOnce(digest, text, [&] { return CompileText(text, level); });
}

absl::StatusOr<ScriptRunner::Script> ScriptRunner::CompileLibrary(const std::string& digest,
                                                                  std::string_view code) {
  return CompileOnce(digest, code, [code] { return CompileLibraryText(code); });
}

absl::StatusOr<ScriptRunner::Script> ScriptRunner::CompileOnce(
    const std::string& digest, std::string_view text,
    absl::FunctionRef<absl::StatusOr<Script>()> compile) {
  {
    MutexLock lock(mu_);
    const auto known = scripts_.find(digest);
    if (known != scripts_.end() && known->second.text == text) return known->second.script;
  }
  absl::StatusOr<Script> compiled = compile();
  if (!compiled.ok()) return compiled;
  MutexLock lock(mu_);
  if (bytes_ + text.size() > kMaxCompiledBytes) {
    scripts_.clear();
    bytes_ = 0;
  }
  if (scripts_.emplace(digest, Compiled{std::string(text), *compiled}).second) {
    bytes_ += text.size() + sizeof(Compiled);
  }
  return compiled;
}

ScriptRunner::Lease::Lease(ScriptRunner& runner, size_t memory_bytes)
    : runner_(runner), memory_bytes_(std::min(memory_bytes, runner.limits_.memory_bytes)) {
  {
    MutexLock lock(runner.mu_);
    if (!runner.idle_.empty() && runner.idle_memory_bytes_ == memory_bytes_) {
      interpreter_ = std::move(runner.idle_.back());
      runner.idle_.pop_back();
      return;
    }
  }
  interpreter_ = std::make_unique<script::Interpreter>(
      script::Limits{.steps = runner.limits_.steps, .memory_bytes = memory_bytes_});
}

ScriptRunner::Lease::~Lease() {
  MutexLock lock(runner_.mu_);
  if (std::exchange(runner_.idle_memory_bytes_, memory_bytes_) != memory_bytes_) {
    runner_.idle_.clear();
  }
  if (runner_.idle_.size() < kMaxIdle) runner_.idle_.push_back(std::move(interpreter_));
}

}  // namespace kdb::exec
