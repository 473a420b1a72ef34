// What change_users does to the catalog. It does not parse rules: their meaning depends on the
// release, and every replica must get the same result.
#pragma once

#include <cstdint>

#include "absl/status/statusor.h"
#include "proto/meta_log.pb.h"

namespace kdb::meta {

// Whether the change would alter the user `before`, which is null if there is no such user.
bool HasEffect(const catalog::UserChange& change, const catalog::User* before);

// Returns whether the catalog has changed. Errors are those of ChangeUsers in proto/meta.proto.
absl::StatusOr<bool> ApplyChangeUsers(const metalog::ChangeUsers& command, uint64_t index,
                                      catalog::Catalog* catalog);

}  // namespace kdb::meta
