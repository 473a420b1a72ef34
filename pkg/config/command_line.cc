#include "pkg/config/command_line.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <iostream>
#include <set>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "pkg/base/nearest_name.h"
#include "pkg/config/values.h"

namespace kdb::config {
namespace {

constexpr size_t kWidestNameColumn = 30;

const CLI::App& ChosenCommand(const CLI::App& app) {
  const std::vector<CLI::App*> parsed = app.get_subcommands();
  return parsed.empty() ? app : ChosenCommand(*parsed.front());
}

std::string FullName(const CLI::App& command) {
  const CLI::App* parent = command.get_parent();
  return (parent == nullptr ? "" : FullName(*parent) + " ") + command.get_name();
}

// Returns the parent if `command` also takes the parent's options.
const CLI::App* OptionParent(const CLI::App& command) {
  return command.get_fallthrough() ? command.get_parent() : nullptr;
}

std::vector<const CLI::App*> ListedCommands(const CLI::App& app) {
  return app.get_subcommands([](const CLI::App* each) { return !each->get_group().empty(); });
}

std::vector<const CLI::Option*> ListedOptions(const CLI::App& app) {
  return app.get_options([](const CLI::Option* each) { return !each->get_group().empty(); });
}

std::string TextBetween(const std::string& text, std::string_view open, char close) {
  const size_t at = text.find(open);
  if (at == text.npos) return "";
  const std::string rest = text.substr(at + open.size());
  return rest.substr(0, rest.find(close));
}

// CLI11 appends each validator's description to the type, as in "UINT:INT in [1 - 3600]".
std::string ValueName(const std::string& type) {
  if (const std::string choices = TextBetween(type, ":{", '}'); !choices.empty()) {
    return absl::StrReplaceAll(choices, {{",", "|"}});
  }
  if (type == "TEXT:HOST:PORT") return "HOST:PORT";
  size_t end = type.find(':');
  while (end != type.npos && type.substr(end).starts_with(":PORT")) end = type.find(':', end + 1);
  const std::string name = type.substr(0, end);
  if (name == "INT" || name == "UINT" || name == "FLOAT") return "N";
  return name == "TEXT" ? "VALUE" : name;
}

std::string OptionName(const CLI::Option& option) {
  if (!option.nonpositional()) return absl::AsciiStrToUpper(option.get_name());
  std::vector<std::string> names;
  for (const std::string& name : option.get_snames()) names.push_back("-" + name);
  for (const std::string& name : option.get_lnames()) names.push_back("--" + name);
  if (option.get_items_expected_min() > 0) names.back() += " " + ValueName(option.get_type_name());
  return fmt::format("{}", fmt::join(names, ", "));
}

std::string SortedNames(const std::set<CLI::Option*>& options) {
  std::set<std::string> names;
  for (const CLI::Option* option : options) names.insert(option->get_name());
  return fmt::format("{}", fmt::join(names, ", "));
}

std::string OptionText(const CLI::Option& option) {
  std::vector<std::string> notes;
  const auto note = [&notes](const std::string& label, const std::string& value) {
    if (!value.empty()) notes.push_back(label + value);
  };
  if (option.get_required() && option.nonpositional()) notes.emplace_back("required");
  note("", absl::StrReplaceAll(TextBetween(option.get_type_name(), " in [", ']'),
                               {{fmt::format(" - {}", INT64_MAX), " or more"}, {" - ", " to "}}));
  note("needs ", SortedNames(option.get_needs()));
  note("not with ", SortedNames(option.get_excludes()));
  note("env ", option.get_envname());
  std::string text = option.get_description();
  if (!notes.empty()) text += fmt::format(" ({})", fmt::join(notes, "; "));
  if (option.get_items_expected_min() > 0 && !option.get_default_str().empty()) {
    text += fmt::format(" [{}]", option.get_default_str());
  }
  return text;
}

// Appends the words of `text` to `line`. Further lines begin with `indent` spaces.
std::string Wrapped(std::string line, const std::string& text, size_t indent, size_t width) {
  if (width == 0) return line + text + "\n";
  std::string lines;
  const std::vector<std::string> words = absl::StrSplit(text, ' ');
  for (const std::string& word : words) {
    if (line.size() > indent && line.size() + word.size() > width) {
      line.back() = '\n';
      lines += std::exchange(line, std::string(indent, ' '));
    }
    line += word + " ";
  }
  line.back() = '\n';
  return lines + line;
}

struct HelpEntry {
  std::string heading, name, text;
};

// Headings come in the order of their first entries.
std::string HelpTable(std::vector<HelpEntry> entries, size_t width) {
  size_t column = 0;
  for (HelpEntry& entry : entries) {
    entry.name = "  " + entry.name + "  ";
    if (entry.name.size() <= kWidestNameColumn) column = std::max(column, entry.name.size());
  }
  std::string table;
  std::set<std::string> printed;
  for (const HelpEntry& first : entries) {
    if (!printed.insert(first.heading).second) continue;
    table += "\n" + first.heading + ":\n";
    for (const auto& [heading, name, text] : entries) {
      if (heading != first.heading) continue;
      table += Wrapped(fmt::format("{:{}}", name, column), text, column, width);
    }
  }
  return table;
}

std::vector<HelpEntry> CommandEntries(const CLI::App& app) {
  std::vector<HelpEntry> entries;
  for (const CLI::App* command : ListedCommands(app)) {
    const bool grouped = app.get_parent() == nullptr && command->get_group() != app.get_group();
    const std::string text = command->get_description();
    entries.push_back({grouped ? command->get_group() : "Commands", command->get_name(),
                       text.substr(0, text.find(". "))});
  }
  return entries;
}

// Lists inherited options too, except for the global ones.
std::vector<HelpEntry> OptionEntries(const CLI::App& command) {
  std::vector<HelpEntry> entries;
  const CLI::App* owner = &command;
  do {
    for (const CLI::Option* option : ListedOptions(*owner)) {
      if (owner != &command && option == owner->get_help_ptr()) continue;
      entries.push_back({option->nonpositional() ? option->get_group() : "Arguments",
                         OptionName(*option), OptionText(*option)});
    }
    owner = OptionParent(*owner);
  } while (owner != nullptr && owner->get_parent() != nullptr);
  std::stable_partition(entries.begin(), entries.end(),
                        [](const HelpEntry& entry) { return entry.heading == "Arguments"; });
  return entries;
}

std::string UsageLine(const CLI::App& command) {
  std::string line = fmt::format("Usage: {} [OPTIONS]", FullName(command));
  for (const CLI::Option* option : ListedOptions(command)) {
    if (option->nonpositional()) continue;
    line += option->get_required() ? " " + OptionName(*option) : " [" + OptionName(*option) + "]";
  }
  if (ListedCommands(command).empty()) return line + (command.get_allow_extras() ? " ..." : "");
  return line + (command.get_require_subcommand_min() > 0 ? " COMMAND" : " [COMMAND]");
}

std::vector<std::string> CommandNames(const CLI::App& app) {
  std::vector<std::string> names;
  for (const CLI::App* command : ListedCommands(app)) names.push_back(command->get_name());
  return names;
}

std::vector<std::string> FlagNames(const CLI::App& command) {
  std::vector<std::string> names;
  for (const CLI::App* owner = &command; owner != nullptr; owner = OptionParent(*owner)) {
    for (const CLI::Option* option : ListedOptions(*owner)) {
      for (const std::string& name : option->get_lnames()) names.push_back("--" + name);
    }
  }
  return names;
}

std::string ExplainWord(const CLI::App& command, const std::string& word) {
  if (word.starts_with('-')) {
    const std::string flag = word.substr(0, word.find('='));  // the value may be a password
    const std::vector<std::string> flags = FlagNames(command);
    if (std::ranges::count(flags, flag) > 0) {
      return fmt::format("{} is misplaced: write it right after {}", flag, FullName(command));
    }
    std::string hint = DidYouMean(flag, flags);
    if (hint.empty() && !flag.starts_with("--")) hint = " (if it is an argument, put -- before it)";
    return fmt::format("unknown option {}{}", flag, hint);
  }
  const std::vector<std::string> commands = CommandNames(command);
  if (commands.empty()) return fmt::format("unexpected argument '{}'", word);
  return fmt::format("unknown command '{}'{}", word, DidYouMean(word, commands));
}

// An unknown word comes first, because it often causes the error that CLI11 reports.
std::string CauseOf(const CLI::App& command, const CLI::Error& error) {
  for (const CLI::App* owner = &command; owner != nullptr; owner = owner->get_parent()) {
    if (owner->get_allow_extras() || owner->get_prefix_command()) continue;
    for (const std::string& word : owner->remaining()) {
      if (word != "--") return ExplainWord(command, word);
    }
  }
  // An option with several values takes a mistyped command as one more value.
  for (const CLI::Option* option : ListedOptions(command)) {
    for (size_t i = 1; i < option->results().size(); ++i) {
      const std::string& word = option->results()[i];
      if (word.find(':') == word.npos && !DidYouMean(word, CommandNames(command)).empty()) {
        return ExplainWord(command, word);
      }
    }
  }
  std::string text = error.what();
  if (error.get_name() == "RequiredError" && command.get_require_subcommand_min() > 0) {
    return fmt::format("a command is required: {}", fmt::join(CommandNames(command), ", "));
  }
  if (error.get_name() == "ArgumentMismatch" && text.ends_with(" missing")) {
    return text.substr(0, text.find(':')) + " needs a value";
  }
  return text;
}

}  // namespace

std::optional<int> ParseCommandLine(CLI::App& app, int argc, const char* const* argv) {
  try {
    app.parse(argc, argv);
    return std::nullopt;
  } catch (const CLI::CallForHelp&) {
    std::cout << HelpPage(app, TerminalWidth());
    return 0;
  } catch (const CLI::Success& version) {
    return app.exit(version);
  } catch (const CLI::ParseError& error) {
    std::cerr << fmt::format("{}: {}\n", app.get_name(), ExplainError(app, error));
    return kWrongCall;
  }
}

std::string HelpPage(const CLI::App& app, size_t width) {
  const CLI::App& command = ChosenCommand(app);
  std::string page = Wrapped("", command.get_description(), 0, width);
  page += "\n" + UsageLine(command) + "\n";
  page += HelpTable(CommandEntries(command), width) + HelpTable(OptionEntries(command), width);
  if (OptionParent(command) != nullptr) {
    page += fmt::format("\nFor the global options, see {} --help.\n", app.get_name());
  }
  return command.get_footer().empty() ? page : page + "\n" + command.get_footer() + "\n";
}

size_t TerminalWidth() {
  winsize size{};
  return ::ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) == 0 ? size.ws_col : 0;
}

std::string ExplainError(const CLI::App& app, const CLI::Error& error) {
  const CLI::App& command = ChosenCommand(app);
  return fmt::format("{}; see {} --help", CauseOf(command, error), FullName(command));
}

CLI::App* AddExamples(CLI::App* command, const std::vector<Example>& examples) {
  std::string footer = command->get_footer();
  footer += footer.empty() ? "Examples:" : "\n\nExamples:";
  for (const Example& example : examples) {
    if (!example.purpose.empty()) footer += "\n  # " + example.purpose;
    footer += "\n  " + example.command;
  }
  return command->footer(footer);
}

CLI::Option* AcceptDuration(CLI::Option* option, std::chrono::milliseconds unit) {
  const bool whole = !option->get_type_name().starts_with("FLOAT");
  const auto to_count = [unit, whole](std::string& text) {
    char* end = nullptr;
    static_cast<void>(std::strtod(text.c_str(), &end));
    if (!text.empty() && *end == '\0' && text.front() != '-') return std::string();
    const absl::StatusOr<std::chrono::milliseconds> duration = ParseDuration(text);
    if (!duration.ok()) return std::string(duration.status().message());
    text = whole ? std::to_string((duration->count() + unit.count() - 1) / unit.count())
                 : std::to_string(std::chrono::duration<double, std::milli>(*duration) / unit);
    return std::string();
  };
  return option->transform(CLI::Validator(to_count, ""))->type_name("DURATION");
}

}  // namespace kdb::config
