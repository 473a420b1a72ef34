// For doubles of a router, whose tests give the replies as text.
#pragma once

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "pkg/routing/reply.h"

namespace kdb::routing {

// Returns the kind that a router gives such a reply.
inline ReplyKind KindOfText(std::string_view reply) {
  constexpr std::pair<std::string_view, ReplyKind> kKinds[] = {
      {"-UNKNOWN", ReplyKind::kUnknown},
      {"-TIMEOUT", ReplyKind::kTimeout},
      {"-CLUSTERDOWN", ReplyKind::kAbandoned},
      {"-CROSSSLOT", ReplyKind::kNoRound},
      {"-ERR nothing was executed", ReplyKind::kRoundFailed},
      {"is not available yet", ReplyKind::kNeedsUpgrade}};
  for (const auto& [words, kind] : kKinds) {
    if (reply.find(words) != reply.npos) return kind;
  }
  return ReplyKind::kReply;
}

inline GroupReplies RepliesOfTexts(const std::vector<std::string>& replies) {
  return {replies, replies.empty() ? ReplyKind::kReply : KindOfText(replies.back())};
}

}  // namespace kdb::routing
