// Tells the ledger which elements the log has popped, also if no proxy ever gets the reply.
#pragma once

#include <memory>

#include "pkg/storage/engine.h"
#include "pkg/testing/sim/element_ledger.h"

namespace kdb::sim {

// Returns an engine that passes each stored reply to `ledger`, which outlives it.
std::unique_ptr<storage::Engine> WatchPops(ElementLedger& ledger,
                                           std::unique_ptr<storage::Engine> engine);

}  // namespace kdb::sim
