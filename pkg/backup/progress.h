// How long work tells how far it has come.
#pragma once

#include <cstdint>
#include <functional>
#include <string_view>

namespace kdb::backup {

// Is called often. `done` and `total` are in the activity's own unit.
using Progress = std::function<void(std::string_view activity, uint64_t done, uint64_t total)>;

inline void NoProgress(std::string_view /*activity*/, uint64_t /*done*/, uint64_t /*total*/) {}

}  // namespace kdb::backup
