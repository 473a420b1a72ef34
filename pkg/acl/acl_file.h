// Redis's ACL file, or the output of ACL LIST: lines of "user NAME RULE...".
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "pkg/acl/user.h"

namespace kdb::acl {

struct NamedUser {
  std::string name;
  User user;
};

// Returns the users in the file's order. It takes any line ends, a byte-order mark, blank lines,
// lines that begin with '#', and redis-cli's numbers, quotes and prompts. INVALID_ARGUMENT names
// the line, and quotes nothing from the file.
absl::StatusOr<std::vector<NamedUser>> ParseAclFile(std::string_view content);

}  // namespace kdb::acl
