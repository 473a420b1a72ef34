// Suggestions for mistyped names.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace kdb {

// Returns " (did you mean NAME?)" for the name that is nearest to `typed`, or "" if no name is
// near. Case and leading dashes do not count. The first name wins a tie.
std::string DidYouMean(std::string_view typed, const std::vector<std::string>& names);

}  // namespace kdb
