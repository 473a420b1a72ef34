#include "pkg/acl/default_user.h"

#include <utility>

#include "pkg/base/check.h"
#include "pkg/base/status.h"

namespace kdb::acl {
namespace {

User ParseOwnRules(std::string_view rules) {
  absl::StatusOr<User> user = User::Parse(rules, Source::kStored);
  KDB_CHECK(user.ok());
  return *std::move(user);
}

bool LacksFile(const EditContext& edit) { return edit.file.has_value() && edit.file->empty(); }

// `marked` uses the file, but that cannot be stored yet. A copy of the file's passwords would stay
// valid after they have left the file.
absl::StatusOr<User> WithoutFileMark(User marked, const User& before, const EditContext& edit) {
  if (before.nopass() || LacksFile(edit)) return WithPasswords(marked, {});
  if (marked.enabled()) {
    return absl::FailedPreconditionError(
        "until the upgrade is finalized, a redefined default cannot use the password-file: run "
        "kdbctl upgrade finalize, or give the user its own password with resetpass >PASSWORD");
  }
  marked.Mark(FileMark::kNone);
  return marked;
}

absl::StatusOr<User> EditDefault(const User& before, Args rules, const EditContext& edit,
                                 std::string* redis_error) {
  User user = before;
  if (UsesPasswordFile(kDefaultUser, before, /*declared=*/false)) {
    user.Mark(FileMark::kUsesFile);
    if (User kept = user; kept.Apply(rules).ok() && kept.mark() == FileMark::kUsesFile) {
      if (edit.finalized) return kept;
      return WithoutFileMark(std::move(kept), before, edit);
    }
    if (edit.file.has_value()) user = WithPasswords(user, *edit.file);
  }
  KDB_RETURN_IF_ERROR(user.Apply(rules, redis_error));
  // An `off` from before the finalization has lost the mark.
  const bool turned_on = !before.enabled() && user.enabled();
  if (turned_on && !LacksFile(edit) && !user.nopass() && user.hashes().empty()) {
    return absl::FailedPreconditionError(
        "the user default has no password, so nobody could log in: add >PASSWORD, or run kdbctl "
        "user delete default to use the password-file again");
  }
  if (!user.nopass()) return user;
  if (edit.finalized) {
    user.Mark(FileMark::kIgnoresFile);
  } else if (edit.file.has_value() && !edit.file->empty()) {
    return absl::FailedPreconditionError(
        "until the upgrade is finalized, nopass cannot override the password-file: remove that "
        "setting, or run kdbctl upgrade finalize");
  }
  return user;
}

}  // namespace

User BuiltInDefault() {
  User user = ParseOwnRules("on ~* &* +@all");
  user.Mark(FileMark::kUsesFile);
  return user;
}

bool UsesPasswordFile(std::string_view name, const User& user, bool declared) {
  if (name != kDefaultUser) return false;
  if (user.mark() != FileMark::kNone) return user.mark() == FileMark::kUsesFile;
  return user.nopass() && !declared;
}

bool UsesPasswordFile(std::string_view name, std::string_view stored, bool declared) {
  if (name != kDefaultUser) return false;
  const absl::StatusOr<User> user = User::Parse(stored, Source::kStored);
  return user.ok() && UsesPasswordFile(name, *user, declared);
}

User WithPasswords(const User& user, const std::vector<std::string>& hashes) {
  std::string rules = user.Text() + " nopass";
  for (const std::string& hash : hashes) rules += " #" + hash;
  return ParseOwnRules(rules);
}

absl::StatusOr<User> EditUser(std::string_view name, const std::string* stored, Args rules,
                              const EditContext& edit, std::string* redis_error) {
  User user = name == kDefaultUser ? BuiltInDefault() : User();
  if (stored != nullptr) {
    KDB_ASSIGN_OR_RETURN(user, User::Parse(*stored, Source::kStored));
  }
  if (name == kDefaultUser) return EditDefault(user, rules, edit, redis_error);
  KDB_RETURN_IF_ERROR(user.Apply(rules, redis_error));
  return user;
}

absl::StatusOr<User> ParseToStore(std::string_view name, std::string_view rules) {
  const size_t space = rules.rfind(' ');
  if (name != kDefaultUser || space == rules.npos) return User::Parse(rules);
  for (const FileMark mark : {FileMark::kUsesFile, FileMark::kIgnoresFile}) {
    if (rules.substr(space + 1) != WordOf(mark)) continue;
    KDB_ASSIGN_OR_RETURN(User user, User::Parse(rules.substr(0, space)));
    user.Mark(mark);
    return user;
  }
  return User::Parse(rules);
}

}  // namespace kdb::acl
