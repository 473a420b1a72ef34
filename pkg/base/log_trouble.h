// Troubles of a member's raft log that kdbctl and the operator must tell apart. They travel as
// text, in a quarantine's file and in a server's status, so these phrases must not change.
#pragma once

#include <string_view>

namespace kdb {

// The log lacks records that were durable. The only member of a group may accept that.
inline constexpr std::string_view kLostLogEnd = "the end of the raft log is lost";
// The group lacks entries that this member has as committed. Its directory must not be discarded.
inline constexpr std::string_view kHasLostWrites = "this directory may have their only copy";
// The member hears its leader, but gets no further.
inline constexpr std::string_view kNoProgress = "makes no progress";

inline bool NamesTrouble(std::string_view text, std::string_view trouble) {
  return text.find(trouble) != text.npos;
}

}  // namespace kdb
