// Changes users by compare-and-set: reads them, computes the changes, and retries after a conflict.
#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "pkg/rpc/meta_client.h"

namespace kdb::rpc {

using UserChanges = std::vector<catalog::UserChange>;
// It may be called several times, each time with newer users.
using UsersEdit = std::function<absl::StatusOr<UserChanges>(const metapb::UsersReply& now)>;

// Returns the users after the changes. Errors are those of `edit` and of ChangeUsers. After
// DEADLINE_EXCEEDED the changes may or may not have been made. A caller that reports the change
// to a person passes the result to CheckConfirmed.
absl::StatusOr<metapb::UsersReply> EditUsers(MetaClient& meta, const UsersEdit& edit,
                                             MetaClient::Timeout timeout);

// UNAVAILABLE: one of the users has lost a right, and a serving proxy has not confirmed that. The
// message says that the change is stored.
absl::Status CheckConfirmed(const metapb::UsersReply& users, const std::vector<std::string>& names);

// nullptr: there is no such user.
const catalog::User* FindUser(const metapb::UsersReply& users, std::string_view name);
// The change that creates the user, or replaces the version that `now` has.
catalog::UserChange Replacement(const metapb::UsersReply& now, const std::string& name,
                                const std::string& rules);
// The change that removes the user. For a missing user it has no effect, but its reply tells
// whether the proxies have confirmed that the user is gone.
catalog::UserChange Removal(const metapb::UsersReply& now, const std::string& name);

}  // namespace kdb::rpc
