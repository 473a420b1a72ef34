#include "pkg/base/free_memory.h"

#include "pkg/base/mallctl.h"

namespace kdb {

// 4096 stands for all arenas. If the call fails, the pages are only returned later.
void ReturnFreePages() {
  if (mallctl != nullptr) mallctl("arena.4096.purge", nullptr, nullptr, nullptr, 0);
}

}  // namespace kdb
