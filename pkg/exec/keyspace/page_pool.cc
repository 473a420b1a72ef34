#include "pkg/exec/keyspace/page_pool.h"

namespace kdb::exec {

bool PagePool::Load(Id id, std::string&& bytes, IndexedPage& page) {
  buffer_ = std::move(bytes);
  const auto kept = PageReader(buffer_).height() > 0 ? inner_.find(id) : inner_.end();
  if (kept != inner_.end()) {
    page = std::exchange(kept->second, IndexedPage());
    if (page.bytes() == buffer_) return true;
  } else if (!spare_.empty()) {
    page = std::move(spare_.back());
    spare_.pop_back();
  }
  return page.SwapIn(buffer_);
}

void PagePool::Keep(Id id, IndexedPage&& page) {
  if (page.entries() == 0 || page.memory() > kMostMemoryOfPage) return;
  if (page.height() > 0) {
    if (inner_.size() == kMostInnerPages) inner_.clear();
    inner_.insert_or_assign(id, std::move(page));
  } else if (spare_.size() < kMostSparePages) {
    spare_.push_back(std::move(page));
  }
}

size_t PagePool::CountMemory() const {
  size_t memory = 0;
  for (const auto& [id, page] : inner_) memory += page.memory();
  for (const IndexedPage& page : spare_) memory += page.memory();
  return memory;
}

}  // namespace kdb::exec
