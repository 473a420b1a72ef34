// The limits on all users of a cluster together. Every server gets the whole catalog with each
// change of it. Meta checks them when it applies a change, so they belong to its apply levels.
#pragma once

#include <fmt/format.h>

#include <cstddef>

#include "absl/status/status.h"

namespace kdb::acl {

inline constexpr size_t kMaxUsers = 1000;
inline constexpr size_t kMaxUsersBytes = 512 << 10;  // of all names, rules and declared_by

inline absl::Status CheckUserTotals(size_t users, size_t bytes) {
  if (users <= kMaxUsers && bytes <= kMaxUsersBytes) return absl::OkStatus();
  return absl::InvalidArgumentError(fmt::format(
      "a cluster can have {} users with {} KiB of rules, not {} with {} bytes; nothing was changed",
      kMaxUsers, kMaxUsersBytes >> 10, users, bytes));
}

}  // namespace kdb::acl
