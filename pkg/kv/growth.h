// Without room for more data a leader refuses the commands that may need it, before the log, and
// lets all others of their batch pass.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "pkg/storage/engine.h"
#include "pkg/wire/batch.h"

namespace kdb::kv {

// Rewrites an encoded wire::Batch so that its ops which may grow data (exec::MayGrow, for which
// `state` is read) are answered -OOM and carry no command any more. Returns how many they are.
// Lends and runs are only marked, and do not count. If no op changes, *rewritten is not touched.
size_t RefuseGrowth(std::string_view batch, const storage::Reader& state, std::string* rewritten);

// Whether the op needs room. A run asks in apply, so it knows only the commands of `level`.
bool MayGrow(const wire::Op& op, const storage::Reader& state, uint32_t level);

}  // namespace kdb::kv
