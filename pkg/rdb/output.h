// Writes the lengths and strings of the RDB format.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace kdb::rdb {

void AppendLength(std::string& out, uint64_t length);
// Writes small integers in binary, as Redis does. It never compresses.
void AppendString(std::string& out, std::string_view bytes);

}  // namespace kdb::rdb
