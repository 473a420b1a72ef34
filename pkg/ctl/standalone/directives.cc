#include "pkg/ctl/standalone/directives.h"

#include <fmt/format.h>
#include <glob.h>

#include <cerrno>
#include <filesystem>
#include <system_error>

#include "absl/strings/ascii.h"
#include "absl/strings/str_replace.h"
#include "pkg/base/damage.h"
#include "pkg/base/status.h"
#include "pkg/base/text.h"
#include "pkg/ctl/printable.h"
#include "pkg/ctl/standalone/small_file.h"
#include "pkg/resp/inline_args.h"

namespace kdb::ctl {
namespace {

constexpr size_t kMaxConfigKib = 1024;  // the file that Redis ships has about 110
constexpr int kMaxConfigFiles = 200;
constexpr char kNameLetters[] = "abcdefghijklmnopqrstuvwxyz-";

Directive OptionOf(const std::string& arg, size_t index) {
  const std::string lower = absl::AsciiStrToLower(arg);
  const size_t end = lower.find_first_not_of(kNameLetters);
  Directive directive{.name = lower.substr(0, end).substr(2), .values = {}};
  if (end == arg.npos) return directive;
  if (arg[end] == '=' || arg[end] == ' ') {
    const std::string value = arg.substr(end + 1);
    const bool quoted = arg[end] == ' ' && value.size() >= 2 && value.front() == value.back() &&
                        (value.front() == '"' || value.front() == '\'');
    directive.values.push_back(quoted ? value.substr(1, value.size() - 2) : value);
    directive.first_value = {index, end + 1};
  } else {
    directive.name += "...";  // no option has this name
  }
  return directive;
}

// A word that looks like no path may be a password, and so may the words after a space. The name
// of a directory that exists is no password.
std::string ConfigFileName(const std::string& path) {
  if (path == "-") return "standard input";
  const std::string parent = path.substr(0, path.rfind('/') + 1);
  std::error_code unknown;
  const size_t safe = std::filesystem::is_directory(parent, unknown) ? parent.size() : 0;
  const std::string word = path.substr(0, path.find(' ', safe));
  if (word.find('/') == word.npos && !word.ends_with(".conf")) return "the configuration file";
  return Printable(word) + (word == path ? "" : " ...");
}

absl::StatusOr<Directive> DirectiveOfLine(std::string_view line) {
  KDB_ASSIGN_OR_RETURN(std::vector<std::string> words, WordsOfLine(line));
  // A single word may be a password, so the message does not repeat it.
  if (words.size() < 2) {
    return absl::InvalidArgumentError("the line needs a setting and its value, as in: port 6379");
  }
  std::string name = absl::AsciiStrToLower(words.front());
  if (const size_t end = name.find_first_not_of(kNameLetters); end != name.npos) {
    name = name.substr(0, end) + "...";
  }
  words.erase(words.begin());
  return Directive{.name = std::move(name), .values = std::move(words)};
}

absl::StatusOr<std::vector<Directive>> ReadConfigFile(const std::string& path) {
  const std::string name = ConfigFileName(path);
  const absl::StatusOr<std::string> content = ReadSmallFile(path, kMaxConfigKib);
  const absl::StatusOr<std::string_view> text = content.ok() ? TextOf(*content) : content.status();
  if (!text.ok()) return WithContext(name, text.status());
  std::vector<Directive> directives;
  size_t number = 0;
  for (const std::string_view line : LinesOf(*text)) {
    const std::string origin = fmt::format("{}:{}", name, ++number);
    if (Trim(line).empty() || Trim(line).starts_with('#')) continue;
    absl::StatusOr<Directive> directive = DirectiveOfLine(line);
    if (!directive.ok()) return WithContext(origin, directive.status());
    directive->origin = origin;
    directives.push_back(*std::move(directive));
  }
  return directives;
}

// As in Redis, wildcards in `name` may match no file, and matches come in sorted order.
absl::StatusOr<std::vector<std::string>> MatchingPaths(const std::filesystem::path& dir,
                                                       const std::string& name) {
  if (name.find_first_of("*?[") == name.npos) return std::vector{(dir / name).string()};
  const std::filesystem::path escaped =
      absl::StrReplaceAll(dir.string(), {{"\\", "\\\\"}, {"*", "\\*"}, {"?", "\\?"}, {"[", "\\["}});
  const std::string pattern = escaped / name;
  glob_t found = {};
  // A directory that cannot be read may have the file with the password.
  const auto stops = [](const char*, int error) { return error == ENOENT ? 0 : 1; };
  // NOLINTNEXTLINE(concurrency-mt-unsafe): it is unsafe only with GLOB_TILDE
  const int result = ::glob(pattern.c_str(), 0, stops, &found);
  std::vector<std::string> paths(found.gl_pathv, found.gl_pathv + found.gl_pathc);
  ::globfree(&found);
  if (result == 0 || result == GLOB_NOMATCH) return paths;
  return absl::InvalidArgumentError(
      fmt::format("cannot list {}: make its directory readable", ConfigFileName(dir / name)));
}

class IncludeExpander {
 public:
  IncludeExpander(const std::string& dir, std::vector<std::string>* notes)
      : dir_(dir), notes_(notes) {}

  absl::Status Expand(std::vector<Directive> directives, std::vector<Directive>* out) {
    for (Directive& directive : directives) {
      if (directive.name == "dir" && directive.values.size() == 1) dir_ /= directive.values[0];
      if (directive.name != "include") {
        out->push_back(std::move(directive));
        continue;
      }
      const absl::StatusOr<std::vector<Directive>> included = Read(directive);
      if (!included.ok()) {
        return directive.origin.empty() ? included.status()
                                        : WithContext(directive.origin, included.status());
      }
      KDB_RETURN_IF_ERROR(Expand(*included, out));
    }
    return absl::OkStatus();
  }

 private:
  // Redis changes to a `dir` as soon as it reads that setting, so relative paths begin there.
  absl::StatusOr<std::vector<std::string>> Find(const std::string& pattern) const {
    KDB_ASSIGN_OR_RETURN(std::vector<std::string> paths, MatchingPaths(dir_, pattern));
    if (std::error_code unknown; !paths.empty() && std::filesystem::exists(paths[0], unknown))
      return paths;
    return MatchingPaths("", pattern);
  }

  absl::StatusOr<std::vector<Directive>> Read(const Directive& include) {
    if (include.values.size() != 1) return absl::InvalidArgumentError("include needs one path");
    KDB_ASSIGN_OR_RETURN(const std::vector<std::string> paths, Find(include.values[0]));
    std::vector<Directive> all;
    for (const std::string& path : paths) {
      if (++files_ > kMaxConfigFiles) {
        return absl::InvalidArgumentError(fmt::format(
            "more than {} files are included: check that none includes itself", kMaxConfigFiles));
      }
      // Redis reads a directory as an empty file, and some Compose files rely on that.
      if (std::error_code unknown; std::filesystem::is_directory(path, unknown)) {
        notes_->push_back(fmt::format(
            "{} is a directory, so it gives no settings; Docker makes one if the host lacks the "
            "mounted file",
            ConfigFileName(path)));
        continue;
      }
      KDB_ASSIGN_OR_RETURN(const std::vector<Directive> directives, ReadConfigFile(path));
      all.insert(all.end(), directives.begin(), directives.end());
    }
    return all;
  }

  std::filesystem::path dir_;
  std::vector<std::string>* const notes_;
  int files_ = 0;
};

}  // namespace

absl::StatusOr<std::vector<Directive>> DirectivesOfArguments(const std::vector<std::string>& args) {
  std::vector<Directive> directives;
  bool value_is_next = false;  // even if it begins with dashes
  for (size_t i = 0; i < args.size(); ++i) {
    const std::string& arg = args[i];
    const bool is_value = std::exchange(value_is_next, false);
    if (!is_value && (arg == "-h" || arg == "-v")) {
      directives.push_back({.name = arg == "-h" ? "help" : "version", .values = {}});
    } else if (!is_value && arg.starts_with("--")) {
      const Directive& option = directives.emplace_back(OptionOf(arg, i));
      value_is_next =
          option.values.empty() && (option.name == "requirepass" || option.name.ends_with("-flag"));
    } else if (i == 0 || (!is_value && arg == "-" && i + 1 == args.size())) {
      directives.push_back({.name = "include", .values = {arg}});
    } else if (arg.ends_with(".conf") && !directives.back().values.empty()) {
      return absl::InvalidArgumentError("a configuration file must be the first argument");
    } else {
      if (directives.back().values.empty()) directives.back().first_value = {i, 0};
      directives.back().values.push_back(arg);
    }
  }
  return directives;
}

absl::StatusOr<std::vector<std::string>> WordsOfLine(std::string_view line) {
  std::string unquoted;
  std::vector<std::string_view> words;
  if (!resp::SplitInline(line, &unquoted, &words)) {
    return absl::InvalidArgumentError("a quote is not closed, or no space follows it");
  }
  return std::vector<std::string>(words.begin(), words.end());
}

absl::StatusOr<std::vector<Directive>> ExpandIncludes(std::vector<Directive> directives,
                                                      const std::string& dir,
                                                      std::vector<std::string>* notes) {
  std::vector<Directive> expanded;
  KDB_RETURN_IF_ERROR(IncludeExpander(dir, notes).Expand(std::move(directives), &expanded));
  return expanded;
}

}  // namespace kdb::ctl
