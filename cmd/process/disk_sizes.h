// How a server's log and reserves shrink on a small disk, so that deleting can always make room,
// and how log retention grows on a large one.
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

// How much log a server keeps for others, as in raftnode::Options.
struct LogRetention {
  uint64_t hold_bytes = 0;  // the default of log-hold
  uint64_t absent_bytes = 0;
  uint64_t hold_entries = 0;
};

struct LogResources {
  uint64_t disk_bytes = 0;
  uint64_t memory_bytes = 0;
  uint64_t descriptors = 0;  // the limit of the process
  uint64_t segment_bytes = 0;
};

// Each segment of the log stays open. So retention grows beyond 4 GiB only up to 2,048 segments,
// and up to a sixteenth of the descriptors.
LogRetention LogRetentionFor(const LogResources& has);

}  // namespace kdb::process
