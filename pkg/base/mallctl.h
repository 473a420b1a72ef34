// Declares jemalloc's control function, which is null in a program that does not link jemalloc.
#pragma once

#include <cstddef>

// NOLINTNEXTLINE(readability-identifier-naming): jemalloc's name
extern "C" __attribute__((weak)) int mallctl(const char* name, void* old_value, size_t* old_size,
                                             void* new_value, size_t new_size);
