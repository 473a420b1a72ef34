// One set of permissions: commands, keys, channels and databases. A user has one, and another for
// each pair of parentheses in its rules.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "pkg/acl/database_rule.h"
#include "pkg/redis/command.h"

namespace kdb::acl {

using Args = std::span<const std::string_view>;

// Another release may have written stored rules, so an unknown name in them is no error.
enum class Source : uint8_t { kPerson, kStored };

// Why a command may not run. Of several selectors' reasons, the greatest is reported.
struct Denial {
  enum Reason : uint8_t { kNone, kDatabase, kCommand, kKey, kChannel };

  Reason reason = kNone;
  int at = 0;  // the position of the key, the channel or the database in the arguments
  bool over_budget = false;  // the check has ended before it knew the answer

  explicit operator bool() const { return reason != kNone; }
  auto operator<=>(const Denial&) const = default;
};

// Bounds the work of a check. Matching one name can cost its length times that of all patterns.
class CheckBudget {
 public:
  // In comparisons of bytes. This many take a few tenths of a second.
  static constexpr int64_t kOfOneCommand = 64 << 20;

  explicit CheckBudget(int64_t limit = kOfOneCommand) : limit_(limit) {}

  // False once the limit is passed.
  bool Spend(int64_t comparisons) { return (used_ += comparisons) <= limit_; }
  int64_t used() const { return used_; }
  bool exhausted() const { return used_ > limit_; }

 private:
  int64_t limit_;
  int64_t used_ = 0;
};

// A value. It allows nothing at first. A check that exhausts its budget allows nothing either.
class Selector {
 public:
  // INVALID_ARGUMENT has Redis's reason, without the rule.
  absl::Status Apply(std::string_view rule, Source source);

  // `command` is what redis::Resolve gave for `args`, and `database` is the selected one. A log
  // entry passes its apply level, which decides where the keys are.
  Denial Check(const redis::Command& command, Args args, uint8_t database, CheckBudget& budget,
               uint32_t level = UINT32_MAX) const;
  bool AllowsCommand(const redis::Command& command, Args args) const;
  // As in Redis, a subscription's pattern must equal one of the selector's.
  bool AllowsChannel(std::string_view name, bool is_pattern, CheckBudget& budget) const;
  // Whether one pattern lets it read all keys that begin with `prefix`.
  bool ReadsAllWith(std::string_view prefix) const;
  bool unrestricted() const;
  // True only if it allows all that `other` allows. It compares patterns by their texts and
  // prefixes, so it is false for some pairs where that holds.
  bool Includes(const Selector& other) const;
  const DatabaseRule& databases() const { return databases_; }
  // Whether a rule covers the command by its name or its container's.
  bool Names(const redis::Command& command) const;
  // Returns the rules about commands and categories that this release lacks.
  std::vector<std::string> IdleRules() const;
  // Returns a named command that the previous release, whose apply level is `level`, would refuse
  // in a rule; or null. That release accepts each new category as an absent one.
  const redis::Command* FindNewerCommand(uint32_t level) const;

  // The fields of ACL GETUSER.
  std::string CommandsText() const;
  std::string KeysText() const;
  std::string ChannelsText() const;
  // As ACL LIST shows it.
  std::string Text() const;

 private:
  enum Access : uint8_t { kRead = 1, kWrite = 2, kReadWrite = 3 };

  struct KeyPattern {
    std::string glob;
    uint8_t access = 0;
    bool is_prefix = false;  // it is "prefix*", which needs no glob matching
  };
  // It names a category, or a command, or nothing that this release has.
  struct CommandRule {
    std::string name;  // lower case, without the sign
    bool allows = false;
    uint32_t category = 0;
    const redis::Command* command = nullptr;
    std::string first_argument = {};  // empty: any

    bool Covers(const redis::Command& called, Args args) const;
  };

  absl::Status AddKeys(std::string_view rule, Source source);
  absl::Status AddChannels(std::string_view glob, Source source);
  absl::Status AddCommands(std::string_view rule, Source source);
  static absl::Status Resolve(CommandRule& rule);
  bool IncludesCommands(const Selector& other) const;
  bool IncludesKeys(const KeyPattern& other) const;
  bool AllowsKey(std::string_view key, uint16_t key_flags, CheckBudget& budget) const;
  Denial CheckKeys(const redis::Command& command, Args args, CheckBudget& budget,
                   uint32_t level) const;
  Denial CheckChannels(const redis::Command& command, Args args, CheckBudget& budget) const;

  bool all_commands_ = false;          // where no rule covers a command
  std::vector<CommandRule> commands_;  // the last one that covers a command decides
  bool all_keys_ = false;
  std::vector<KeyPattern> keys_;
  bool all_channels_ = false;
  std::vector<std::string> channels_;
  DatabaseRule databases_;
};

// Names and patterns must have no white space and no zero byte: rules are separated by spaces.
bool HasSpaces(std::string_view text);
// Splits at white space.
std::vector<std::string_view> SplitRules(std::string_view text);

}  // namespace kdb::acl
