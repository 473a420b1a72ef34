// Fuzzes the texts that kdbctl reads. Each parser gets the whole input: as redis.conf, as arguments
// or variables (one on each line), as a mount table, as standalone.json, and as a flag's value.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <fstream>
#include <string>
#include <string_view>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_split.h"
#include "pkg/base/check.h"
#include "pkg/base/crc64.h"
#include "pkg/base/text.h"
#include "pkg/ctl/limits/limit_text.h"
#include "pkg/ctl/moves/rebalance_plan.h"
#include "pkg/ctl/standalone/arguments.h"
#include "pkg/ctl/standalone/directives.h"
#include "pkg/ctl/standalone/directory.h"
#include "pkg/ctl/standalone/image_variables.h"
#include "pkg/ctl/standalone/volumes.h"
#include "pkg/shard/database_limit.h"
#include "pkg/shard/slot.h"
#include "pkg/testing/disk/memory_file_system.h"
#include "pkg/testing/fuzz/input.h"
#include "pkg/testing/fuzz/unnamed_file.h"

namespace kdb::ctl {
namespace {

using testing::Accepted;

bool IsInclude(std::string_view line) {
  const auto words = WordsOfLine(line);
  return words.ok() && !words->empty() && absl::EqualsIgnoreCase(words->front(), "include");
}

// An include would read the files of this machine, so only FuzzIncludes expands one.
bool HasInclude(const std::string& content) {
  return std::ranges::any_of(LinesOf(TextOf(content).value_or("")), IsInclude);
}

void CheckOptions(const StandaloneOptions& options) {
  KDB_CHECK(options.port != 0 && !options.bind.empty());
  KDB_CHECK(!options.dir.empty() || options.help || options.version);
}

// No earlier line may cancel the password, or bring it into a message.
void FuzzRedisConf(const std::string& input) {
  const std::string password = fmt::format("secret{:x}", Crc64(input));
  const std::string content = input + "\nrequirepass " + password;
  if (HasInclude(content)) return;
  const testing::UnnamedFile file(content);
  const auto options = ParseStandaloneArguments({.args = {file.path(), "--dir", "d"}}, {});
  KDB_CHECK(!absl::StrContains(options.status().message(), password));
  if (!Accepted(options)) return;
  CheckOptions(*options);
  KDB_CHECK(options->password == password);
  for (const std::string& note : options->notes) KDB_CHECK(!absl::StrContains(note, password));
}

// The line's last byte chooses one of `files`. A star in the line makes the path a pattern.
std::string RedirectInclude(std::string_view line, const std::deque<testing::UnnamedFile>& files) {
  if (!IsInclude(line)) return std::string(line);
  std::string path = files[static_cast<uint8_t>(line.back()) % files.size()].path();
  if (line.find('*') != line.npos) path.insert(path.size() - 1, "[").append("]");
  return "include " + path;
}

// Form feeds divide the input into up to four files, which can include only each other.
void FuzzIncludes(const std::string& input) {
  if (!HasInclude(input)) return;
  const std::vector<std::string> parts = absl::StrSplit(input, absl::MaxSplits('\f', 3));
  std::deque<testing::UnnamedFile> files;
  while (files.size() < parts.size()) files.emplace_back("");
  for (size_t i = 0; i < parts.size(); ++i) {
    std::ofstream file(files[i].path());
    file << "port 1\n";  // after this line, a byte-order mark cannot hide an include
    for (const std::string_view line : LinesOf(parts[i])) {
      file << RedirectInclude(line, files) << '\n';
    }
    KDB_CHECK(file.flush().good());
  }
  std::vector<std::string> notes;
  const auto all = ExpandIncludes({{.name = "include", .values = {files[0].path()}}}, "", &notes);
  if (!Accepted(all)) return;
  KDB_CHECK(all->at(0).name == "port");
  for (const Directive& each : *all) {
    KDB_CHECK(each.name != "include" && !each.values.empty() && !each.origin.empty());
  }
}

// A start rewrites an accepted file, and the rewritten file has the same state.
void FuzzStandaloneJson(const std::string& input) {
  MemoryFileSystem disk;
  for (const char* server : {"meta", "kv"}) {
    for (const char* part : {"birth", "log_created", "log"}) {
      KDB_CHECK(CreateDirs(disk, fmt::format("d/{}/{}", server, part)).ok());
    }
  }
  KDB_CHECK(WriteFileDurably(disk, "d/standalone.json", input).ok());
  auto dir = StandaloneDir::Claim(disk, "d", "0.9.0");
  if (!Accepted(dir)) return;
  const StandaloneState before = dir->state();
  KDB_CHECK(dir->Begin(before.internal_port).ok());
  const StandaloneState after = StandaloneDir::OfRunning(disk, "d").value();
  KDB_CHECK(after.formed == before.formed && after.internal_port == before.internal_port);
  KDB_CHECK(!before.formed || disk.Exists("d/kv/log").value(), "a start removed data");
}

void FuzzQuotes(const std::string& input) {
  std::string line = "\"";
  for (const char c : input) {
    if (c == '"' || c == '\\') line += '\\';
    line += c;
  }
  KDB_CHECK(WordsOfLine(line + '"').value() == std::vector<std::string>(1, input));
}

void FuzzArguments(const std::string& input) {
  const std::vector<std::string> args = absl::StrSplit(input, '\n');
  const auto directives = DirectivesOfArguments(args);
  const auto is_include = [](const Directive& each) { return each.name == "include"; };
  if (!Accepted(directives) || std::ranges::any_of(*directives, is_include)) return;
  const auto options = ParseStandaloneArguments({.args = args}, {});
  if (!Accepted(options)) return;
  CheckOptions(*options);
  if (options->password.empty()) return;
  // kdbctl overwrites this place, to hide the password from other processes.
  KDB_CHECK(!options->secrets.empty());
  const auto [index, offset] = options->secrets.back();
  KDB_CHECK(absl::StrContains(args.at(index).substr(offset), options->password));
}

void FuzzImageVariables(const std::string& input) {
  Variables variables;
  for (const std::string_view line : LinesOf(input)) {
    const size_t equals = line.find('=');
    if (equals != line.npos) variables.emplace(line.substr(0, equals), line.substr(equals + 1));
  }
  StandaloneOptions options;
  const auto directives = DirectivesOfImage(variables, &options.notes);
  if (!Accepted(directives)) return;
  for (const Directive& directive : *directives) {
    KDB_CHECK(directive.name == "include" || variables.contains(directive.origin));
  }
  ApplyImagePassword(variables, &options);
  KDB_CHECK(options.password.empty() || options.password_file.empty());
}

// Data leaves the default directory only for a volume of the user.
void FuzzMounts(const std::string& input) {
  const std::vector<Mount> mounts = ParseMounts(input);
  MemoryFileSystem disk;
  std::vector<std::string> notes;
  const auto dir = ChooseDataDir(disk, mounts, kImageDataDir, {}, &notes);
  if (!Accepted(dir) || *dir == kImageDataDir) return;
  const auto has_dir = [&](const Mount& mount) {
    return mount.given_by_user && dir->starts_with(mount.path);
  };
  KDB_CHECK(std::ranges::any_of(mounts, has_dir), "{}", *dir);
}

void FuzzFlagValues(const std::string& input) {
  if (const auto limit = ParseLimitSetting(input); Accepted(limit)) {
    KDB_CHECK(shard::CheckLimit(limit->number(), limit->max_bytes()).ok());
    KDB_CHECK(limit->max_bytes() != 0 || !limit->evicts());
  }
  if (const auto gids = ParseGroups(absl::StrSplit(input, ',')); Accepted(gids)) {
    KDB_CHECK(gids->at(0) != 0 && gids->size() <= shard::kSlots && std::ranges::is_sorted(*gids));
  }
  if (const auto slots = shard::ParseSlots(input); Accepted(slots)) {
    KDB_CHECK(shard::ParseSlots(shard::FormatSlots(*slots)) == slots);
  }
}

}  // namespace
}  // namespace kdb::ctl

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string input(reinterpret_cast<const char*>(data), size);
  kdb::ctl::FuzzRedisConf(input);
  kdb::ctl::FuzzIncludes(input);
  kdb::ctl::FuzzStandaloneJson(input);
  kdb::ctl::FuzzQuotes(input);
  kdb::ctl::FuzzArguments(input);
  kdb::ctl::FuzzImageVariables(input);
  kdb::ctl::FuzzMounts(input);
  kdb::ctl::FuzzFlagValues(input);
  return 0;
}
