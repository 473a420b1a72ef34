#include "pkg/storage/huge_pages.h"

#include <sys/mman.h>

#include <cstddef>
#include <new>

namespace kdb::storage {
namespace {

constexpr size_t kHugePageBytes = 2 << 20;

class HugePageResource final : public std::pmr::memory_resource {
  void* do_allocate(size_t bytes, size_t alignment) override {
    if (bytes < kHugePageBytes) return std::pmr::new_delete_resource()->allocate(bytes, alignment);
    void* block = mmap(nullptr, bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (block == MAP_FAILED) throw std::bad_alloc();
    madvise(block, bytes, MADV_HUGEPAGE);  // a system that refuses gives ordinary pages
    return block;
  }
  void do_deallocate(void* block, size_t bytes, size_t alignment) override {
    if (bytes < kHugePageBytes) {
      return std::pmr::new_delete_resource()->deallocate(block, bytes, alignment);
    }
    munmap(block, bytes);
  }
  bool do_is_equal(const memory_resource& other) const noexcept override { return this == &other; }
};

}  // namespace

std::pmr::memory_resource* HugePages() {
  static auto* const kResource = new HugePageResource;
  return kResource;
}

}  // namespace kdb::storage
