// The user "default", whose passwords may be in the proxies' password files.
//
// 0.10.0 stores no mark. At the first ACL SETUSER of that user, it copies the passwords of the
// proxy's file into the rules, or nopass if the proxy has no file. Until the upgrade is finalized,
// this release stores that nopass too. So a nopass without a mark does not override a file.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "pkg/acl/user.h"

namespace kdb::acl {

// The user "default" while the catalog has none: it has all rights, and uses the file.
User BuiltInDefault();

// Whether each proxy takes the passwords of this stored user from its file, and needs none if it
// has no file. The operator has stored a `declared` user, so its nopass is no copy.
bool UsesPasswordFile(std::string_view name, const User& user, bool declared);

// The same for the rules in the catalog. It is false for rules that cannot be parsed.
bool UsesPasswordFile(std::string_view name, std::string_view stored, bool declared);

// Returns `user` without a mark, and with exactly these passwords; or with nopass if there are
// none.
User WithPasswords(const User& user, const std::vector<std::string>& hashes);

struct EditContext {
  bool finalized = false;  // marks may be stored
  // The hashes of the proxy's password file; empty if it has no file. Unset: the caller is no
  // proxy.
  std::optional<std::vector<std::string>> file = {};
};

// Returns a user after the `rules` of ACL SETUSER. `stored` has its rules in the catalog, or is
// null. If "default" uses the password file, rules that name no password leave it so. Other rules
// start from the passwords in `edit.file`. Errors:
//   INVALID_ARGUMENT     as for User::Apply, which also describes `redis_error`
//   FAILED_PRECONDITION  the result needs a mark, and the upgrade is not finalized
absl::StatusOr<User> EditUser(std::string_view name, const std::string* stored, Args rules,
                              const EditContext& edit, std::string* redis_error = nullptr);

// Parses rules that a caller wants to store: those of a person, and for "default" a last mark.
absl::StatusOr<User> ParseToStore(std::string_view name, std::string_view rules);

}  // namespace kdb::acl
