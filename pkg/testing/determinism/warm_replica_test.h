// Applies a history as a busy server does: in random rounds, with caches, the look-up journal,
// listeners, reads between entries, failed writes and now and then a snapshot.
#pragma once

#include <cstdint>
#include <string>

#include "pkg/testing/determinism/history_test.h"

namespace kdb::determinism {

// Describes the first difference from the history. Empty: there is none.
std::string ApplyWarm(const History& history, uint64_t seed);

// Compares rev, the running digest and the state's hash with those after entry `index`.
std::string CompareState(const History& history, raft::Index index, const storage::Reader& state);

}  // namespace kdb::determinism
