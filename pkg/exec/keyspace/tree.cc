#include "pkg/exec/keyspace/tree.h"

#include <algorithm>
#include <utility>

#include "pkg/base/check.h"

namespace kdb::exec {
namespace {

constexpr size_t kBytesPerLoadedEntry = 56;
// A tree lets go of the pages that it has only read when it has more than the first, or all trees
// of the command have more than the second.
constexpr size_t kMostCachedByTree = 1 << 20;
constexpr size_t kMostCachedByCommand = 8 << 20;

}  // namespace

void Tree::Open(Partition partition, std::string_view payload) {
  partition_ = partition;
  work_.SpendOnPage(payload.size());
  if (payload.empty()) return;
  if (!DecodeRoot(payload, &meta_)) Work::Fail(BadPage(partition_, 0, 0));
  last_stored_page_ = meta_.last_page;
  Decode(meta_.page, root_);
  for (const Item& item : root_.items) size_ += item.count;
}

void Tree::Decode(std::string_view page, Node& node) {
  PageReader reader(page);
  node.height = reader.height();
  node.bytes = page.size();
  // The first entry's size tells how many there may be.
  if (PageEntry first; PageReader(page).Next(&first)) {
    node.items.reserve(std::min<size_t>(page.size() / EntryBytes(node.height, first), 512) + 2);
  }
  while (reader.Next(&node.items.emplace_back())) {
  }
  node.items.pop_back();
  if (!reader.ok() || node.items.empty()) {
    Work::Fail(BadPage(partition_, meta_.generation, node.number));
  }
  node.cached = page.size() + node.items.size() * kBytesPerLoadedEntry;
  cached_ += node.cached;
  work_.Cache(node.cached);
}

Tree::Node& Tree::Child(Node& parent, size_t index) {
  Item& item = parent.items[index];
  if (item.node != nullptr) return *item.node;
  item.node = std::make_unique<Node>(Node{.number = item.child});
  Node& node = *item.node;
  node.page = std::make_unique<std::string>();
  const Subtree subtree{static_cast<uint8_t>(parent.height - 1), item.child};
  const absl::Status read =
      ReadPage(work_.env().reader, partition_, meta_.generation, subtree, node.page.get());
  if (!read.ok()) Work::Fail(read);
  work_.SpendOnPage(node.page->size());
  Decode(*node.page, node);
  uint64_t count = 0;
  for (const Item& below : node.items) count += below.count;
  if (count != item.count) Work::Fail(BadPage(partition_, meta_.generation, node.number));
  return node;
}

void Tree::Uncache(Node& node) {
  cached_ -= node.cached;
  work_.Uncache(std::exchange(node.cached, 0));
}

void Tree::Unload(Node& node) {
  if (node.height == 0) return;
  for (Item& item : node.items) {
    if (item.node == nullptr) continue;
    Unload(*item.node);
    if (item.node->pinned) continue;
    Uncache(*item.node);
    item.node = nullptr;
  }
}

void Tree::BeginSeek() {
  work_.Spend(kStepsPerSearch);
  path_.clear();
  leaf_rank_ = 0;
  const bool crowded = cached_ > kMostCachedByTree || work_.cached() > kMostCachedByCommand;
  if (crowded && cached_ > root_.cached) Unload(root_);
}

void Tree::SeekRank(uint64_t rank) {
  BeginSeek();
  Node* node = &root_;
  while (node->height > 0) {
    size_t index = 0;
    for (; index + 1 < node->items.size() && rank >= leaf_rank_ + node->items[index].count;
         ++index) {
      leaf_rank_ += node->items[index].count;
    }
    path_.push_back({node, index});
    node = &Child(*node, index);
  }
  path_.push_back({node, rank - leaf_rank_});
}

// An inner page's first separator is empty, so every key has a child.
void Tree::SeekKey(std::string_view key) {
  BeginSeek();
  Node* node = &root_;
  while (node->height > 0) {
    const auto after = std::ranges::upper_bound(node->items, key, {}, &Item::key);
    const auto index = static_cast<size_t>(std::max<ptrdiff_t>(after - node->items.begin(), 1) - 1);
    for (size_t i = 0; i < index; ++i) leaf_rank_ += node->items[i].count;
    path_.push_back({node, index});
    node = &Child(*node, index);
  }
  const auto at = std::ranges::lower_bound(node->items, key, {}, &Item::key);
  path_.push_back({node, static_cast<size_t>(at - node->items.begin())});
}

const PageEntry& Tree::At(uint64_t rank) {
  KDB_CHECK(rank < size_, "rank {} of {} elements", rank, size_);
  work_.Spend(kStepsPerElement);
  if (path_.empty() || rank < leaf_rank_ || rank - leaf_rank_ >= path_.back().node->items.size()) {
    SeekRank(rank);
  }
  Step& leaf = path_.back();
  leaf.index = rank - leaf_rank_;
  return leaf.node->items[leaf.index];
}

uint64_t Tree::LowerBound(std::string_view key) {
  SeekKey(key);
  return leaf_rank_ + path_.back().index;
}

std::optional<uint64_t> Tree::Find(std::string_view key) {
  const uint64_t rank = LowerBound(key);
  const auto [leaf, index] = path_.back();
  if (index < leaf->items.size() && leaf->items[index].key == key) return rank;
  return std::nullopt;
}

}  // namespace kdb::exec
