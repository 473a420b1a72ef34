#include "pkg/redis/stream_rule.h"

#include <fmt/format.h>

#include <algorithm>
#include <vector>

#include "pkg/base/status.h"
#include "pkg/redis/parse.h"
#include "pkg/resp/inline_args.h"

namespace kdb::redis {
namespace {

constexpr size_t kMaxStreamRuleBytes = 4096;
constexpr std::string_view kStreamRuleSyntax =
    "key [CLASSES letters] [MATCH pattern] [MAXLEN count]";

absl::Status CheckRuleWord(std::string_view what, std::string_view word) {
  if (!word.empty() && word.size() <= kMaxStreamRuleWordBytes) return absl::OkStatus();
  return absl::InvalidArgumentError(fmt::format("{} has {} bytes, and must have 1 to {}", what,
                                                word.size(), kMaxStreamRuleWordBytes));
}

// K and E only choose channels. They are accepted, so that notify-keyspace-events can be copied.
absl::StatusOr<uint32_t> ParseRuleClasses(std::string_view letters) {
  const uint32_t classes =
      ParseEventClasses(letters).value_or(0) & ~(kKeyspaceChannels | kKeyeventChannels);
  if ((classes & kKeyMissEvents) != 0) {
    return absl::InvalidArgumentError(
        "key misses (m) are not recorded, because reads are not logged");
  }
  if (classes != 0) return classes;
  return absl::InvalidArgumentError(
      "CLASSES needs one or more of the letters 'Ag$lshzxetdn', such as x for expired keys");
}

absl::Status SetRuleOption(const std::string& name, std::string_view value, StreamRule& rule) {
  if (name == "classes") {
    KDB_ASSIGN_OR_RETURN(rule.classes, ParseRuleClasses(value));
    return absl::OkStatus();
  }
  if (name == "match") {
    rule.pattern = value;
    return CheckRuleWord("the pattern", value);
  }
  const int64_t length = ParseInteger(value).value_or(0);
  if (length < 1) return absl::InvalidArgumentError("MAXLEN needs an integer of at least 1");
  rule.max_length = static_cast<uint64_t>(length);
  return absl::OkStatus();
}

// Quotes the word if SplitInline would change or split it.
std::string RuleWordText(std::string_view word) {
  const auto is_control = [](char c) { return static_cast<unsigned char>(c) < ' '; };
  if (word.find_first_of(" \"'") == word.npos && std::ranges::none_of(word, is_control)) {
    return std::string(word);
  }
  std::string text = "\"";
  for (const char c : word) {
    if (c == '"' || c == '\\') text += '\\';
    text += is_control(c) ? fmt::format("\\x{:02x}", static_cast<int>(c)) : std::string(1, c);
  }
  return text + '"';
}

}  // namespace

absl::StatusOr<std::optional<StreamRule>> ParseStreamRule(std::string_view text) {
  if (text.size() > kMaxStreamRuleBytes) {
    return absl::InvalidArgumentError(
        fmt::format("the rule is too long: its key and its pattern may have {} bytes each",
                    kMaxStreamRuleWordBytes));
  }
  std::string unquoted;
  std::vector<std::string_view> words;
  if (!resp::SplitInline(text, &unquoted, &words)) {
    return absl::InvalidArgumentError("the rule has unbalanced quotes");
  }
  if (words.empty()) return std::nullopt;
  KDB_RETURN_IF_ERROR(CheckRuleWord("the stream's key", words[0]));
  StreamRule rule{.key = std::string(words[0])};
  std::vector<std::string> seen;
  for (size_t i = 1; i < words.size(); i += 2) {
    const std::string name = ToLower(words[i]);
    const auto refuse = [word = words[i]](std::string_view why) {
      return absl::InvalidArgumentError(
          fmt::format("'{}' {}; the syntax is: {}", RuleWordText(word), why, kStreamRuleSyntax));
    };
    if (name != "classes" && name != "match" && name != "maxlen") return refuse("is not an option");
    if (i + 1 == words.size()) return refuse("needs a value");
    if (std::ranges::count(seen, name) > 0) return refuse("is given twice");
    seen.push_back(name);
    KDB_RETURN_IF_ERROR(SetRuleOption(name, words[i + 1], rule));
  }
  return rule;
}

std::string FormatStreamRule(const StreamRule& rule) {
  return fmt::format("{} CLASSES {} MATCH {} MAXLEN {}", RuleWordText(rule.key),
                     FormatEventClasses(rule.classes), RuleWordText(rule.pattern), rule.max_length);
}

std::string StreamRuleError(std::string_view why) {
  return fmt::format("ERR CONFIG SET failed (possibly related to argument '{}') - {}",
                     kStreamRuleParameter, why);
}

}  // namespace kdb::redis
