#include "cmd/process/kv_sizes.h"

namespace kdb::process {

KvSizes KvSizesFor(const Memory& memory) {
  return {.block_cache = ShareOf(memory, 20, 8, 1 << 20),
          .memtable = ShareOf(memory, 8, 4, 64),
          .record_cache = ShareOf(memory, 12, 4, 256),
          .key_cache = ShareOf(memory, 5, 1, 256),
          // Within a limit, commands under way and the system's cache of files need room, too.
          .value_cache = ShareOf(memory, memory.limited ? 10 : 40, 1, 1 << 20),
          .log_cache = ShareOf(memory, 4, 4, 32)};
}

}  // namespace kdb::process
