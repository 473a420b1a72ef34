#include "pkg/acl/selector.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <utility>

#include "pkg/acl/absent_commands.h"
#include "pkg/base/status.h"
#include "pkg/redis/ascii.h"
#include "pkg/redis/command_info.h"
#include "pkg/redis/databases.h"
#include "pkg/redis/exec_conditions.h"
#include "pkg/redis/glob.h"
#include "pkg/redis/stream_read.h"

namespace kdb::acl {
namespace {

constexpr std::string_view kSpaces(" \t\n\v\f\r\0", 7);

absl::Status BadSyntax() { return absl::InvalidArgumentError("Syntax error"); }
absl::Status UnknownName() {
  return absl::InvalidArgumentError("Unknown command or category name in ACL");
}

absl::Status PatternAfterAll(std::string_view kind, std::string_view list) {
  return absl::InvalidArgumentError(
      fmt::format("Adding a pattern after the * pattern (or the 'all{0}' flag) is not valid and "
                  "does not have any effect. Try 'reset{0}' to start with an empty list of {1}",
                  kind, list));
}

bool IsPrefixGlob(std::string_view glob) {
  return glob.ends_with('*') && glob.find_first_of("*?[\\") == glob.size() - 1;
}

// This covers a comparison with the whole pattern, too.
bool PayForPattern(std::string_view pattern, CheckBudget& budget) {
  constexpr int64_t kBytesPerComparison = 64;
  return budget.Spend(1 + std::ssize(pattern) / kBytesPerComparison);
}

bool MatchesWithin(std::string_view glob, std::string_view name, CheckBudget& budget) {
  return redis::GlobMatch(glob, name, [&budget](int64_t count) { return budget.Spend(count); });
}

void AppendWord(std::string& text, std::string_view head, std::string_view rest = {}) {
  if (!text.empty() && !head.empty()) text += ' ';
  text.append(head).append(rest);
}

}  // namespace

bool HasSpaces(std::string_view text) { return text.find_first_of(kSpaces) != text.npos; }

std::vector<std::string_view> SplitRules(std::string_view text) {
  constexpr std::string_view kBlanks = kSpaces.substr(0, kSpaces.size() - 1);
  std::vector<std::string_view> words;
  for (size_t at = text.find_first_not_of(kBlanks); at != text.npos;) {
    const size_t end = std::min(text.find_first_of(kBlanks, at), text.size());
    words.push_back(text.substr(at, end - at));
    at = text.find_first_not_of(kBlanks, end);
  }
  return words;
}

absl::Status Selector::Apply(std::string_view rule, Source source) {
  auto is = [rule](std::string_view word) { return redis::EqualsIgnoreCase(rule, word); };
  if (is("allkeys") || is("~*") || is("resetkeys")) {
    all_keys_ = !is("resetkeys");
    keys_.clear();
  } else if (is("allchannels") || is("&*") || is("resetchannels")) {
    all_channels_ = !is("resetchannels");
    channels_.clear();
  } else if (is("allcommands") || is("+@all") || is("nocommands") || is("-@all")) {
    all_commands_ = is("allcommands") || is("+@all");
    commands_.clear();
  } else if (rule.starts_with('~') || rule.starts_with('%')) {
    return AddKeys(rule, source);
  } else if (rule.starts_with('&')) {
    return AddChannels(rule.substr(1), source);
  } else if (rule.starts_with('+') || rule.starts_with('-')) {
    return AddCommands(rule, source);
  } else if (source == Source::kPerson && is("alldbs")) {
    databases_ = {};  // never stored: a user that needs no db= has none
  } else if (is("resetdbs")) {
    databases_.SetNone();
  } else if (redis::EqualsIgnoreCase(rule.substr(0, 3), "db=")) {
    return databases_.SetList(rule.substr(3));
  } else {
    return BadSyntax();
  }
  return absl::OkStatus();
}

absl::Status Selector::AddKeys(std::string_view rule, Source source) {
  if (all_keys_) return PatternAfterAll("keys", "patterns");
  const size_t tilde = std::min(rule.find('~'), rule.size());
  uint8_t access = tilde == 0 ? kReadWrite : 0;
  for (size_t i = 1; i < tilde; ++i) {
    const char letter = redis::ToLower(rule[i]);
    const uint8_t bit = letter == 'r' ? kRead : kWrite;
    if ((letter != 'r' && letter != 'w') || (access & bit) != 0) return BadSyntax();
    access |= bit;
  }
  const std::string_view glob = rule.substr(std::min(tilde + 1, rule.size()));
  if (access == 0 || HasSpaces(glob)) return BadSyntax();
  // Stored rules have no pattern twice.
  auto same =
      source == Source::kStored ? keys_.end() : std::ranges::find(keys_, glob, &KeyPattern::glob);
  if (same == keys_.end()) same = keys_.insert(same, {std::string(glob), 0, IsPrefixGlob(glob)});
  same->access |= access;
  // Its text is "~*", after which no other pattern could be parsed.
  return glob == "*" && same->access == kReadWrite ? Apply("allkeys", source) : absl::OkStatus();
}

absl::Status Selector::AddChannels(std::string_view glob, Source source) {
  if (all_channels_) return PatternAfterAll("channels", "channels");
  if (HasSpaces(glob)) return BadSyntax();
  if (source == Source::kStored || std::ranges::find(channels_, glob) == channels_.end()) {
    channels_.emplace_back(glob);
  }
  return absl::OkStatus();
}

absl::Status Selector::Resolve(CommandRule& rule) {
  const std::string_view name = rule.name;
  if (name.starts_with('@')) {
    rule.category = redis::FindCategory(name.substr(1));
    return rule.category != 0 || IsAbsentCategory(name.substr(1)) ? absl::OkStatus()
                                                                  : UnknownName();
  }
  rule.command = redis::FindByFullName(name);
  if (rule.command != nullptr || IsAbsentCommand(name)) return absl::OkStatus();
  const size_t bar = name.rfind('|');
  if (bar == name.npos || !rule.allows) return UnknownName();
  const redis::Command* before = redis::FindByFullName(name.substr(0, bar));
  if (before == nullptr) return UnknownName();
  if (name.find('|') != bar) {
    return absl::InvalidArgumentError("Allowing first-arg of a subcommand is not supported");
  }
  const std::string_view argument = name.substr(bar + 1);
  if (argument.empty()) return BadSyntax();
  if (!before->subcommands.empty()) return UnknownName();
  rule.command = before;
  rule.first_argument = argument;
  return absl::OkStatus();
}

absl::Status Selector::AddCommands(std::string_view rule, Source source) {
  CommandRule added{.name = redis::ToLower(rule.substr(1)), .allows = rule[0] == '+'};
  absl::Status resolved = Resolve(added);
  if (source == Source::kPerson) {
    if (!resolved.ok()) return resolved;
    if (HasSpaces(rule)) return BadSyntax();
    const std::string below = added.name + "|";
    std::erase_if(commands_, [&](const CommandRule& earlier) {
      return earlier.name == added.name || earlier.name.starts_with(below);
    });
  }
  const bool denies_blocking = !added.allows && added.category == redis::acl::kBlocking;
  commands_.push_back(std::move(added));
  if (source == Source::kStored || !denies_blocking) return absl::OkStatus();
  // Redis 7.4 has these two in @blocking. Our categories cannot change, because replicas use them.
  KDB_RETURN_IF_ERROR(AddCommands("-wait", source));
  return AddCommands("-waitaof", source);
}

bool Selector::CommandRule::Covers(const redis::Command& called, Args args) const {
  if (command == nullptr) return (called.categories & category) != 0;
  if (redis::IsSameCommand(*command, called)) {
    return first_argument.empty() ||
           (args.size() > 1 && redis::EqualsIgnoreCase(args[1], first_argument));
  }
  const redis::Subcommands below = command->subcommands;
  return !below.empty() && !std::less<>()(&called, &below.front()) &&
         !std::less<>()(&below.back(), &called);
}

bool Selector::AllowsCommand(const redis::Command& command, Args args) const {
  if ((command.flags & redis::kNoAuth) != 0) return true;
  for (size_t i = commands_.size(); i-- > 0;) {
    if (commands_[i].Covers(command, args)) return commands_[i].allows;
  }
  return all_commands_;
}

bool Selector::AllowsKey(std::string_view key, uint16_t key_flags, CheckBudget& budget) const {
  constexpr uint16_t kChanges = redis::kInsert | redis::kUpdate | redis::kDelete;
  const int needed =
      ((key_flags & redis::kAccess) != 0 ? kRead : 0) | ((key_flags & kChanges) != 0 ? kWrite : 0);
  return std::ranges::any_of(keys_, [&](const KeyPattern& pattern) {
    const std::string_view glob = pattern.glob;
    if (!PayForPattern(glob, budget) || (pattern.access & needed) != needed) return false;
    return pattern.is_prefix ? key.starts_with(glob.substr(0, glob.size() - 1))
                             : MatchesWithin(glob, key, budget);
  });
}

bool Selector::AllowsChannel(std::string_view name, bool is_pattern, CheckBudget& budget) const {
  return all_channels_ || std::ranges::any_of(channels_, [&](const std::string& glob) {
           if (!PayForPattern(glob, budget)) return false;
           return is_pattern ? glob == name : MatchesWithin(glob, name, budget);
         });
}

bool Selector::ReadsAllWith(std::string_view prefix) const {
  return all_keys_ || std::ranges::any_of(keys_, [prefix](const KeyPattern& pattern) {
           const std::string_view glob = pattern.glob;
           return pattern.is_prefix && (pattern.access & kRead) != 0 &&
                  prefix.starts_with(glob.substr(0, glob.size() - 1));
         });
}

Denial Selector::CheckKeys(const redis::Command& command, Args args, CheckBudget& budget,
                           uint32_t level) const {
  if (all_keys_ || !command.has_keys() || command.keys[0].flags == redis::kNotKey) return {};
  auto allows = [&](size_t key, int at) {
    return AllowsKey(args[static_cast<size_t>(at)], redis::KeyFlagsOfCall(command, args, key),
                     budget);
  };
  // Most commands have one key, and need no list.
  if (command.first_key == command.last_key && (command.flags & redis::kMovableKeys) == 0) {
    return allows(0, command.first_key) ? Denial() : Denial{Denial::kKey, command.first_key};
  }
  std::vector<int> positions;
  redis::KeyPositionsAtLevel(command, args, level, &positions);
  for (size_t key = 0; key < positions.size(); ++key) {
    if (!allows(key, positions[key])) return {Denial::kKey, positions[key]};
  }
  return {};
}

Denial Selector::CheckChannels(const redis::Command& command, Args args,
                               CheckBudget& budget) const {
  if (all_channels_ || !command.is(redis::kNamesChannels)) return {};
  const size_t end = command.may_write ? 2 : args.size();  // a message follows the channel
  for (size_t at = 1; at < end; ++at) {
    if (!AllowsChannel(args[at], command.is(redis::kNamesPatterns), budget)) {
      return {Denial::kChannel, static_cast<int>(at)};
    }
  }
  return {};
}

Denial Selector::Check(const redis::Command& command, Args args, uint8_t database,
                       CheckBudget& budget, uint32_t level) const {
  // Each selector may look through all arguments for keys and options.
  if (!budget.Spend(std::ssize(args))) return {Denial::kCommand};
  if (const std::optional<int> at = databases_.Check(command, args, database)) {
    return {Denial::kDatabase, *at};
  }
  if (!AllowsCommand(command, args)) return {Denial::kCommand};
  const Denial denial = CheckKeys(command, args, budget, level);
  return denial ? denial : CheckChannels(command, args, budget);
}

bool Selector::unrestricted() const {
  return all_keys_ && all_channels_ && all_commands_ && databases_.allows_all() &&
         std::ranges::all_of(commands_, &CommandRule::allows);
}

bool Selector::IncludesCommands(const Selector& other) const {
  auto keeps = [&](const redis::Command& command, Args args = {}) {
    return !other.AllowsCommand(command, args) || AllowsCommand(command, args);
  };
  for (const redis::Command* command : redis::AllCommands()) {
    if (!keeps(*command) || !std::ranges::all_of(command->subcommands, keeps)) return false;
  }
  return std::ranges::all_of(other.commands_, [&keeps](const CommandRule& rule) {
    const std::string_view args[] = {rule.name, rule.first_argument};
    return rule.first_argument.empty() || keeps(*rule.command, args);
  });
}

bool Selector::IncludesKeys(const KeyPattern& other) const {
  return std::ranges::any_of(keys_, [&other](const KeyPattern& own) {
    const std::string_view prefix = std::string_view(own.glob).substr(0, own.glob.size() - 1);
    return (own.access & other.access) == other.access &&
           (own.glob == other.glob || (own.is_prefix && other.glob.starts_with(prefix)));
  });
}

bool Selector::Includes(const Selector& other) const {
  auto has_keys = [this](const KeyPattern& pattern) { return IncludesKeys(pattern); };
  auto has_channel = [this](const std::string& glob) {
    return std::ranges::find(channels_, glob) != channels_.end();
  };
  if (!all_keys_ && (other.all_keys_ || !std::ranges::all_of(other.keys_, has_keys))) return false;
  if (!all_channels_ &&
      (other.all_channels_ || !std::ranges::all_of(other.channels_, has_channel))) {
    return false;
  }
  for (uint8_t database = 0; database < redis::kDatabases; ++database) {
    if (other.databases_.Allows(database) && !databases_.Allows(database)) return false;
  }
  return IncludesCommands(other);
}

bool Selector::Names(const redis::Command& command) const {
  return std::ranges::any_of(commands_, [&command](const CommandRule& rule) {
    return rule.command != nullptr && rule.Covers(command, {});
  });
}

std::vector<std::string> Selector::IdleRules() const {
  std::vector<std::string> idle;
  for (const CommandRule& rule : commands_) {
    if (rule.command != nullptr || rule.category != 0) continue;
    idle.push_back((rule.allows ? "+" : "-") + rule.name);
  }
  return idle;
}

const redis::Command* Selector::FindNewerCommand(uint32_t level) const {
  for (const CommandRule& rule : commands_) {
    const redis::Command* command = rule.command;
    if (command != nullptr && command->level > level) return command;
  }
  return nullptr;
}

std::string Selector::CommandsText() const {
  std::string text = all_commands_ ? "+@all" : "-@all";
  for (const CommandRule& rule : commands_) AppendWord(text, rule.allows ? "+" : "-", rule.name);
  return text;
}

std::string Selector::KeysText() const {
  constexpr std::string_view kHeads[] = {"", "%R~", "%W~", "~"};  // by Access
  std::string text = all_keys_ ? "~*" : "";
  for (const KeyPattern& pattern : keys_) AppendWord(text, kHeads[pattern.access], pattern.glob);
  return text;
}

std::string Selector::ChannelsText() const {
  std::string text = all_channels_ ? "&*" : "";
  for (const std::string& glob : channels_) AppendWord(text, "&", glob);
  return text;
}

std::string Selector::Text() const {
  std::string text = KeysText();
  if (!all_channels_) AppendWord(text, "resetchannels");
  AppendWord(text, ChannelsText());
  AppendWord(text, databases_.Text());
  AppendWord(text, CommandsText());
  return text;
}

}  // namespace kdb::acl
