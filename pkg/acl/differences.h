// Tells where a user's rules work differently here than on the server that they came from.
#pragma once

#include <string>
#include <vector>

#include "pkg/acl/user.h"

namespace kdb::acl {

// Returns the rules about commands and categories that this release lacks, as in "-debug".
std::vector<std::string> IdleRules(const User& user);

// Returns notes for a person: about idle rules, and about commands that the other server may lack
// and that do what the user is denied under an older name.
std::vector<std::string> Differences(const User& user);

}  // namespace kdb::acl
