// Runs the top level of a library of functions.
#pragma once

#include <vector>

#include "pkg/script/function_info.h"
#include "pkg/script/vm.h"

namespace kdb::script {

// Returns the functions that the top level has registered, and pushes a table from their names to
// their callbacks. The top level sees only a small `redis` table, without commands, time or random
// numbers, so every run registers the same. The usual globals are back afterwards. Throws as
// Vm::Call does.
std::vector<FunctionInfo> LoadFunctions(Vm& vm, const Program& library);

}  // namespace kdb::script
