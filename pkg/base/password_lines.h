// Tells the passwords in a file from the other lines that people and tools write there.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"

namespace kdb {

struct PasswordLines {
  std::vector<std::string> passwords;  // at least one, in the file's order
  // Names the lines that were left out, by number only. Empty: all others are blank.
  std::string ignored;
};

// Each line is a password, except for comments, separators and the short end of wrapped base64,
// which anyone could guess. A file's only line may begin with #. INVALID_ARGUMENT: the content is
// not in UTF-8, or has no password.
absl::StatusOr<PasswordLines> ParsePasswordLines(std::string_view content);

}  // namespace kdb
