// Tells a change of a user that takes something away from one that only grants.
#pragma once

#include "pkg/acl/user.h"

namespace kdb::acl {

// Whether `after` may refuse a login or a command that `before` accepts. In doubt, it is true.
// A user that uses the password file must have that mark.
bool Revokes(const User& before, const User& after);

}  // namespace kdb::acl
