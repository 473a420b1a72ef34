// Putting an element back needs two facts, which a try reads in the same step as its pop. One is
// the key's time to live, which the pop of the last element deletes. The other is the group's rev,
// which tells whether a flush came before the pop or after it.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "pkg/blocking/request.h"
#include "pkg/routing/router.h"

namespace kdb::blocking {

// A try of more keys does not read their times to live.
inline constexpr size_t kMaxExpiryReads = 32;

// Whether a try of the keys in [first, last) reads these facts.
bool ReadsFacts(const Request& request, size_t first, size_t last);
// The transaction of such a try: a PTTL for each key if they are in one slot, the pop, and the
// version of the first key.
std::vector<routing::QueuedCommand> PopWithFacts(const Request& request, size_t first, size_t last);

struct PopFacts {
  std::optional<std::chrono::milliseconds> time_to_live;  // of the key that it popped from
  uint64_t rev = 0;                                       // 0: not known
};
// Leaves only the pop's part in the reply to such a try.
PopFacts TakeFacts(std::string& reply);

}  // namespace kdb::blocking
