// A function that a library has registered.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace kdb::script {

// Bit i of FunctionInfo::flags stands for the i-th name. Records store the bits.
inline constexpr std::array<std::string_view, 5> kFunctionFlags = {
    "no-writes", "allow-oom", "allow-stale", "no-cluster", "allow-cross-slot-keys"};
inline constexpr uint8_t kNoWritesFlag = 1;

struct FunctionInfo {
  std::string name;
  std::optional<std::string> description;
  uint8_t flags = 0;
};

// Libraries and functions have the same rule for their names, and Redis has one error for both.
bool IsFunctionName(std::string_view name);
inline constexpr std::string_view kBadFunctionName =
    "Library names can only contain letters, numbers, or underscores(_) and must be at least one "
    "character long";

}  // namespace kdb::script
