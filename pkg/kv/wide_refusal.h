// Below kWideWriteLevel, apply executes a write with many keys whatever memory it needs. So until
// an upgrade is finalized, the leader keeps such writes out of the log.
//
// The previous release knows only one way to log a refusal: that of a full disk (growth.h). The
// leader uses it, and then puts the true cause into the reply.
#pragma once

#include <cstddef>
#include <map>
#include <string>

#include "pkg/base/payload.h"
#include "pkg/storage/engine.h"
#include "pkg/wire/batch_draft.h"

namespace kdb::kv {

// The error of each refused op, by its position in the batch.
using WideRefusals = std::map<size_t, std::string>;

// Takes the commands out of the ops that look too wide (exec::LooksTooWide).
WideRefusals RefuseWideWrites(wire::BatchDraft& batch, const storage::Engine& state,
                              size_t max_op_bytes);

// Returns the batch's reply with the errors of those ops. It leaves alone an op that has got
// another result, as when an earlier leader has executed the batch.
Payload ExplainWideRefusals(const WideRefusals& refusals, Payload reply);

}  // namespace kdb::kv
