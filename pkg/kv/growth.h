// Without room for more data a leader refuses the commands that may need it, before the log, and
// lets all others of their batch pass.
#pragma once

#include <cstddef>
#include <cstdint>

#include "pkg/storage/engine.h"
#include "pkg/wire/batch_draft.h"

namespace kdb::kv {

// Takes the commands out of one of the batch's ops. Apply answers it with -OOM.
void RefuseOp(wire::BatchDraft& batch, wire::Op& op);

// Edits the batch so that its ops which may grow data (exec::MayGrow, for which `state` is read)
// are answered -OOM and carry no command any more. Returns how many they are. Lends and runs are
// only marked, and do not count.
size_t RefuseGrowth(wire::BatchDraft& batch, const storage::Reader& state);

// Whether the op needs room. A run asks in apply, so it knows only the commands of `level`.
bool MayGrow(const wire::Op& op, const storage::Reader& state, uint32_t level);
// Whether the op may need room in slots that it does not name.
bool UsesUnnamedKeys(const wire::Op& op, uint32_t level);

}  // namespace kdb::kv
