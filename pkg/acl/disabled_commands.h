// Commands that no user may run, whatever the user's rules say.
#pragma once

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "pkg/acl/user.h"

namespace kdb::acl {

// Parses a list such as "FLUSHALL, flushdb, CONFIG SET" into full names in lower case, such as
// "config|set". Quotes and brackets count as commas. INVALID_ARGUMENT: a name is no command of
// Redis, or ACL rules cannot deny the command. With `skipped`, such errors go there instead.
absl::StatusOr<std::vector<std::string>> ParseDisabledCommands(
    const std::string& text, std::vector<std::string>* skipped = nullptr);

// Returns the user with a last rule against each of these commands, in every selector.
absl::StatusOr<User> WithoutCommands(const User& user, const std::vector<std::string>& names);

}  // namespace kdb::acl
