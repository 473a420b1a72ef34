// A client's SCAN. It hides the shard groups: a page goes on at the next group until it has COUNT
// keys, and the client gets a short cursor (pkg/redis/scan_cursor.h).
#pragma once

#include <functional>
#include <string_view>
#include <vector>

#include "pkg/routing/router.h"

namespace kdb::proxy {

// Bounds on the groups' pages that make one reply: their number, and the keys kept meanwhile.
inline constexpr int kMaxJoinedPages = 64;
inline constexpr size_t kMaxJoinedBytes = 256 << 10;

// Works like Router::Submit. `is_newest` returns whether the client has started no later command.
// Only then does the page go on, because that command may already have run at the next group.
void SubmitScan(routing::Router& router, const redis::Command& command,
                const std::vector<std::string_view>& args, routing::ClientMode mode,
                routing::ClientHandle& client, std::function<bool()> is_newest,
                routing::ReplyDone done);

}  // namespace kdb::proxy
