// How a server's log and reserves shrink on a small disk, so that deleting can always make room.
#pragma once

#include <cstdint>

namespace kdb::process {

// Upper bounds of the settings with these names, in bytes or percent. Large disks leave the
// defaults as they are.
struct DiskSizes {
  uint64_t segment_size = 0;
  uint64_t flush_log = 0;
  uint64_t log_keep = 0;
  uint64_t record_cache = 0;  // a flush writes it
  uint64_t reserve = 0;       // with less free space, nothing is logged
  uint64_t disk_full = 0;
};

DiskSizes DiskSizesFor(uint64_t disk_bytes);

}  // namespace kdb::process
