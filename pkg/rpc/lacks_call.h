// Tells a server of an older release by its refusal of a newer call.
#pragma once

#include "absl/status/status.h"
#include "absl/strings/match.h"

namespace kdb::rpc {

// Returns whether the server's release does not know the call that failed with `status`. With TLS,
// a server refuses a call for which it has no rule (CheckAccess).
inline bool LacksCall(const absl::Status& status) {
  return absl::IsUnimplemented(status) || (absl::IsPermissionDenied(status) &&
                                           absl::StrContains(status.message(), "unknown method"));
}

}  // namespace kdb::rpc
