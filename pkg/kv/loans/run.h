// The home's part of a round: executes clients' ops on its own and on borrowed keys or slots.
#pragma once

#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "pkg/exec/executor.h"
#include "pkg/kv/entry_executor.h"

namespace kdb::kv {

// Takes the two arguments of kdb.run, and returns a wire::RunAnswer. This is the commit point: with
// kDone, the home has its own changes, and a decision with those of the lenders. With any other
// code nothing is written but a hold or claims.
//
// `entry` is the environment of the run's batch. Its usage gets the run's steps and messages. An
// error is the engine's.
absl::StatusOr<std::string> ExecuteRun(const EntryExecutor::Parts& parts, std::string_view run,
                                       std::string_view batch, exec::Environment& entry);

}  // namespace kdb::kv
