// A counted B+tree: the elements of one collection (FORMAT.md, "Collections"). Each inner entry
// knows how many elements are below it, so elements are found by key and by rank in O(log n).
#pragma once

#include <cstdint>
#include <memory>
#include <memory_resource>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/container/inlined_vector.h"
#include "absl/status/status.h"
#include "pkg/exec/keyspace/garbage.h"
#include "pkg/exec/keyspace/page.h"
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
  ~Tree() { work_.Uncache(cached_); }
  Tree(const Tree&) = delete;
  Tree& operator=(const Tree&) = delete;

  // `payload` is that of a head, and outlives the tree. An empty one starts a new tree.
  void Open(Partition partition, std::string_view payload);
  // From now on, a change throws an Interruption with the cause kCopy.
  void Freeze() { frozen_ = true; }

  uint64_t size() const { return size_; }
  uint64_t generation() const { return meta_.generation; }
  bool changed() const { return root_.pinned; }
  // The element is valid until the next call. Neighbouring ranks cost O(1).
  const PageEntry& At(uint64_t rank);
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
  struct Node;
  struct Item : PageEntry {
    std::unique_ptr<Node> node = nullptr;  // the child, if it is loaded
  };
  struct Node {
    uint64_t number = 0;  // 0: the root
    uint8_t height = 0;
    bool pinned = false;  // it has changed, or a page below it has
    bool dirty = false;
    size_t bytes = 1;   // encoded; exact for leaves, and for others after Measure
    size_t cached = 0;  // its share of cached_
    std::unique_ptr<std::string> page = nullptr;  // its items point into this, until it is pinned
    std::vector<Item> items = {};
  };
  struct Step {
    Node* node;
    size_t index;
  };
  // Where an element is inserted. Pages at the ends of a tree that grows there are left full.
  enum class Edge : uint8_t { kNone, kFront, kBack };

  void Decode(std::string_view page, Node& node);
  Node& Child(Node& parent, size_t index);
  // Both set path_. `rank` may be size().
  void SeekRank(uint64_t rank);
  void SeekKey(std::string_view key);
  void BeginSeek();
  // Frees the pages below `node` that are not pinned.
  void Unload(Node& node);
  void Uncache(Node& node);

  std::string_view Own(std::string_view bytes);
  void Pin(Node& node);
  void MarkDirty(Node& node);
  Item NewChild(uint8_t height, std::vector<Item> items);
  void InsertAtPath(PageEntry entry);
  // Gives `entry` a new leaf beside the one at the end of path_.
  void AddLeaf(const PageEntry& entry, Edge edge);
  static uint64_t Measure(Node& node);
  bool Overflows(Node& node) const;
  void SplitPath(Edge edge);
  void SplitChild(Node& parent, size_t index, Edge edge);
  static size_t SplitPoint(const Node& node, Edge edge);
  void EraseIn(Node& node, uint64_t first, uint64_t last);
  void Drop(Item& item, uint8_t height);
  void DropPage(uint64_t number);
  void LowerRoot();
  static void Encode(const Node& node, std::string& page);
  void WritePages(const Node& node, std::string& key, std::string& page);

  Work& work_;
  Partition partition_{0};
  TreeRoot meta_;
  uint64_t last_stored_page_ = 0;  // higher numbers are not in the engine yet
  Node root_;
  uint64_t size_ = 0;
  bool frozen_ = false;
  size_t cached_ = 0;  // the memory of nodes that are not pinned

  // From the root to the last element that was used; empty after a change.
  absl::InlinedVector<Step, 8> path_;
  uint64_t leaf_rank_ = 0;  // of the first element in that leaf

  // Items of pinned nodes point into these, because they move between nodes.
  std::pmr::monotonic_buffer_resource arena_;
  std::vector<std::unique_ptr<std::string>> pinned_pages_;

  std::vector<uint64_t> dropped_pages_;
  std::vector<Subtree> dropped_subtrees_;
};

}  // namespace kdb::exec
