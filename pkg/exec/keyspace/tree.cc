#include "pkg/exec/keyspace/tree.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "pkg/base/check.h"

namespace kdb::exec {
namespace {

constexpr size_t kBytesPerLoadedEntry = 56;
// A tree lets go of the pages that it has only read when it has more than the first, or all trees
// of the command have more than the second.
constexpr size_t kMostCachedByTree = 1 << 20;
constexpr size_t kMostCachedByCommand = 8 << 20;
constexpr size_t kLeavesAhead = 16;

// A walk has read the two leaves before `index`, in either direction. Returns the range of children
// to prefetch, which is empty except at every 16th leaf of a walk.
std::pair<size_t, size_t> LeavesAhead(TreeNode& parent, size_t index) {
  const size_t children = parent.page.entries();
  const auto has_two_from = [&](size_t first) {
    return parent.FindChild(first) != nullptr && parent.FindChild(first + 1) != nullptr;
  };
  if (index % kLeavesAhead == 2 && has_two_from(index - 2)) {
    return {index, std::min(index + kLeavesAhead, children)};
  }
  if ((children - 1 - index) % kLeavesAhead == 2 && has_two_from(index + 1)) {
    return {index + 1 - std::min(index + 1, kLeavesAhead), index + 1};
  }
  return {};
}

// No budget pays for this, and no result depends on it.
void PrefetchLeaves(const storage::Reader& reader, Partition partition, uint64_t generation,
                    TreeNode& parent, size_t index) {
  const auto [first, end] = LeavesAhead(parent, index);
  std::vector<std::string> keys;
  for (size_t i = first; i < end; ++i) {
    if (parent.FindChild(i) != nullptr) continue;
    PageKey(partition, generation, parent.page.At(i).child, &keys.emplace_back());
  }
  if (keys.size() > 1) reader.Prefetch(std::vector<std::string_view>(keys.begin(), keys.end()));
}

}  // namespace

Tree::~Tree() {
  work_.Uncache(cached_);
  Release(root_);
}

void Tree::Release(Node& node) {
  for (const Node::Child& child : node.children) Release(*child.node);
  pool().Keep({meta_.generation, node.number}, std::move(node.page));
}

void Tree::Open(Partition partition, std::string_view payload) {
  partition_ = partition;
  work_.SpendOnPage(PageUse::kRead, {}, payload.size());
  if (payload.empty()) return;
  if (!DecodeRoot(payload, &meta_)) Work::Fail(BadPage(partition_, 0, 0));
  last_stored_page_ = meta_.last_page;
  std::string page = pool().TakeBuffer();
  page = meta_.page;
  Load(std::move(page), root_);
}

void Tree::Load(std::string&& page, Node& node) {
  if (!pool().Load({meta_.generation, node.number}, std::move(page), node.page)) {
    Work::Fail(BadPage(partition_, meta_.generation, node.number));
  }
  node.cached = node.page.bytes().size() + node.page.entries() * kBytesPerLoadedEntry;
  cached_ += node.cached;
  work_.Cache(node.cached);
}

Tree::Node& Tree::Child(Node& parent, size_t index) {
  if (Node* loaded = parent.FindChild(index)) return *loaded;
  if (parent.page.height() == 1) {
    PrefetchLeaves(work_.env().reader, partition_, meta_.generation, parent, index);
  }
  const PageEntry entry = parent.page.At(index);
  const Subtree subtree{static_cast<uint8_t>(parent.page.height() - 1), entry.child};
  std::string page = pool().TakeBuffer();
  const absl::Status read =
      ReadPage(work_.env().reader, partition_, meta_.generation, subtree, key_, &page);
  if (!read.ok()) Work::Fail(read);
  work_.SpendOnPage(PageUse::kRead, {meta_.generation, entry.child}, page.size());
  Node& node = parent.KeepChild(index, std::make_unique<Node>());
  node.number = entry.child;
  Load(std::move(page), node);
  if (node.page.count() != entry.count) {
    Work::Fail(BadPage(partition_, meta_.generation, node.number));
  }
  return node;
}

void Tree::Uncache(Node& node) {
  cached_ -= node.cached;
  work_.Uncache(std::exchange(node.cached, 0));
}

void Tree::Unload(Node& node) {
  for (const Node::Child& child : node.children) {
    Unload(*child.node);
    if (!child.node->pinned) Uncache(*child.node);
  }
  auto unpinned = [](const Node::Child& child) { return !child.node->pinned; };
  Node::Children& children = node.children;
  children.erase(std::remove_if(children.begin(), children.end(), unpinned), children.end());
}

void Tree::BeginSeek() {
  work_.SpendOnSearch();
  const bool crowded = cached_ > kMostCachedByTree || work_.cached() > kMostCachedByCommand;
  if (!crowded || cached_ <= root_.cached) return;
  path_.clear();
  Unload(root_);
}

void Tree::SeekRank(uint64_t rank) {
  BeginSeek();
  path_.clear();
  leaf_rank_ = 0;
  Node* node = &root_;
  while (node->page.height() > 0) {
    const auto [index, before] = node->page.FindRank(rank - leaf_rank_);
    leaf_rank_ += before;
    path_.push_back({node, index});
    node = &Child(*node, index);
  }
  path_.push_back({node, rank - leaf_rank_});
}

// A key before a leaf's first entry or after its last one may belong to a neighbour.
bool Tree::IsAt(std::string_view key) const {
  if (path_.empty()) return false;
  const auto [leaf, index] = path_.back();
  if (index >= leaf->page.entries()) return false;
  const int order = key.compare(leaf->page.KeyAt(index));
  return order == 0 || (order < 0 && index > 0 && leaf->page.KeyAt(index - 1) < key);
}

// An inner page's first separator is empty, so every key has a child.
void Tree::SeekKey(std::string_view key) {
  BeginSeek();
  if (IsAt(key)) return;
  path_.clear();
  leaf_rank_ = 0;
  Node* node = &root_;
  while (node->page.height() > 0) {
    const size_t index = std::max<size_t>(node->page.UpperBound(key), 1) - 1;
    leaf_rank_ += node->page.CountBefore(index);
    path_.push_back({node, index});
    node = &Child(*node, index);
  }
  path_.push_back({node, node->page.LowerBound(key)});
}

PageEntry Tree::At(uint64_t rank) {
  KDB_CHECK(rank < size(), "rank {} of {} elements", rank, size());
  work_.Spend(kStepsPerElement);
  if (path_.empty() || rank < leaf_rank_ ||
      rank - leaf_rank_ >= path_.back().node->page.entries()) {
    SeekRank(rank);
  }
  Step& leaf = path_.back();
  leaf.index = rank - leaf_rank_;
  return leaf.node->page.At(leaf.index);
}

uint64_t Tree::LowerBound(std::string_view key) {
  SeekKey(key);
  return leaf_rank_ + path_.back().index;
}

std::optional<uint64_t> Tree::Find(std::string_view key) {
  const uint64_t rank = LowerBound(key);
  const auto [leaf, index] = path_.back();
  if (index < leaf->page.entries() && leaf->page.KeyAt(index) == key) return rank;
  return std::nullopt;
}

}  // namespace kdb::exec
