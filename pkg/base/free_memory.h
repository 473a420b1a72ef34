// Gives memory back after a large command.
#pragma once

namespace kdb {

// Empties a string or a container, and frees its capacity, which clear() and `= {}` both keep.
template <typename T>
void FreeCapacity(T& container) {
  T().swap(container);
}

// Returns the allocator's free pages to the system at once. jemalloc would keep them for seconds,
// apart for each thread, and a container's limit counts them. It does nothing without jemalloc.
// Thread-safe.
void ReturnFreePages();

}  // namespace kdb
