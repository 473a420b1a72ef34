// Starts of error replies that our own clients act on. Released programs send and match these
// bytes, so the texts never change.
#pragma once

#include <string_view>

namespace kdb::resp {

// The client should ask for fewer elements.
inline constexpr std::string_view kReplyTooLargePrefix = "ERR the reply would be too large";

}  // namespace kdb::resp
