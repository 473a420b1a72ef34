// A user as Redis 7.4 has it: its rules, their canonical text, and what they allow.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "pkg/acl/selector.h"

namespace kdb::acl {

inline constexpr char kDefaultUser[] = "default";
inline constexpr size_t kMaxNameBytes = 256;
// Of one user's canonical text, which travels with each of its scripts.
inline constexpr size_t kMaxRulesBytes = 32 << 10;

// INVALID_ARGUMENT: the name is empty or too long, or has white space or a zero byte.
absl::Status CheckUserName(std::string_view name);
// Returns the SHA-256 as 64 hex digits. The rule "#HASH" adds the password.
std::string HashPassword(std::string_view password);
// Returns random hex digits, for ACL GENPASS.
std::string RandomPassword(size_t digits);

// The mark records whether the user "default" uses the proxies' password files. Any rule about
// passwords removes the mark. default_user.h has its meaning.
enum class FileMark : uint8_t { kNone, kUsesFile, kIgnoresFile };

// The word of a mark, which ends the canonical text. No person's rules may have it.
std::string_view WordOf(FileMark mark);

// A value. A new user is off, and has no password and no permission.
class User {
 public:
  // Parses rules that are separated by white space, as in "on >secret ~app:* +@read".
  // INVALID_ARGUMENT gives the number of the bad rule but not its text, which may be a password.
  static absl::StatusOr<User> Parse(std::string_view rules, Source source = Source::kPerson);

  // Applies all rules, or none, as ACL SETUSER does. INVALID_ARGUMENT is as for Parse.
  // `*redis_error` then gets Redis's text instead, which quotes the rule.
  absl::Status Apply(Args rules, std::string* redis_error = nullptr);

  // The canonical text: what ACL LIST shows after the name, and then the mark. It has the hashes of
  // the passwords.
  std::string Text() const;
  // The same with "#<hidden>" for each hash, and without the mark.
  std::string PublicText() const;
  // Only the rules about commands, keys, channels and databases.
  std::string PermissionsText() const;

  bool enabled() const { return enabled_; }
  bool nopass() const { return nopass_; }
  FileMark mark() const { return mark_; }
  // kUsesFile removes its passwords, and kIgnoresFile replaces them with nopass.
  void Mark(FileMark mark);
  std::vector<std::string_view> Flags() const;
  const std::vector<std::string>& hashes() const { return hashes_; }
  // The first one has the rules outside parentheses.
  const std::vector<Selector>& selectors() const { return selectors_; }
  bool unrestricted() const { return selectors_.front().unrestricted(); }
  bool has_database_rules() const;

  // Whether it is on, and takes the password with this HashPassword.
  bool Accepts(std::string_view hash) const;
  // `command` is what redis::Resolve gave for `args`, and `database` is the selected one. The forms
  // without a budget have that of one command. `level` is as for Selector::Check.
  Denial Check(const redis::Command& command, Args args, uint8_t database = 0) const;
  Denial Check(const redis::Command& command, Args args, uint8_t database, CheckBudget& budget,
               uint32_t level = UINT32_MAX) const;
  // SORT's options BY and GET need the right to read all keys. Returns the error, or nothing.
  std::string_view CheckSortPatterns(const redis::Command& command, Args args,
                                     uint8_t database = 0) const;
  std::string_view CheckSortPatterns(const redis::Command& command, Args args, uint8_t database,
                                     CheckBudget& budget) const;
  bool AllowsDatabase(uint8_t database) const;
  // Whether it may GET all keys of database 0 that begin with `prefix`.
  bool MayGetAllWith(std::string_view prefix) const;

 private:
  absl::Status ApplyAll(Args rules, Source source, std::string* redis_error);
  absl::Status ApplyOne(std::string_view rule, Source source);
  absl::Status ChangePassword(std::string_view rule);
  absl::Status AddSelector(std::string_view rules, Source source);
  std::string Describe(bool with_hashes) const;

  bool enabled_ = false;
  bool nopass_ = false;
  bool sanitizes_ = true;  // only shown: RESTORE always checks its payload
  FileMark mark_ = FileMark::kNone;
  std::vector<std::string> hashes_;
  std::vector<Selector> selectors_{1};
};

// The reply to a denied command of a script begins so. DenialText follows.
inline constexpr std::string_view kScriptDenial = "ERR ACL failure in script: ";

// Redis's text for a denial, without a code. Only a `verbose` one names the key or the channel.
std::string DenialText(Denial denial, std::string_view user, const redis::Command& command,
                       Args args, bool verbose = false);

struct ScriptDenial {
  Denial::Reason reason = Denial::kKey;
  std::string_view command = {};  // only with kCommand; points into the reply
};
// Decodes the first denial in the reply of a script or a transaction: the inverse of kScriptDenial
// and DenialText. Shard groups report a denial only in the reply.
std::optional<ScriptDenial> FindScriptDenial(std::string_view reply);

}  // namespace kdb::acl
