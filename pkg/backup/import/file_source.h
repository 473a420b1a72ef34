// Reads a file in chunks for rdb::Input.
#pragma once

#include <cstdint>
#include <functional>

#include "pkg/env/file_system.h"
#include "pkg/rdb/input.h"

namespace kdb::backup {

// Reads `file` from its start; the file must outlive the source. `on_progress` gets the number of
// bytes that have been consumed, before each read.
rdb::Input::Source FileSource(const File& file, std::function<void(uint64_t bytes)> on_progress);

}  // namespace kdb::backup
