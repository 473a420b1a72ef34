#include "cmd/process/kv_sizes.h"

#include <algorithm>

namespace kdb::process {

KvSizes KvSizesFor(const Memory& memory) {
  // The largest command needs this much beside the caches while it runs, if RocksDB is still
  // flushing the one before it. This includes 16 MiB of prepared scripts.
  constexpr uint64_t kReserve = 320 << 20;
  // With the whole reserve, the largest request fits, and so does the largest reply.
  constexpr uint64_t kOpMibOfReserve = 48;
  const uint64_t reserve = memory.limited ? std::min(kReserve, memory.bytes / 8 * 5) : kReserve;
  Memory caches = memory;
  if (memory.limited) caches.bytes -= reserve;
  const uint64_t least_op_mib = std::max<uint64_t>(kOpMibOfReserve * reserve / kReserve, 1);
  return {.block_cache = ShareOf(caches, 20, 8, 1 << 20),
          .memtable = ShareOf(caches, 8, 4, 64),
          .record_cache = ShareOf(caches, 12, 4, 256),
          .key_cache = ShareOf(caches, 5, 1, 256),
          // Within a limit, commands under way and the system's cache of files need room, too.
          .value_cache = ShareOf(caches, memory.limited ? 10 : 40, 1, 1 << 20),
          .log_cache = ShareOf(caches, 4, 4, 32),
          .op_memory = ShareOf(caches, 10, least_op_mib, 1024),
          .max_in_flight = ShareOf(caches, 5, 16, 256)};
}

}  // namespace kdb::process
