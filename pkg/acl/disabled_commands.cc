#include "pkg/acl/disabled_commands.h"

#include <fmt/format.h>

#include <algorithm>

#include "absl/strings/escaping.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "pkg/acl/absent_commands.h"
#include "pkg/redis/ascii.h"

namespace kdb::acl {
namespace {

bool IsCommandName(const std::string& name) {
  return redis::FindByFullName(name) != nullptr || IsAbsentCommand(name);
}

bool IsSubcommandOf(const std::string& container, const std::string& word) {
  const redis::Command* command = redis::FindByFullName(container);
  const std::string name = container + "|" + word;
  // The table cannot tell the subcommands of an absent command from other commands.
  return IsCommandName(name) && (command != nullptr || !IsCommandName(word));
}

absl::Status CheckCanDisable(const std::string& name) {
  if (!IsCommandName(name)) {
    return absl::InvalidArgumentError(fmt::format(
        "'{}' is not a command: write a list such as FLUSHALL,FLUSHDB", absl::CHexEscape(name)));
  }
  const redis::Command* command = redis::FindByFullName(name);
  if (command == nullptr || (command->flags & redis::kNoAuth) == 0) return absl::OkStatus();
  return absl::InvalidArgumentError(
      fmt::format("'{}' cannot be disabled, because clients may send it before a login", name));
}

}  // namespace

absl::StatusOr<std::vector<std::string>> ParseDisabledCommands(const std::string& text,
                                                               std::vector<std::string>* skipped) {
  const std::vector<std::string> items = absl::StrSplit(
      absl::StrReplaceAll(redis::ToLower(text), {{"\u00a0", " "}}), absl::ByAnyChar(",;\n\"'[]"));
  std::vector<std::string> names;
  for (const std::string& item : items) {
    const std::vector<std::string_view> words = SplitRules(item);
    for (size_t i = 0; i < words.size(); ++i) {
      std::string name(words[i]);
      if (i + 1 < words.size() && IsSubcommandOf(name, std::string(words[i + 1]))) {
        name.append("|").append(words[++i]);
      }
      if (const absl::Status valid = CheckCanDisable(name); !valid.ok()) {
        if (skipped == nullptr) return valid;
        skipped->emplace_back(valid.message());
        continue;
      }
      if (std::ranges::count(names, name) == 0) names.push_back(name);
    }
  }
  return names;
}

absl::StatusOr<User> WithoutCommands(const User& user, const std::vector<std::string>& names) {
  if (names.empty()) return user;
  std::string denials;
  for (const std::string& name : names) denials += " -" + name;
  std::string rules = user.Text() + denials + " clearselectors";
  for (const Selector& selector : std::span(user.selectors()).subspan(1)) {
    rules += fmt::format(" ({}{})", selector.Text(), denials);
  }
  return User::Parse(rules, Source::kStored);
}

}  // namespace kdb::acl
