// Tells people what an outage leaves, and which commands end it.
#pragma once

#include <string>

#include "operator/tasks/scope.h"

namespace kdb::tasks {

// Says for each lost shard group why it has no majority, and what its best copy has.
std::string DescribeLostShards(const Scope& scope);

// Returns the command that accepts the rescue of all lost shard groups.
std::string AcceptCommand(const Scope& scope);

// Returns a sentence to put before any advice, if silent pods hold deleted claims. People would
// delete those pods, and so destroy their volumes.
std::string WarnOfDeletedClaims(const Scope& scope);

// Says what to do about the lost shard groups, and ends with AcceptCommand.
std::string ShardsWayOut(const Scope& scope);

// Returns an empty string if a kv server answers that has the catalog. Otherwise it says what to
// do.
std::string WhyMetaCannotRecover(const Scope& scope);

}  // namespace kdb::tasks
