// The parts of EVAL that FCALL shares.
#pragma once

#include <cstddef>
#include <span>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "pkg/exec/call.h"
#include "pkg/exec/scripting/script_runner.h"

namespace kdb::exec {

inline constexpr std::string_view kNoRunner = "ERR scripts do not run here";

// The number of keys in the third argument, or the client's error.
absl::StatusOr<size_t> ScriptKeyCount(std::span<const std::string_view> args);

// Runs the script and writes its reply. `name` is its digest, or for FCALL the function's name.
absl::Status RunScript(Call& call, const ScriptRunner::Script& script, const std::string& name,
                       size_t key_count);

}  // namespace kdb::exec
