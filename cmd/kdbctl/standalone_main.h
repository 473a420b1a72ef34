// The two ways into kdbctl that bypass its usual command line: `kdbctl standalone`, which takes the
// arguments of redis-server, and the image's entry point.
#pragma once

#include <optional>

namespace kdb {

// Returns the exit code, or nothing if the command line is neither of them. As the entry point, it
// replaces the process with any other program that is named. Call it first in main.
std::optional<int> RunStandaloneOrEntryPoint(int argc, char** argv);

// Blocks SIGINT, SIGTERM and SIGCHLD, which kdbctl's threads wait for.
void BlockKdbctlSignals();

}  // namespace kdb
