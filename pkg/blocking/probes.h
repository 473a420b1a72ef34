// A probe is a read that tells whether a pop would find nothing. It costs no log entry.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "pkg/blocking/request.h"

namespace kdb::blocking {

// An XREADGROUP of more streams has no probe.
inline constexpr size_t kMaxProbedStreams = 8;
// A probe with a longer reply costs more than it saves: the stream has many consumers or groups, or
// large entries.
inline constexpr size_t kMaxProbeReplyBytes = 8 << 10;
// An XREADGROUP must note that its consumer was seen, unless that was noted this recently.
inline constexpr int64_t kConsumerFreshMs = 1000;

enum class Finding : uint8_t {
  kEmpty,
  kElements,  // or a key of another type
  kUnclear,   // the command itself has to run
};

// False if the command is a read already, or if it may reply although its keys are empty.
bool HasProbe(const Request& request);

// The command that probes the lists or sorted sets in [first, last).
std::vector<std::string_view> ProbeOfKeys(const Request& request, size_t first, size_t last);
Finding ReadProbeOfKeys(std::string_view reply);

// The transaction that probes all streams of an XREADGROUP. A request's first try has to look at
// its consumer too, because the command may have to create that.
std::vector<routing::QueuedCommand> ProbeOfStreams(const Request& request, bool with_consumer);
Finding ReadProbeOfStreams(const Request& request, bool with_consumer, std::string_view reply);

// Reads the reply to any form of the request's probe.
bool ShowsElements(const Request& request, std::string_view reply);

}  // namespace kdb::blocking
