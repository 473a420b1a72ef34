// Keeps commands from growing a database beyond its limit. Only the database's record decides.
#pragma once

#include <cstdint>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "pkg/exec/executor.h"

namespace kdb::exec {

struct Call;

// Call it before a command runs. If the command may not grow its database now, it sets the call's
// stop and returns a ClientError.
absl::Status AdmitGrowth(Call& call);
// Call it at the end of an op with Growth::judged_at_end. If the result undoes the op, `reply` has
// become the error.
absl::StatusOr<Stop> JudgeGrowth(const Environment& env, std::string& reply);
// Call it after an op. It adds the op's writes to each database that AdmitGrowth has let it grow.
absl::Status ChargeGrowth(Environment& env);
// A ClientError unless both databases have no limit, both refuse, or both evict.
absl::Status CheckSamePolicy(const Environment& env, uint8_t first, uint8_t second);

}  // namespace kdb::exec
