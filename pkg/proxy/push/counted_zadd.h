// ZADD answers 0 both for a new score and for no change. A client with NOLOOP must know which it
// was: only a change brings a notice to withhold. So its ZADD runs with CH between two ZCARDs, as
// one transaction, and the difference of these gives the client's reply.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "pkg/redis/command.h"
#include "pkg/routing/shard_op.h"

namespace kdb::proxy {

// Whether this is a ZADD without CH and INCR.
bool HidesNewScores(const redis::Command& command, std::span<const std::string_view> args);

// Returns the transaction to run in its place.
std::vector<routing::QueuedCommand> CountedZadd(const redis::Command& zadd,
                                                std::span<const std::string_view> args,
                                                uint8_t database);

struct ZaddOutcome {
  std::string reply;  // for the client
  bool changed = false;
};
// Takes the transaction's reply.
ZaddOutcome OutcomeOfCountedZadd(std::string reply);

}  // namespace kdb::proxy
