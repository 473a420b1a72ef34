// Inserts and erases the elements of a Tree, splits its pages, and writes them.
#include <algorithm>
#include <cstring>
#include <iterator>
#include <utility>

#include "pkg/base/mutant.h"
#include "pkg/exec/keyspace/tree.h"

namespace kdb::exec {
namespace {

// The shortest prefix of `right` that is above `left`. Lists have neither.
std::string_view Separator(std::string_view left, std::string_view right) {
  const auto common = static_cast<size_t>(std::ranges::mismatch(left, right).in2 - right.begin());
  return right.substr(0, common + 1);
}

// Inner pages keep two entries, so that long separators cannot make the tree tall.
size_t FewestEntries(uint8_t height) { return height == 0 ? 1 : 2; }

}  // namespace

std::string_view Tree::Own(std::string_view bytes) {
  if (bytes.empty()) return {};
  work_.Hold(bytes.size());
  void* copy = arena_.allocate(bytes.size(), 1);
  std::memcpy(copy, bytes.data(), bytes.size());
  return {static_cast<const char*>(copy), bytes.size()};
}

void Tree::Pin(Node& node) {
  if (frozen_) throw Interruption{Interruption::Cause::kCopy};
  if (std::exchange(node.pinned, true)) return;
  Uncache(node);
  if (node.page != nullptr) pinned_pages_.push_back(std::move(node.page));
  work_.Hold(node.bytes + node.items.size() * kBytesPerChangedEntry +
             storage::Overlay::kRecordBytes);
}

void Tree::MarkDirty(Node& node) {
  Pin(node);
  if (!std::exchange(node.dirty, true)) work_.SpendOnPage(node.bytes);
}

Tree::Item Tree::NewChild(uint8_t height, std::vector<Item> items) {
  auto node = std::make_unique<Node>(Node{.number = ++meta_.last_page,
                                          .height = height,
                                          .pinned = true,
                                          .dirty = true,
                                          .items = std::move(items)});
  const uint64_t count = Measure(*node);
  work_.Hold(storage::Overlay::kRecordBytes);
  work_.SpendOnPage(node->bytes);
  return {{.child = meta_.last_page, .count = count}, std::move(node)};
}

// The arguments are copied first: they may point into a page that the search lets go.
void Tree::Insert(std::string_view key, std::string_view value) {
  const PageEntry entry{Own(key), Own(value)};
  SeekKey(entry.key);
  InsertAtPath(entry);
}

void Tree::InsertAt(uint64_t rank, std::string_view value) {
  const PageEntry entry{{}, Own(value)};
  SeekRank(rank);
  InsertAtPath(entry);
}

void Tree::InsertAtPath(PageEntry entry) {
  work_.Hold(kBytesPerChangedEntry);
  const auto [leaf, index] = path_.back();
  const uint64_t rank = leaf_rank_ + index;
  const Edge edge = rank == size_ ? Edge::kBack : rank == 0 ? Edge::kFront : Edge::kNone;
  ++size_;
  for (size_t level = 0; level + 1 < path_.size(); ++level) {
    MarkDirty(*path_[level].node);
    ++path_[level].node->items[path_[level].index].count;
  }
  const size_t bytes = leaf->bytes + EntryBytes(0, entry);
  if (edge != Edge::kNone && leaf != &root_ && bytes > work_.env().limits.page_bytes) {
    AddLeaf(entry, edge);
  } else {
    MarkDirty(*leaf);
    leaf->items.insert(leaf->items.begin() + static_cast<ptrdiff_t>(index), {entry});
    leaf->bytes = bytes;
  }
  SplitPath(edge);
}

// The full leaf stays as it is. So a queue of large elements writes each of them once.
void Tree::AddLeaf(const PageEntry& entry, Edge edge) {
  const Node& full = *path_.back().node;
  path_.pop_back();
  std::vector<Item>& siblings = path_.back().node->items;
  --siblings[path_.back().index].count;
  std::vector<Item> items;
  items.push_back({entry});
  Item added = NewChild(0, std::move(items));
  if (edge == Edge::kBack) {
    added.key = Separator(full.items.back().key, entry.key);
    siblings.push_back(std::move(added));
  } else {
    siblings.front().key = Own(Separator(entry.key, full.items.front().key));
    siblings.insert(siblings.begin(), std::move(added));
  }
}

void Tree::Replace(uint64_t rank, std::string_view value) {
  value = Own(value);
  At(rank);
  for (const Step& step : path_) Pin(*step.node);
  const auto [leaf, index] = path_.back();
  MarkDirty(*leaf);
  Item& item = leaf->items[index];
  leaf->bytes -= EntryBytes(0, item);
  item.value = value;
  leaf->bytes += EntryBytes(0, item);
  SplitPath(Edge::kNone);
}

// Sets the node's bytes, and returns the number of elements below it.
uint64_t Tree::Measure(Node& node) {
  uint64_t count = 0;
  node.bytes = 1;
  for (const Item& item : node.items) {
    node.bytes += EntryBytes(node.height, item);
    count += item.count;
  }
  return count;
}

// The head holds no large element, so a root that is a leaf overflows with a single one.
bool Tree::Overflows(Node& node) const {
  if (node.height > 0) Measure(node);
  const bool divisible = node.items.size() >= 2 * FewestEntries(node.height);
  return node.bytes > work_.env().limits.page_bytes &&
         (divisible || (&node == &root_ && node.height == 0));
}

// Splits pages from the end of the path upwards, for as long as they overflow.
void Tree::SplitPath(Edge edge) {
  for (; path_.size() > 1 && Overflows(*path_.back().node); path_.pop_back()) {
    const auto [parent, index] = path_[path_.size() - 2];
    MarkDirty(*parent);
    SplitChild(*parent, index, edge);
  }
  while (path_.size() == 1 && Overflows(root_)) {
    Item only = NewChild(root_.height++, std::exchange(root_.items, {}));
    root_.items.push_back(std::move(only));
    SplitChild(root_, 0, edge);
  }
  path_.clear();
}

size_t Tree::SplitPoint(const Node& node, Edge edge) {
  const size_t entries = node.items.size(), fewest = FewestEntries(node.height);
  size_t at = edge == Edge::kBack ? entries : 0;
  for (size_t bytes = 0; edge == Edge::kNone && at < entries && bytes < node.bytes / 2; ++at) {
    bytes += EntryBytes(node.height, node.items[at]);
  }
  return std::clamp(at, fewest, entries - fewest);
}

// Both halves are split again if they overflow: a large entry ends up in a leaf of its own.
void Tree::SplitChild(Node& parent, size_t index, Edge edge) {
  Node& left = *parent.items[index].node;
  if (!Overflows(left)) return;
  const auto cut = left.items.begin() + static_cast<ptrdiff_t>(SplitPoint(left, edge));
  const std::string_view separator =
      left.height == 0 ? Separator((cut - 1)->key, cut->key) : std::exchange(cut->key, {});
  Item right = NewChild(left.height,
                        {std::make_move_iterator(cut), std::make_move_iterator(left.items.end())});
  right.key = separator;
  left.items.erase(cut, left.items.end());
  parent.items[index].count = Measure(left);
  parent.items.insert(parent.items.begin() + static_cast<ptrdiff_t>(index + 1), std::move(right));
  SplitChild(parent, index + 1, Edge::kNone);
  SplitChild(parent, index, Edge::kNone);
}

void Tree::Erase(uint64_t first, uint64_t last) {
  if (first >= last) return;
  work_.Spend(kStepsPerSearch);
  path_.clear();
  EraseIn(root_, first, last);
  size_ -= last - first;
  LowerRoot();
}

// `first` and `last` count from the node's first element. Pages never merge.
void Tree::EraseIn(Node& node, uint64_t first, uint64_t last) {
  MarkDirty(node);
  std::vector<Item>& items = node.items;
  if (node.height == 0) {
    for (uint64_t i = first; i < last; ++i) node.bytes -= EntryBytes(0, items[i]);
    items.erase(items.begin() + static_cast<ptrdiff_t>(first),
                items.begin() + static_cast<ptrdiff_t>(last));
    return;
  }
  uint64_t begin = 0;
  bool emptied = false;
  for (size_t i = 0; i < items.size() && begin < last; ++i) {
    const uint64_t count = items[i].count;
    const uint64_t from = std::max(first, begin), to = std::min(last, begin + count);
    if (from < to && to - from == count) {
      Drop(items[i], node.height - 1);
      items[i].count = 0;
      emptied = true;
    } else if (from < to) {
      EraseIn(Child(node, i), from - begin, to - begin);
      items[i].count -= to - from;
    }
    begin += count;
  }
  if (emptied) std::erase_if(items, [](const Item& item) { return item.count == 0; });
  if (!items.empty()) items.front().key = {};
}

// A loaded page may differ from its record, so it is taken apart here.
void Tree::Drop(Item& item, uint8_t height) {
  if (item.node == nullptr) return dropped_subtrees_.push_back({height, item.child, item.count});
  if (height > 0) {
    for (Item& below : item.node->items) Drop(below, height - 1);
  }
  Uncache(*item.node);
  DropPage(item.child);
}

void Tree::DropPage(uint64_t number) {
  if (number > last_stored_page_ || KDB_MUTANT(empty_page_stays)) return;
  work_.Hold(storage::Overlay::kRecordBytes);
  dropped_pages_.push_back(number);
}

void Tree::LowerRoot() {
  while (root_.height > 0 && root_.items.size() == 1) {
    Node& only = Child(root_, 0);
    if (only.height == 0 && only.bytes > work_.env().limits.page_bytes) return;
    Pin(only);
    DropPage(only.number);
    root_.height = only.height;
    root_.bytes = only.bytes;
    root_.items = std::exchange(only.items, {});  // this frees `only`
  }
  if (!root_.items.empty()) return;
  root_.height = 0;
  root_.bytes = 1;
}

void Tree::Encode(const Node& node, std::string& page) {
  constexpr size_t kMostBytesOfNumbers = 30;
  size_t most = 1 + node.items.size() * kMostBytesOfNumbers;
  for (const Item& item : node.items) most += item.key.size() + item.value.size();
  const size_t begin = page.size();
  page.resize(begin + most);
  char* out = page.data() + begin;
  *out++ = static_cast<char>(node.height);
  for (const Item& item : node.items) out = WriteEntry(node.height, item, out);
  page.resize(static_cast<size_t>(out - page.data()));
}

// New pages are inserted: one that is deleted again soon never reaches RocksDB.
void Tree::WritePages(const Node& node, std::string& key, std::string& page) {
  if (node.height == 0) return;
  storage::Overlay& writer = *work_.env().writer;
  for (const Item& item : node.items) {
    if (item.node == nullptr || !item.node->pinned) continue;
    WritePages(*item.node, key, page);
    if (!item.node->dirty) continue;
    page.clear();
    Encode(*item.node, page);
    PageKey(partition_, meta_.generation, item.child, &key);
    item.child > last_stored_page_ ? writer.Insert(key, page) : writer.Put(key, page);
  }
}

absl::Status Tree::Save(std::string* payload) {
  Environment& env = work_.env();
  if (meta_.generation == 0 && root_.height > 0) meta_.generation = ++*env.rev;
  std::string key;
  WritePages(root_, key, *payload);
  for (const uint64_t number : dropped_pages_) {
    PageKey(partition_, meta_.generation, number, &key);
    env.writer->Delete(key);
  }
  payload->clear();
  meta_.page = {};
  AppendRoot(meta_, *payload);
  Encode(root_, *payload);
  return Discard(env, partition_, {meta_.generation, std::move(dropped_subtrees_)});
}

}  // namespace kdb::exec
