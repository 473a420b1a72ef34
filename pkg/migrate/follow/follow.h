// A live import: it copies a running Redis, follows its writes, and switches.
#pragma once

#include <string>

#include "pkg/migrate/follow/options.h"
#include "pkg/migrate/follow/runtime.h"

namespace kdb::migrate::follow {

struct Result {
  Ending ending = Ending::kStopped;
  std::string error;         // the cause, and advice on a second line
  std::string warning = {};  // what the user must know even after a success
};

// Returns when all of its workers have ended. It stops `runtime`.
Result Follow(const Options& options, Runtime& runtime);

}  // namespace kdb::migrate::follow
