// How a proxy shares out its memory where no setting gives a size.
#pragma once

#include <cstdint>

#include "cmd/process/memory.h"

namespace kdb::process {

// In bytes, named after the settings. The values here are those of a proxy without a limit.
struct ProxySizes {
  uint64_t max_input_total = 1 << 30;
  uint64_t max_queued = 64 << 20;  // for each I/O thread
  uint64_t max_output = 256 << 20;
  uint64_t max_output_total = 1 << 30;
};

ProxySizes ProxySizesFor(const Memory& memory);

}  // namespace kdb::process
