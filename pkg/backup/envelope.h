// The bytes around every message in a store: a version, and compression with a checksum.
#pragma once

#include <google/protobuf/message_lite.h>

#include <string>
#include <string_view>

#include "absl/status/status.h"

namespace kdb::backup {

// Limits an object, and the message in it. The largest log entry has 48 MiB.
inline constexpr size_t kMaxObjectBytes = 128 << 20;

std::string Wrap(const google::protobuf::MessageLite& message);
// UNIMPLEMENTED: a newer release wrote it. DATA_LOSS: it is damaged.
absl::Status Unwrap(std::string_view bytes, google::protobuf::MessageLite* message);

}  // namespace kdb::backup
