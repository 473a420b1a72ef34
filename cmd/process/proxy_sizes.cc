#include "cmd/process/proxy_sizes.h"

namespace kdb::process {

ProxySizes ProxySizesFor(const Memory& memory) {
  if (!memory.limited) return {};
  return {.max_input_total = ShareOf(memory, 16, 8, 1024),
          .max_queued = ShareOf(memory, 13, 16, 64),
          // With 512 MiB, the largest reply of one group fits.
          .max_output = ShareOf(memory, 26, 17, 256),
          .max_output_total = ShareOf(memory, 40, 32, 1 << 20)};
}

}  // namespace kdb::process
