// A page of a Tree while a command has it in memory, with those of its children that are there too.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string_view>

#include "absl/container/inlined_vector.h"
#include "pkg/exec/keyspace/indexed_page.h"

namespace kdb::exec {

// Entries of an inner page must be added and removed through these functions, which keep
// `children` in step. Not thread-safe.
struct TreeNode {
  struct Child {
    size_t index;  // of its entry in `page`
    std::unique_ptr<TreeNode> node;
  };
  using Children = absl::InlinedVector<Child, 2>;

  // Returns nullptr if the child is not in memory.
  TreeNode* FindChild(size_t index);
  // Keeps a child that was read for the entry at `index`.
  TreeNode& KeepChild(size_t index, std::unique_ptr<TreeNode> child);
  // Adds an entry for a new child.
  void InsertChild(size_t index, std::string_view separator, std::unique_ptr<TreeNode> child);
  // Erases the entries in [first, last), and frees their children.
  void Erase(size_t first, size_t last);
  // Moves the entries from `index` on to a new node.
  TreeNode Split(size_t index);

  uint64_t number = 0;  // 0: the root
  bool pinned = false;  // it has changed, or a page below it has
  bool dirty = false;
  size_t cached = 0;  // the memory that is counted for it while it is not pinned
  IndexedPage page = IndexedPage();
  Children children = {};  // by index
};

}  // namespace kdb::exec
