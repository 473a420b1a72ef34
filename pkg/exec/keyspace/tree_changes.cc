// Inserts and erases the elements of a Tree, splits its pages, and writes them.
#include <algorithm>
#include <utility>

#include "absl/container/fixed_array.h"
#include "pkg/base/mutant.h"
#include "pkg/exec/keyspace/tree.h"

namespace kdb::exec {
namespace {

// The shortest prefix of `right` that is above `left`. Lists have neither.
std::string Separator(std::string_view left, std::string_view right) {
  const auto common = static_cast<size_t>(std::ranges::mismatch(left, right).in2 - right.begin());
  return std::string(right.substr(0, common + 1));
}

// Copies the argument of a change. It may point into a page that the change edits or frees.
class ArgumentCopy {
 public:
  explicit ArgumentCopy(std::string_view bytes) : bytes_(bytes.begin(), bytes.end()) {}
  std::string_view view() const { return {bytes_.data(), bytes_.size()}; }

 private:
  const absl::FixedArray<char, 128> bytes_;
};

// Inner pages keep two entries, so that long separators cannot make the tree tall.
size_t FewestEntries(uint8_t height) { return height == 0 ? 1 : 2; }

}  // namespace

void Tree::HoldCopy(size_t bytes) {
  if (bytes > 0) work_.Hold(bytes);
}

void Tree::Pin(Node& node) {
  if (frozen_) throw Interruption{Interruption::Cause::kCopy};
  if (std::exchange(node.pinned, true)) return;
  Uncache(node);
  work_.Hold(node.page.bytes().size() + node.page.entries() * kBytesPerChangedEntry +
             storage::Overlay::kRecordBytes);
}

void Tree::MarkDirty(Node& node) {
  Pin(node);
  if (std::exchange(node.dirty, true)) return;
  work_.SpendOnPage(PageUse::kChange, {meta_.generation, node.number}, node.page.bytes().size());
}

std::unique_ptr<Tree::Node> Tree::NewChild(Node node) {
  node.number = ++meta_.last_page;
  node.pinned = node.dirty = true;
  work_.Hold(storage::Overlay::kRecordBytes);
  work_.SpendOnPage(node.page.bytes().size());
  return std::make_unique<Node>(std::move(node));
}

void Tree::Insert(std::string_view key, std::string_view value) {
  HoldCopy(key.size() + value.size());
  const ArgumentCopy own_key(key), own_value(value);
  SeekKey(own_key.view());
  InsertAtPath({own_key.view(), own_value.view()});
}

void Tree::InsertAt(uint64_t rank, std::string_view value) {
  HoldCopy(value.size());
  const ArgumentCopy own_value(value);
  SeekRank(rank);
  InsertAtPath({{}, own_value.view()});
}

void Tree::InsertAtPath(const PageEntry& entry) {
  work_.Hold(kBytesPerChangedEntry);
  const auto [leaf, index] = path_.back();
  const uint64_t rank = leaf_rank_ + index;
  const Edge edge = rank == size() ? Edge::kBack : rank == 0 ? Edge::kFront : Edge::kNone;
  for (size_t level = 0; level + 1 < path_.size(); ++level) {
    const auto [node, child] = path_[level];
    MarkDirty(*node);
    node->page.SetCount(child, node->page.CountAt(child) + 1);
  }
  const size_t bytes = leaf->page.bytes().size() + EntryBytes(0, entry);
  if (edge != Edge::kNone && leaf != &root_ && bytes > work_.env().limits.page_bytes) {
    AddLeaf(entry, edge);
  } else {
    MarkDirty(*leaf);
    leaf->page.Insert(index, entry);
  }
  SplitPath(edge);
}

// The full leaf stays as it is. So a queue of large elements writes each of them once.
void Tree::AddLeaf(const PageEntry& entry, Edge edge) {
  IndexedPage& full = path_.back().node->page;
  path_.pop_back();
  const auto [parent, index] = path_.back();
  parent->page.SetCount(index, full.count());
  Compact(full);
  Node leaf;
  leaf.page.Insert(0, entry);
  std::unique_ptr<Node> added = NewChild(std::move(leaf));
  if (edge == Edge::kBack) {
    const std::string separator = Separator(full.KeyAt(full.entries() - 1), entry.key);
    parent->InsertChild(index + 1, separator, std::move(added));
  } else {
    const std::string separator = Separator(entry.key, full.KeyAt(0));
    HoldCopy(separator.size());
    parent->page.SetKey(0, separator);
    parent->InsertChild(0, {}, std::move(added));
  }
}

// Shrinking copies the page, so one with a large element stays as it is.
void Tree::Compact(IndexedPage& page) const {
  constexpr size_t kMuchHeldBytes = 1 << 20, kLargePageBytes = 64 << 10;
  if (work_.held() > kMuchHeldBytes && page.bytes().size() < kLargePageBytes) page.ShrinkToFit();
}

void Tree::Replace(uint64_t rank, std::string_view value) {
  HoldCopy(value.size());
  const ArgumentCopy own_value(value);
  At(rank);
  for (const Step& step : path_) Pin(*step.node);
  const auto [leaf, index] = path_.back();
  MarkDirty(*leaf);
  leaf->page.SetValue(index, own_value.view());
  SplitPath(Edge::kNone);
}

// The head holds no large element, so a root that is a leaf overflows with a single one.
bool Tree::Overflows(const Node& node) const {
  const IndexedPage& page = node.page;
  const bool divisible = page.entries() >= 2 * FewestEntries(page.height());
  return page.bytes().size() > work_.env().limits.page_bytes &&
         (divisible || (&node == &root_ && page.height() == 0));
}

// Splits pages from the end of the path upwards, for as long as they overflow.
void Tree::SplitPath(Edge edge) {
  for (; path_.size() > 1 && Overflows(*path_.back().node); path_.pop_back()) {
    const auto [parent, index] = path_[path_.size() - 2];
    MarkDirty(*parent);
    SplitChild(*parent, index, edge);
  }
  while (path_.size() == 1 && Overflows(root_)) {
    IndexedPage above(static_cast<uint8_t>(root_.page.height() + 1));
    Node only{.page = std::exchange(root_.page, std::move(above)),
              .children = std::exchange(root_.children, {})};
    root_.InsertChild(0, {}, NewChild(std::move(only)));
    SplitChild(root_, 0, edge);
  }
  path_.clear();
}

size_t Tree::SplitPoint(const IndexedPage& page, Edge edge) {
  const size_t entries = page.entries(), fewest = FewestEntries(page.height());
  const size_t half = page.bytes().size() / 2;
  size_t at = edge == Edge::kBack ? entries : 0;
  for (size_t bytes = 0; edge == Edge::kNone && at < entries && bytes < half; ++at) {
    bytes += page.BytesAt(at);
  }
  return std::clamp(at, fewest, entries - fewest);
}

// Both halves are split again if they overflow: a large entry ends up in a leaf of its own.
void Tree::SplitChild(Node& parent, size_t index, Edge edge) {
  Node& left = *parent.FindChild(index);
  if (!Overflows(left)) return;
  const size_t cut = SplitPoint(left.page, edge);
  const bool is_leaf = left.page.height() == 0;
  const std::string separator = is_leaf ? Separator(left.page.KeyAt(cut - 1), left.page.KeyAt(cut))
                                        : std::string(left.page.KeyAt(cut));
  if (!is_leaf) left.page.SetKey(cut, {});
  parent.InsertChild(index + 1, separator, NewChild(left.Split(cut)));
  parent.page.SetCount(index, left.page.count());
  SplitChild(parent, index + 1, Edge::kNone);
  SplitChild(parent, index, Edge::kNone);
}

void Tree::Erase(uint64_t first, uint64_t last) {
  if (first >= last) return;
  work_.SpendOnSearch();
  path_.clear();
  EraseIn(root_, first, last);
  LowerRoot();
}

// `first` and `last` count from the node's first element. Pages never merge.
void Tree::EraseIn(Node& node, uint64_t first, uint64_t last) {
  MarkDirty(node);
  IndexedPage& page = node.page;
  if (page.height() == 0) return page.Erase(first, last);
  auto [index, begin] = page.FindRank(first);
  size_t dropped = 0, after_dropped = 0;  // only the children at both ends can be left
  for (; begin < last; ++index) {
    const uint64_t count = page.CountAt(index);
    const uint64_t from = std::max(first, begin), to = std::min(last, begin + count);
    if (to - from == count) {
      Drop(node, index);
      ++dropped;
      after_dropped = index + 1;
    } else {
      EraseIn(Child(node, index), from - begin, to - begin);
      page.SetCount(index, count - (to - from));
    }
    begin += count;
  }
  if (dropped == 0) return;
  node.Erase(after_dropped - dropped, after_dropped);
  if (page.entries() > 0) page.SetKey(0, {});
}

// A loaded page may differ from its record, so it is taken apart here.
void Tree::Drop(Node& parent, size_t index) {
  const PageEntry entry = parent.page.At(index);
  const auto height = static_cast<uint8_t>(parent.page.height() - 1);
  Node* const node = parent.FindChild(index);
  if (node == nullptr) return dropped_subtrees_.push_back({height, entry.child, entry.count});
  for (size_t i = 0; height > 0 && i < node->page.entries(); ++i) Drop(*node, i);
  Uncache(*node);
  DropPage(entry.child);
}

void Tree::DropPage(uint64_t number) {
  if (number > last_stored_page_ || KDB_MUTANT(empty_page_stays)) return;
  work_.Hold(storage::Overlay::kRecordBytes);
  dropped_pages_.push_back(number);
}

void Tree::LowerRoot() {
  while (root_.page.height() > 0 && root_.page.entries() == 1) {
    Node& only = Child(root_, 0);
    const bool too_large = only.page.bytes().size() > work_.env().limits.page_bytes;
    if (only.page.height() == 0 && too_large) return;
    Pin(only);
    DropPage(only.number);
    root_.page = std::move(only.page);
    root_.children = std::exchange(only.children, {});  // this frees `only`
  }
  if (root_.page.entries() == 0) root_.page = IndexedPage();
}

// New pages are inserted: one that is deleted again soon never reaches RocksDB.
void Tree::WritePages(const Node& node) {
  storage::Overlay& writer = *work_.env().writer;
  for (const auto& [index, child] : node.children) {
    if (!child->pinned) continue;
    WritePages(*child);
    if (!child->dirty) continue;
    PageKey(partition_, meta_.generation, child->number, &key_);
    const std::string_view page = child->page.bytes();
    child->number > last_stored_page_ ? writer.Insert(key_, page) : writer.Put(key_, page);
    // Only an append of events gets beyond op-memory. It no longer needs the tree, whose pages
    // would be in memory twice.
    if (work_.held() > work_.env().max_op_bytes) {
      const IndexedPage freed = std::exchange(child->page, IndexedPage());
    }
  }
}

absl::Status Tree::Save(std::string* payload) {
  Environment& env = work_.env();
  if (meta_.generation == 0 && root_.page.height() > 0) {
    meta_.generation = NewGeneration(env, partition_.slot);
  }
  WritePages(root_);
  for (const uint64_t number : dropped_pages_) {
    PageKey(partition_, meta_.generation, number, &key_);
    env.writer->Delete(key_);
  }
  payload->clear();
  meta_.page = root_.page.bytes();
  AppendRoot(meta_, *payload);
  return Discard(env, partition_, {meta_.generation, std::move(dropped_subtrees_)});
}

}  // namespace kdb::exec
