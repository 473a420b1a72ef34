#include "pkg/acl/user.h"

#include <fmt/format.h>
#include <openssl/crypto.h>
#include <openssl/rand.h>
#include <openssl/sha.h>

#include <algorithm>
#include <array>
#include <utility>

#include "pkg/base/check.h"
#include "pkg/base/status.h"
#include "pkg/redis/arguments.h"
#include "pkg/redis/ascii.h"

namespace kdb::acl {
namespace {

constexpr size_t kHashDigits = 2 * SHA256_DIGEST_LENGTH;
constexpr std::string_view kHexDigits = "0123456789abcdef";

// Scripts reply with these texts while a log entry is applied, so the texts must never change.
constexpr std::string_view kCommandDenied = " has no permissions to run the '";
constexpr std::string_view kDatabaseDenied = "No permissions to access database";
constexpr std::string_view kKeyDenied = "No permissions to access a key";
constexpr std::string_view kChannelDenied = "No permissions to access a channel";

absl::Status RulesTooLong() {
  return absl::InvalidArgumentError(
      fmt::format("The rules of a user cannot have more than {} bytes", kMaxRulesBytes));
}

// A rule, or the rules from an opening to a closing parenthesis.
struct JoinedRule {
  std::string text;
  size_t first = 0;  // its position among the arguments
  bool open = false;
};

std::vector<JoinedRule> JoinSelectors(Args rules) {
  std::vector<JoinedRule> joined;
  for (size_t i = 0; i < rules.size(); ++i) {
    if (joined.empty() || !joined.back().open) {
      joined.push_back({std::string(rules[i]), i, rules[i].starts_with('(')});
    } else {
      joined.back().text.append(" ").append(rules[i]);
    }
    if (rules[i].ends_with(')')) joined.back().open = false;
  }
  return joined;
}

// Errors quote only such rules. Any other word may be a part of a password.
bool IsCommandRule(std::string_view rule) {
  return (rule.starts_with('+') || rule.starts_with('-')) &&
         rule.find_first_not_of("abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ@|_.-", 1) ==
             rule.npos;
}

}  // namespace

absl::Status CheckUserName(std::string_view name) {
  if (HasSpaces(name)) {
    return absl::InvalidArgumentError("Usernames can't contain spaces or null characters");
  }
  if (!name.empty() && name.size() <= kMaxNameBytes) return absl::OkStatus();
  return absl::InvalidArgumentError(
      fmt::format("Usernames must have 1 to {} bytes", kMaxNameBytes));
}

std::string HashPassword(std::string_view password) {
  std::array<unsigned char, SHA256_DIGEST_LENGTH> digest{};
  KDB_CHECK(SHA256(reinterpret_cast<const unsigned char*>(password.data()), password.size(),
                   digest.data()) != nullptr);
  std::string hash;
  hash.reserve(kHashDigits);
  for (const unsigned char byte : digest) hash += {kHexDigits[byte >> 4], kHexDigits[byte & 15]};
  return hash;
}

std::string RandomPassword(size_t digits) {
  std::vector<unsigned char> bytes(digits);
  KDB_CHECK(RAND_bytes(bytes.data(), static_cast<int>(digits)) == 1, "no source of randomness");
  std::string password;
  for (const unsigned char byte : bytes) password += kHexDigits[byte & 15];
  return password;
}

std::string_view WordOf(FileMark mark) {
  if (mark == FileMark::kNone) return {};
  return mark == FileMark::kUsesFile ? "password-file" : "no-password-file";
}

absl::StatusOr<User> User::Parse(std::string_view rules, Source source) {
  User user;
  const std::vector<std::string_view> words = SplitRules(rules);
  KDB_RETURN_IF_ERROR(source == Source::kPerson ? user.Apply(words)
                                                : user.ApplyAll(words, source, nullptr));
  return user;
}

absl::Status User::Apply(Args rules, std::string* redis_error) {
  size_t bytes = 0;
  for (const std::string_view rule : rules) bytes += rule.size() + 1;
  if (bytes <= kMaxRulesBytes + 1) {
    User changed = *this;
    KDB_RETURN_IF_ERROR(changed.ApplyAll(rules, Source::kPerson, redis_error));
    if (changed.Text().size() <= kMaxRulesBytes) {
      *this = std::move(changed);
      return absl::OkStatus();
    }
  }
  if (redis_error != nullptr) *redis_error = std::string(RulesTooLong().message());
  return RulesTooLong();
}

absl::Status User::ApplyAll(Args rules, Source source, std::string* redis_error) {
  auto fail = [redis_error](const JoinedRule& rule, std::string_view why, std::string quoted) {
    if (redis_error != nullptr) *redis_error = std::move(quoted);
    return absl::InvalidArgumentError(fmt::format("rule {}: {}", rule.first + 1, why));
  };
  const std::vector<JoinedRule> joined = JoinSelectors(rules);
  if (!joined.empty() && joined.back().open) {
    return fail(joined.back(), "Unmatched parenthesis",
                fmt::format("Unmatched parenthesis in acl selector starting at '{}'.",
                            rules[joined.back().first]));
  }
  for (const JoinedRule& rule : joined) {
    const absl::Status status = ApplyOne(rule.text, source);
    if (status.ok()) continue;
    const std::string why(status.message());
    return fail(rule, IsCommandRule(rule.text) ? fmt::format("{}: '{}'", why, rule.text) : why,
                fmt::format("Error in ACL SETUSER modifier '{}': {}", rule.text.c_str(), why));
  }
  return absl::OkStatus();
}

absl::Status User::ApplyOne(std::string_view rule, Source source) {
  if (rule.empty()) return absl::OkStatus();
  if (std::string_view("><#!").find(rule[0]) != rule.npos) return ChangePassword(rule);
  if (rule[0] == '(') return AddSelector(rule.substr(1, rule.size() - 2), source);
  auto is = [rule](std::string_view word) { return redis::EqualsIgnoreCase(rule, word); };
  if (is("on") || is("off")) {
    enabled_ = is("on");
  } else if (is("nopass") || is("resetpass")) {
    nopass_ = is("nopass");
    hashes_.clear();
    mark_ = FileMark::kNone;
  } else if (source == Source::kStored && rule == WordOf(FileMark::kUsesFile)) {
    Mark(FileMark::kUsesFile);
  } else if (source == Source::kStored && rule == WordOf(FileMark::kIgnoresFile)) {
    Mark(FileMark::kIgnoresFile);
  } else if (is("sanitize-payload") || is("skip-sanitize-payload")) {
    sanitizes_ = is("sanitize-payload");
  } else if (is("clearselectors")) {
    selectors_.resize(1);
  } else if (is("reset")) {
    *this = User();
  } else {
    return selectors_.front().Apply(rule, source);
  }
  return absl::OkStatus();
}

void User::Mark(FileMark mark) {
  mark_ = mark;
  if (mark == FileMark::kNone) return;
  nopass_ = mark == FileMark::kIgnoresFile;
  hashes_.clear();
}

absl::Status User::ChangePassword(std::string_view rule) {
  mark_ = FileMark::kNone;
  const std::string_view operand = rule.substr(1);
  const bool hashed = rule[0] == '#' || rule[0] == '!';
  if (hashed &&
      (operand.size() != kHashDigits || operand.find_first_not_of(kHexDigits) != operand.npos)) {
    return absl::InvalidArgumentError(
        "The password hash must be exactly 64 characters and contain only lowercase hexadecimal "
        "characters");
  }
  std::string hash = hashed ? std::string(operand) : HashPassword(operand);
  const auto found = std::ranges::find(hashes_, hash);
  if (rule[0] == '>' || rule[0] == '#') {
    if (found == hashes_.end()) hashes_.push_back(std::move(hash));
    nopass_ = false;
  } else if (found != hashes_.end()) {
    hashes_.erase(found);
  } else {
    return absl::InvalidArgumentError(
        "The password you are trying to remove from the user does not exist");
  }
  return absl::OkStatus();
}

absl::Status User::AddSelector(std::string_view rules, Source source) {
  Selector selector;
  for (const std::string_view rule : SplitRules(rules)) {
    KDB_RETURN_IF_ERROR(selector.Apply(rule, source));
    // Such a rule would end the selector when the canonical text is parsed.
    if (rule.ends_with(')')) return absl::InvalidArgumentError("Syntax error");
  }
  selectors_.push_back(std::move(selector));
  return absl::OkStatus();
}

std::vector<std::string_view> User::Flags() const {
  std::vector<std::string_view> flags = {enabled_ ? "on" : "off"};
  if (nopass_) flags.emplace_back("nopass");
  flags.emplace_back(sanitizes_ ? "sanitize-payload" : "skip-sanitize-payload");
  return flags;
}

std::string User::Text() const {
  std::string text = Describe(/*with_hashes=*/true);
  if (mark_ != FileMark::kNone) text.append(" ").append(WordOf(mark_));
  return text;
}

std::string User::PublicText() const { return Describe(/*with_hashes=*/false); }

std::string User::Describe(bool with_hashes) const {
  std::string text;
  for (const std::string_view flag : Flags()) text.append(flag).append(" ");
  for (const std::string& hash : hashes_) text += with_hashes ? "#" + hash + " " : "#<hidden> ";
  return text + PermissionsText();
}

std::string User::PermissionsText() const {
  std::string text = selectors_.front().Text();
  for (size_t i = 1; i < selectors_.size(); ++i) text += " (" + selectors_[i].Text() + ")";
  return text;
}

bool User::Accepts(std::string_view hash) const {
  bool found = nopass_;
  for (const std::string& own : hashes_) {
    found |= hash.size() == own.size() && CRYPTO_memcmp(own.data(), hash.data(), own.size()) == 0;
  }
  return enabled_ && found;
}

bool User::has_database_rules() const {
  return std::ranges::any_of(
      selectors_, [](const Selector& selector) { return !selector.databases().allows_all(); });
}

Denial User::Check(const redis::Command& command, Args args, uint8_t database) const {
  CheckBudget budget;
  return Check(command, args, database, budget);
}

Denial User::Check(const redis::Command& command, Args args, uint8_t database, CheckBudget& budget,
                   uint32_t level) const {
  Denial greatest;
  for (const Selector& selector : selectors_) {
    Denial denial = selector.Check(command, args, database, budget, level);
    denial.over_budget = budget.exhausted();
    if (!denial || denial.over_budget) return denial;
    greatest = std::max(greatest, denial);
  }
  return greatest;
}

std::string_view User::CheckSortPatterns(const redis::Command& command, Args args,
                                         uint8_t database) const {
  CheckBudget budget;
  return CheckSortPatterns(command, args, database, budget);
}

std::string_view User::CheckSortPatterns(const redis::Command& command, Args args, uint8_t database,
                                         CheckBudget& budget) const {
  if (!command.is(redis::kDerivesKeys)) return {};
  for (const Selector& selector : selectors_) {
    if (selector.ReadsAllWith("") && !selector.Check(command, args, database, budget)) return {};
  }
  for (redis::Arguments rest(args.subspan(2)); !rest.done(); rest.Next()) {
    if (rest.Option("GET", 1)) {
      return "ERR GET option of SORT denied due to insufficient ACL permissions.";
    }
    if (rest.Option("BY", 1)) {
      if (rest.rest().front().find('*') == std::string_view::npos) continue;
      return "ERR BY option of SORT denied due to insufficient ACL permissions.";
    }
    rest.Option("STORE", 1);  // its key may look like an option
  }
  return {};
}

bool User::AllowsDatabase(uint8_t database) const {
  return std::ranges::any_of(selectors_, [database](const Selector& selector) {
    return selector.databases().Allows(database);
  });
}

bool User::MayGetAllWith(std::string_view prefix) const {
  const std::string_view args[] = {"get", ""};
  return std::ranges::any_of(selectors_, [&](const Selector& selector) {
    return selector.AllowsCommand(*redis::FindCommand("get"), args) &&
           selector.ReadsAllWith(prefix) && selector.databases().Allows(0);
  });
}

std::string DenialText(Denial denial, std::string_view user, const redis::Command& command,
                       Args args, bool verbose) {
  if (denial.over_budget) {
    return fmt::format(
        "Matching the keys and channels of '{}' against the patterns of user {} takes too long; "
        "send fewer or shorter names, or use patterns of the form prefix*",
        command.name, user);
  }
  if (denial.reason == Denial::kCommand) {
    return fmt::format("User {}{}{}' command", user, kCommandDenied, command.name);
  }
  if (denial.reason == Denial::kDatabase) {
    if (!verbose) return std::string(kDatabaseDenied);
    const std::string text = fmt::format("User {} has no permissions to access database", user);
    return denial.at == 0 ? text : fmt::format("{} {}", text, args[static_cast<size_t>(denial.at)]);
  }
  if (!verbose) return std::string(denial.reason == Denial::kKey ? kKeyDenied : kChannelDenied);
  const std::string_view what = denial.reason == Denial::kKey ? "key" : "channel";
  return fmt::format("User {} has no permissions to access the '{}' {}", user,
                     args[static_cast<size_t>(denial.at)], what);
}

std::optional<ScriptDenial> FindScriptDenial(std::string_view reply) {
  const size_t at = reply.find(kScriptDenial);
  if (at == reply.npos || at == 0 || reply[at - 1] != '-') return std::nullopt;
  std::string_view text = reply.substr(at + kScriptDenial.size());
  text = text.substr(0, text.find('\r'));
  if (text.starts_with(kChannelDenied)) return ScriptDenial{Denial::kChannel};
  if (text.starts_with(kDatabaseDenied)) return ScriptDenial{Denial::kDatabase};
  const size_t before = text.find(kCommandDenied);
  if (before == text.npos) return ScriptDenial{Denial::kKey};  // or the check was over its budget
  text.remove_prefix(before + kCommandDenied.size());
  return ScriptDenial{Denial::kCommand, text.substr(0, text.find('\''))};
}

}  // namespace kdb::acl
