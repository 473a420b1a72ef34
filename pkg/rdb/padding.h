// Servers disagree on how a listpack's item of certain sizes ends. FORMAT.md has the bytes.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace kdb::rdb {

enum class Padding : uint8_t {
  kUnknown,
  kPadded,    // Redis 7.0 to 7.4; ListpackWriter writes this
  kUnpadded,  // Redis 8.8 and Valkey 9.1
};

// Whether the servers disagree on an item with this text.
bool HasDisputedSize(std::string_view text);

// Converts the output of StreamNode::Finish to Padding::kUnpadded.
std::string WithoutPadding(std::string_view node);

}  // namespace kdb::rdb
