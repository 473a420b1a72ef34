// A quarantined server ends each command stream with this message. Routers look for it to tell
// their clients why a group has no leader, so it must not change.
#pragma once

#include <string_view>

namespace kdb::wire {

inline constexpr std::string_view kQuarantineRefusal =
    "this server is in quarantine, because its data is damaged";

}  // namespace kdb::wire
