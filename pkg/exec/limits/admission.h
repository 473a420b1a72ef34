// Keeps commands from growing a database beyond its limit. Only the database's record decides.
#pragma once

#include <cstdint>

#include "absl/status/status.h"
#include "pkg/exec/executor.h"

namespace kdb::exec {

struct Call;

// Call it before a command runs. If the command may grow a database that is full, or whose writers
// must wait, it sets the call's stop and returns a ClientError.
absl::Status AdmitGrowth(Call& call);
// Call it after an op. It adds the op's writes to each database that AdmitGrowth has let it grow.
absl::Status ChargeGrowth(Environment& env);
// A ClientError unless both databases have no limit, both refuse, or both evict.
absl::Status CheckSamePolicy(const Environment& env, uint8_t first, uint8_t second);

}  // namespace kdb::exec
