// How a kv server shares out its memory where no setting gives a size.
#pragma once

#include <cstdint>

#include "cmd/process/memory.h"

namespace kdb::process {

// In bytes, named after the settings.
struct KvSizes {
  uint64_t block_cache = 0;
  uint64_t memtable = 0;  // there can be two
  uint64_t record_cache = 0;
  uint64_t key_cache = 0;
  uint64_t value_cache = 0;
  uint64_t log_cache = 0;
  uint64_t op_memory = 0;  // is used only while a large transaction or script runs
  uint64_t max_in_flight = 0;
};

KvSizes KvSizesFor(const Memory& memory);

}  // namespace kdb::process
