// A counted B+tree: the elements of one collection (FORMAT.md, "Collections"). Each inner entry
// knows how many elements are below it, so elements are found by key and by rank in O(log n).
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/container/inlined_vector.h"
#include "absl/status/status.h"
#include "pkg/exec/keyspace/garbage.h"
#include "pkg/exec/keyspace/page.h"
#include "pkg/exec/keyspace/tree_node.h"
#include "pkg/exec/work.h"

namespace kdb::exec {

// Serves one command, and keeps its changes in memory until Save. Not thread-safe. Every function
// but Save charges `work`, and so may throw an Interruption. The tree is unusable after that.
//
// Reading is in tree.cc, changing in tree_changes.cc.
class Tree {
 public:
  // An entry of a changed page counts as its bytes and this much more. Like a record, it really
  // takes up to four times what is counted.
  static constexpr size_t kBytesPerChangedEntry = 24;

  explicit Tree(Work& work) : work_(work) {}
  ~Tree();
  Tree(const Tree&) = delete;
  Tree& operator=(const Tree&) = delete;

  // `payload` is that of a head, and outlives the tree. An empty one starts a new tree.
  void Open(Partition partition, std::string_view payload);
  // From now on, a change throws an Interruption with the cause kCopy.
  void Freeze() { frozen_ = true; }

  uint64_t size() const { return root_.page.count(); }
  uint64_t generation() const { return meta_.generation; }
  bool changed() const { return root_.pinned; }
  // The element is valid until the next call. Neighbouring ranks cost O(1).
  PageEntry At(uint64_t rank);
  // Counts the elements with a smaller key.
  uint64_t LowerBound(std::string_view key);
  std::optional<uint64_t> Find(std::string_view key);

  // The key must be new.
  void Insert(std::string_view key, std::string_view value);
  // For a tree whose elements have no keys.
  void InsertAt(uint64_t rank, std::string_view value);
  void Replace(uint64_t rank, std::string_view value);
  // Erases the ranks in [first, last). It reads only the pages at both ends.
  void Erase(uint64_t first, uint64_t last);
  uint64_t NextInsertionNumber() { return ++meta_.last_insertion; }
  uint64_t last_insertion() const { return meta_.last_insertion; }
  void set_last_insertion(uint64_t number) { meta_.last_insertion = number; }

  // Writes the changed pages, and the head's new payload into `*payload`. Call it once.
  absl::Status Save(std::string* payload);

 private:
  using Node = TreeNode;
  struct Step {
    Node* node;
    size_t index;
  };
  // Where an element is inserted. Pages at the ends of a tree that grows there are left full.
  enum class Edge : uint8_t { kNone, kFront, kBack };

  PagePool& pool() const { return work_.env().pages; }
  void Load(std::string&& page, Node& node);
  // Gives the pool the pages of `node` and of all below it.
  void Release(Node& node);
  Node& Child(Node& parent, size_t index);
  // Both set path_. `rank` may be size().
  void SeekRank(uint64_t rank);
  void SeekKey(std::string_view key);
  // Charges a search, and frees pages if too many are in memory. That clears path_.
  void BeginSeek();
  // Whether path_ already ends where SeekKey would.
  bool IsAt(std::string_view key) const;
  // Frees the pages below `node` that are not pinned.
  void Unload(Node& node);
  void Uncache(Node& node);

  void HoldCopy(size_t bytes);
  void Pin(Node& node);
  void MarkDirty(Node& node);
  // Gives the node a page number, and charges for it.
  std::unique_ptr<Node> NewChild(Node node);
  void InsertAtPath(const PageEntry& entry);
  // Gives `entry` a new leaf beside the one at the end of path_.
  void AddLeaf(const PageEntry& entry, Edge edge);
  // Frees the spare room of a page that has stopped growing, if the command changes many.
  void Compact(IndexedPage& page) const;
  bool Overflows(const Node& node) const;
  void SplitPath(Edge edge);
  void SplitChild(Node& parent, size_t index, Edge edge);
  static size_t SplitPoint(const IndexedPage& page, Edge edge);
  void EraseIn(Node& node, uint64_t first, uint64_t last);
  void Drop(Node& parent, size_t index);
  void DropPage(uint64_t number);
  void LowerRoot();
  void WritePages(const Node& node);

  Work& work_;
  Partition partition_{0};
  TreeRoot meta_;
  uint64_t last_stored_page_ = 0;  // higher numbers are not in the engine yet
  Node root_;
  bool frozen_ = false;
  size_t cached_ = 0;  // the memory of nodes that are not pinned
  std::string key_;    // of the page that is being read or written

  // From the root to the last element that was used; empty after a change.
  absl::InlinedVector<Step, 8> path_;
  uint64_t leaf_rank_ = 0;  // of the first element in that leaf

  std::vector<uint64_t> dropped_pages_;
  std::vector<Subtree> dropped_subtrees_;
};

}  // namespace kdb::exec
