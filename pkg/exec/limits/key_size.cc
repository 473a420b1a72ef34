#include "pkg/exec/limits/key_size.h"

#include <algorithm>
#include <string>

#include "pkg/base/status.h"

namespace kdb::exec {
namespace {

constexpr uint64_t kSizeOfEmptyKey = 32;
constexpr size_t kProbesOfTree = 32;
constexpr size_t kProbesOfSharedLeaves = 4;  // they differ little
constexpr uint64_t kCostOfRecord = 128;
constexpr uint64_t kCostOfTree = 1 << 20;

}  // namespace

absl::StatusOr<uint64_t> KeySizer::SizeOf(std::string_view key) {
  std::string record_key, head;
  HeadKey(partition_, key, &record_key);
  KDB_ASSIGN_OR_RETURN(const bool found, reader_.Get(record_key, &head));
  if (!found) return 0;
  return SizeOf(key, head);
}

// The name counts twice, because the scan index has it too.
absl::StatusOr<uint64_t> KeySizer::SizeOf(std::string_view key, std::string_view head_bytes) {
  Head head;
  if (!DecodeHead(head_bytes, &head)) return BadHead(head_bytes);
  cost_ += kCostOfRecord + key.size() + head_bytes.size();
  const uint64_t name = kSizeOfEmptyKey + 2 * key.size();
  if (head.type == Type::kString) return name + head.length();
  TreeRoot root;
  if (!DecodeRoot(head.payload, &root)) return BadPage(partition_, root.generation, 0);
  generation_ = root.generation;
  last_cost_ = cost_ + kCostOfTree;
  KDB_ASSIGN_OR_RETURN(const uint64_t pages, SizeBelow(root.page, kProbesOfTree));
  return name + root.page.size() + pages;
}

// A large element has a leaf of its own. Such leaves are sampled apart, so that a rare one is
// neither missed nor taken for the rule.
absl::StatusOr<uint64_t> KeySizer::SizeBelow(std::string_view page, size_t probes) {
  PageReader reader(page);
  if (reader.height() == 0) return 0;
  const auto height = static_cast<uint8_t>(reader.height() - 1);
  std::vector<Subtree> shared_leaves, others;
  for (PageEntry entry; reader.Next(&entry);) {
    (height == 0 && entry.count > 1 ? shared_leaves : others)
        .push_back({height, entry.child, entry.count});
  }
  if (!reader.ok()) return BadPage(partition_, generation_, 0);
  KDB_ASSIGN_OR_RETURN(const uint64_t shared,
                       SizeOfAll(shared_leaves, std::min(probes, kProbesOfSharedLeaves)));
  KDB_ASSIGN_OR_RETURN(const uint64_t rest, SizeOfAll(others, probes));
  return shared + rest;
}

absl::StatusOr<uint64_t> KeySizer::SizeOfAll(const std::vector<Subtree>& subtrees, size_t probes) {
  const size_t taken = std::min(probes, subtrees.size());
  uint64_t bytes = 0, sampled = 0, elements = 0;
  std::string page;
  for (size_t i = 0; i < taken && (i == 0 || cost_ < last_cost_); ++i) {
    const Subtree& subtree = subtrees[(2 * i + 1) * subtrees.size() / (2 * taken)];
    KDB_RETURN_IF_ERROR(ReadPage(reader_, partition_, generation_, subtree, &page));
    cost_ += kCostOfRecord + page.size();
    KDB_ASSIGN_OR_RETURN(const uint64_t below, SizeBelow(page, probes / taken));
    bytes += page.size() + below;
    sampled += subtree.count;
  }
  if (sampled == 0) return 0;
  for (const Subtree& subtree : subtrees) elements += subtree.count;
  return static_cast<uint64_t>(static_cast<__uint128_t>(bytes) * elements / sampled);
}

}  // namespace kdb::exec
