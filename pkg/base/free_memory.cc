#include "pkg/base/free_memory.h"

#include <cstddef>

// It is null in a program that does not link jemalloc.
// NOLINTNEXTLINE(readability-identifier-naming): jemalloc's name
extern "C" __attribute__((weak)) int mallctl(const char* name, void* old_value, size_t* old_size,
                                             void* new_value, size_t new_size);

namespace kdb {

// 4096 stands for all arenas. If the call fails, the pages are only returned later.
void ReturnFreePages() {
  if (mallctl != nullptr) mallctl("arena.4096.purge", nullptr, nullptr, nullptr, 0);
}

}  // namespace kdb
