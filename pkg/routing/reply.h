// A router's answer to a command: the bytes for the client, and what they mean for code.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"

namespace kdb::routing {

// After every kind but the first two, nothing was executed.
enum class ReplyKind : uint8_t {
  kReply,         // the command's own, which may be an error
  kUnknown,       // it may have been executed, perhaps in part
  kTimeout,       // its deadline has passed
  kAbandoned,     // it needs a group that is being rescued
  kNeedsUpgrade,  // a group does not know it yet
  kNoRound,       // its keys lie in several groups, which run no round for it
  kTooLarge,      // for a round
  kRoundFailed,   // for another reason
  kDiskFull,
  kChanged,  // only inside a router: a validated read has found a newer version
};

// Most callers only pass the bytes on, so it converts from and to them.
struct Reply {
  // NOLINTBEGIN(google-explicit-constructor)
  Reply(std::string bytes, ReplyKind kind = ReplyKind::kReply)
      : bytes(std::move(bytes)), kind(kind) {}
  Reply(const char* bytes, ReplyKind kind = ReplyKind::kReply) : bytes(bytes), kind(kind) {}
  operator std::string() && { return std::move(bytes); }
  // NOLINTEND(google-explicit-constructor)

  // `text` has neither '-' nor a line end.
  static Reply Error(ReplyKind kind, std::string_view text) {
    return {std::string("-").append(text).append("\r\n"), kind};
  }
  bool is_error() const { return bytes.starts_with('-'); }
  std::string_view error_text() const {
    return std::string_view(bytes).substr(1, bytes.find('\r') - 1);
  }

  std::string bytes;  // exactly one RESP reply, in the version asked for
  ReplyKind kind;
};

// Replies that together cover every owned slot once, or an error alone. A group sends several if
// slots moved to it meanwhile.
struct GroupReplies {
  // NOLINTNEXTLINE(google-explicit-constructor)
  operator std::vector<std::string>() && { return std::move(parts); }

  std::vector<std::string> parts;
  ReplyKind kind = ReplyKind::kReply;
};

using ReplyDone = absl::AnyInvocable<void(Reply reply)>;
using RepliesDone = absl::AnyInvocable<void(GroupReplies replies)>;

}  // namespace kdb::routing
