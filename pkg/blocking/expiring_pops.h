// A pop that empties a key deletes its time to live, and putting the element back must restore it.
// So a try reads the times to live of its keys in the same step.
#pragma once

#include <chrono>
#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "pkg/blocking/request.h"
#include "pkg/routing/router.h"

namespace kdb::blocking {

// A try of more keys does not read their times to live.
inline constexpr size_t kMaxExpiryReads = 32;

// Whether a try of the keys in [first, last) reads them. Keys of several slots are left out,
// because a transaction would tell the plan of a move that they must stay in one group.
bool ReadsExpiry(const Request& request, size_t first, size_t last);
// The transaction of such a try: a PTTL for each key, and then the pop.
std::vector<routing::QueuedCommand> PopWithExpiry(const Request& request, size_t first,
                                                  size_t last);
// Leaves only the pop's part in the reply to such a try of `keys` keys. Returns the time to live of
// the key that it popped from.
std::optional<std::chrono::milliseconds> TakeExpiry(size_t keys, std::string& reply);
// Returns a command that runs `undo` (Request::Undo), and sets the time to live if that creates the
// key. A key that still exists, or exists again, keeps its own. It returns `undo` if that is long.
std::vector<std::string> UndoWithExpiry(std::vector<std::string> undo,
                                        std::chrono::milliseconds left);

}  // namespace kdb::blocking
