// Decides which ops wait for a loan, and which commands may run on borrowed records.
#pragma once

#include <cstdint>

#include "pkg/exec/executor.h"
#include "pkg/redis/command.h"
#include "pkg/wire/batch.h"

namespace kdb::kv {

// Commands without keys would starve beside rounds. Only flushes and the KV API's scan wait, and a
// change of the hold on expiry or of an event rule, which a parcel has already taken to the home.
bool IgnoresLoans(const wire::Op& op, uint32_t level);

// A run has only the records of keys, and from kOrderLevel on their names and counts.
bool MayBorrow(const redis::Command& command, const wire::CommandArgs& args,
               const exec::Environment& env);

}  // namespace kdb::kv
