// How messages show a key.
#pragma once

#include <string>
#include <string_view>

namespace kdb::migrate {

// Returns the start of a key in quotes, with unprintable bytes escaped.
std::string QuoteKey(std::string_view key);

}  // namespace kdb::migrate
