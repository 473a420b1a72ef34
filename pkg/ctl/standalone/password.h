// The password of a standalone: where it comes from, and how it gets to the proxy.
#pragma once

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "pkg/ctl/standalone/arguments.h"
#include "proto/meta.pb.h"

namespace kdb::ctl {

// The passwords of --requirepass, --password-file, KDB_PASSWORD and KDB_PASSWORD_FILE. A file may
// have several, one a line; `warnings` gets its ignored lines. INVALID_ARGUMENT: a file has no
// password, or two sources differ.
absl::StatusOr<std::vector<std::string>> ChoosePasswords(const StandaloneOptions& options,
                                                         const Variables& variables,
                                                         std::vector<std::string>* warnings);

// Returns the name of a variable from which other images take their password, or nothing.
std::string UnreadPasswordVariable(const Variables& variables);

// The line for a standalone without a password. It names such a variable.
std::string NoPasswordWarning(const Variables& variables, bool loopback_only);

// A user named "default" in the catalog overrides the password. Returns a warning about that, or
// nothing. FAILED_PRECONDITION: that user needs no password, although one was given.
absl::StatusOr<std::string> CheckDefaultUser(const metapb::UsersReply& users, bool has_password,
                                             const std::string& meta_address);

// Puts the passwords into a file in memory, which stays open and which child processes inherit.
// Returns its path. So they are on no disk and in no argument.
absl::StatusOr<std::string> SharePasswords(const std::vector<std::string>& passwords);

}  // namespace kdb::ctl
