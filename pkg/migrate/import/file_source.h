// Reads a file in chunks for rdb::Input.
#pragma once

#include <cstdint>
#include <functional>

#include "pkg/env/file_system.h"
#include "pkg/rdb/input.h"

namespace kdb::migrate {

// Reads `file` from `offset` on; the file must outlive the source. `on_progress` gets the number of
// bytes that have been consumed, before each read.
rdb::Input::Source FileSource(const File& file, uint64_t offset,
                              std::function<void(uint64_t bytes)> on_progress);

}  // namespace kdb::migrate
