// Asks the allocator how much memory the program uses.
#pragma once

#include <cstddef>
#include <optional>

namespace kdb {

// Returns the bytes that are allocated and not yet freed, or nullopt without jemalloc. Thread-safe.
std::optional<size_t> AllocatedBytes();

}  // namespace kdb
