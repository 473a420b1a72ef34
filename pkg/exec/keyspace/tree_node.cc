#include "pkg/exec/keyspace/tree_node.h"

#include <algorithm>
#include <utility>

namespace kdb::exec {
namespace {

auto ChildrenFrom(TreeNode::Children& children, size_t index) {
  return std::ranges::lower_bound(children, index, {}, &TreeNode::Child::index);
}

}  // namespace

TreeNode* TreeNode::FindChild(size_t index) {
  const auto it = ChildrenFrom(children, index);
  return it != children.end() && it->index == index ? it->node.get() : nullptr;
}

TreeNode& TreeNode::KeepChild(size_t index, std::unique_ptr<TreeNode> child) {
  return *children.insert(ChildrenFrom(children, index), {index, std::move(child)})->node;
}

void TreeNode::InsertChild(size_t index, std::string_view separator,
                           std::unique_ptr<TreeNode> child) {
  page.Insert(index, {.key = separator, .child = child->number, .count = child->page.count()});
  for (auto it = ChildrenFrom(children, index); it != children.end(); ++it) ++it->index;
  KeepChild(index, std::move(child));
}

void TreeNode::Erase(size_t first, size_t last) {
  page.Erase(first, last);
  auto it = children.erase(ChildrenFrom(children, first), ChildrenFrom(children, last));
  for (; it != children.end(); ++it) it->index -= last - first;
}

TreeNode TreeNode::Split(size_t index) {
  TreeNode back{.page = page.Split(index)};
  const auto first = ChildrenFrom(children, index);
  for (auto it = first; it != children.end(); ++it) {
    back.children.push_back({it->index - index, std::move(it->node)});
  }
  children.erase(first, children.end());
  return back;
}

}  // namespace kdb::exec
