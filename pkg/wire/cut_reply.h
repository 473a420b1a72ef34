// Lets a proxy give up a reply that is too large for it, without receiving all of it.
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace kdb::wire {

// `front` is the beginning of an encoded BatchReply. Returns a whole one with the results that
// `front` has. The result at the cut fails with `error`, and the later ones are kByIndex. Returns
// nothing unless it is the reply to reads, because only those can be done again.
std::optional<std::string> CutReadReply(std::string_view front, std::string_view error);

}  // namespace kdb::wire
