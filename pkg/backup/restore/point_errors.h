// The errors for a time that cannot be restored.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/status.h"

namespace kdb::backup {

// Appends the nearest times that can be restored to the error's message.
absl::Status NameTimes(const absl::Status& error, std::optional<int64_t> earlier,
                       std::optional<int64_t> later);
// Returns the message without those times.
std::string MessageWithoutTimes(const absl::Status& error);
// Returns NOT_FOUND.
absl::Status NotRestorable(int64_t time_ms, std::string_view why);

// Whether an object of the store is damaged or missing.
inline bool IsObjectError(const absl::Status& status) {
  return absl::IsDataLoss(status) || absl::IsNotFound(status);
}

}  // namespace kdb::backup
