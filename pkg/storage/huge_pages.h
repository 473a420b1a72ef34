// Memory for large tables that are read at random. In huge pages, where the system has them, fewer
// reads miss the TLB, and who fills a new table meets fewer page faults.
#pragma once

#include <memory_resource>

namespace kdb::storage {

// Thread-safe. Blocks of 2 MiB and more come from the system and go back to it; others from new.
std::pmr::memory_resource* HugePages();

}  // namespace kdb::storage
