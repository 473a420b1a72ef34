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
// DEADLINE_EXCEEDED the changes may or may not have been made.
absl::StatusOr<metapb::UsersReply> EditUsers(MetaClient& meta, const UsersEdit& edit,
                                             MetaClient::Timeout timeout);

// nullptr: there is no such user.
const catalog::User* FindUser(const metapb::UsersReply& users, std::string_view name);
// The change that creates the user, or replaces the version that `now` has.
catalog::UserChange Replacement(const metapb::UsersReply& now, const std::string& name,
                                const std::string& rules);
catalog::UserChange Removal(const catalog::User& user);

}  // namespace kdb::rpc
