// The settings that only kdb-kv has. pkg/testing/determinism draws all of them at random.
#pragma once

#include <cstdint>

#include "pkg/config/settings.h"
#include "pkg/rocks/rocks_engine.h"
#include "pkg/server/kv_server.h"

namespace kdb {

// The variables outlive `s`.
void AddKvSettings(config::Settings& s, server::KvOptions* kv, rocks::Options* rocks,
                   uint64_t* apply_level);

}  // namespace kdb
