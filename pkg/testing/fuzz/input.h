// Helpers that fuzz targets share.
#pragma once

#include <algorithm>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "pkg/base/check.h"

namespace kdb::testing {

// Removes the first line from `input`, and returns it without its newline.
inline std::string TakeLine(std::string_view& input) {
  std::string line(input.substr(0, input.find('\n')));
  input.remove_prefix(std::min(line.size() + 1, input.size()));
  return line;
}

// Whether a parser accepted its input. A refusal without a reason is a finding.
inline bool Accepted(const absl::Status& status) {
  KDB_CHECK(status.ok() || !status.message().empty(), "refused without a reason");
  return status.ok();
}

template <typename T>
bool Accepted(const absl::StatusOr<T>& parsed) {
  return Accepted(parsed.status());
}

inline bool IsPrintable(const std::string& text) {
  return std::ranges::all_of(text, [](char c) { return c >= ' ' && c <= '~'; });
}

}  // namespace kdb::testing
