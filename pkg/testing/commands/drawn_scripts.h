// The scripts and functions of CommandDrawer. Each takes a key for its own use as KEYS[1], a
// database as ARGV[1], and a command as the other arguments.
#pragma once

#include <span>
#include <string>
#include <string_view>

namespace kdb::testing {

// The first kReadingScripts write only if their command does.
std::span<const std::string_view> DrawnScripts();
inline constexpr size_t kReadingScripts = 3;

// A library that has script N as the function `name`N. The reading ones have the flag no-writes.
std::string DrawnLibrary(const std::string& name);

}  // namespace kdb::testing
