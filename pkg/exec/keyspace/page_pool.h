// Passes indexed pages and their buffers from one command of a batch to the next.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "pkg/exec/keyspace/indexed_page.h"

namespace kdb::exec {

// A command still reads each page's record. A kept page is used only if it has exactly those bytes.
// So no result depends on the pool, and a rollback need not tell it anything. Not thread-safe.
class PagePool {
 public:
  // A page's generation and number. Different pages may have the same.
  using Id = std::pair<uint64_t, uint64_t>;

  static constexpr size_t kMostInnerPages = 256;
  static constexpr size_t kMostSparePages = 8;
  static constexpr size_t kMostMemoryOfPage = 8 << 10;

  // Returns a string to read a page into. Its content is arbitrary.
  std::string TakeBuffer() { return std::move(buffer_); }
  // Replaces `page` with the one in `bytes`. False: the bytes are damaged.
  bool Load(Id id, std::string&& bytes, IndexedPage& page);
  // Takes a page that its command no longer needs, whether it was saved or not.
  void Keep(Id id, IndexedPage&& page);

  // Adds up the memory of the kept pages.
  size_t CountMemory() const;

 private:
  std::string buffer_;
  absl::flat_hash_map<Id, IndexedPage> inner_;  // one without entries is in use
  std::vector<IndexedPage> spare_;              // leaves, kept only for their buffers
};

}  // namespace kdb::exec
