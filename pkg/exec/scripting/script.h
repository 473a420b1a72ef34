// The parts of EVAL that FCALL shares.
#pragma once

#include <cstddef>
#include <memory>
#include <span>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "pkg/exec/call.h"
#include "pkg/exec/scripting/prepared_scripts.h"
#include "pkg/exec/scripting/script_runner.h"

namespace kdb::exec {

inline constexpr std::string_view kNoRunner = "ERR scripts do not run here";

// The number of keys in the third argument, or the client's error.
absl::StatusOr<size_t> ScriptKeyCount(std::span<const std::string_view> args);

// `name` is that of PreparedScript::Key. The result may lack its program.
std::unique_ptr<PreparedScript> TakePrepared(Environment& env, std::string name, bool is_library);

// Runs the script and writes its reply. `name` is its digest, or for FCALL the function's name.
// `prepared` has the script's program, and is null below kPriceLevel.
absl::Status RunScript(Call& call, const ScriptRunner::Script& script, const std::string& name,
                       size_t key_count, std::unique_ptr<PreparedScript> prepared);

}  // namespace kdb::exec
