#include "pkg/kv/loans/packer.h"

#include <fmt/format.h>

#include <vector>

#include "pkg/base/damage.h"
#include "pkg/base/status.h"
#include "pkg/kv/loans/records.h"

namespace kdb::kv {
namespace {

constexpr size_t kLeavesOfSmallTree = 16;
constexpr size_t kBytesOfSmallTree = 16 << 10;

std::vector<uint64_t> ChildrenOf(std::string_view page) {
  std::vector<uint64_t> children;
  exec::PageReader reader(page);
  for (exec::PageEntry entry; reader.height() > 0 && reader.Next(&entry);) {
    children.push_back(entry.child);
  }
  return children;
}

}  // namespace

absl::Status Packer::Add(const wire::Want& want) {
  std::string key(want.key), value;
  if (!want.is_record) exec::HeadKey({want.slot, want.database}, want.key, &key);
  if (packed_.contains(key)) return absl::OkStatus();
  if (exec::KindOfRecord(key) == exec::RecordKind::kHead) return AddHead(key);
  return AddRecord(key, &value).status();
}

absl::StatusOr<bool> Packer::AddRecord(const std::string& key, std::string* value) {
  KDB_ASSIGN_OR_RETURN(const bool found, reader_.Get(key, value));
  if (!packed_.insert(key).second) return found;
  wire::Change record{.kind = wire::Change::Kind::kDelete, .key = key};
  if (found) record = {.key = key, .value = *value};
  if (!IsSound(record)) {
    return DamageError(fmt::format("a record of slot {} is damaged", exec::SlotOfRecord(key)));
  }
  records_.Add(record);
  return found;
}

absl::Status Packer::AddHead(const std::string& key) {
  const exec::Partition partition = PartitionOfRecord(key);
  std::string bytes;
  KDB_ASSIGN_OR_RETURN(const bool found, AddRecord(key, &bytes));
  KDB_RETURN_IF_ERROR(AddPartition(partition));
  exec::Head head;
  exec::TreeRoot root;
  const bool is_tree = found && exec::DecodeHead(bytes, &head) &&
                       head.type != exec::Type::kString && exec::DecodeRoot(head.payload, &root);
  return is_tree ? AddTree(partition, root) : absl::OkStatus();
}

// A deletion reads the depth of the garbage, and a new key the database's counts.
absl::Status Packer::AddPartition(exec::Partition partition) {
  std::string key, value;
  exec::GarbageKey(partition, 0, &key);
  if (packed_.contains(key)) return absl::OkStatus();
  KDB_RETURN_IF_ERROR(AddRecord(key, &value).status());
  if (partition.database == 0) return absl::OkStatus();
  exec::RecordPrefix(partition, exec::RecordKind::kDatabase, &key);
  return AddRecord(key, &value).status();
}

absl::Status Packer::AddTree(exec::Partition partition, const exec::TreeRoot& root) {
  const size_t before = bytes();
  KDB_RETURN_IF_ERROR(AddEdge(partition, root, Edge::kFirst));
  KDB_RETURN_IF_ERROR(AddEdge(partition, root, Edge::kLast));
  const std::vector<uint64_t> children = ChildrenOf(root.page);
  if (exec::PageReader(root.page).height() != 1 || children.size() > kLeavesOfSmallTree) {
    return absl::OkStatus();
  }
  std::string page;
  for (size_t i = 1; i + 1 < children.size() && bytes() - before < kBytesOfSmallTree; ++i) {
    KDB_RETURN_IF_ERROR(AddPage(partition, root.generation, children[i], &page));
  }
  return absl::OkStatus();
}

absl::Status Packer::AddEdge(exec::Partition partition, const exec::TreeRoot& root, Edge edge) {
  std::string page(root.page);
  for (int height = exec::PageReader(page).height(); height > 0; --height) {
    const std::vector<uint64_t> children = ChildrenOf(page);
    if (children.empty()) break;
    const uint64_t child = edge == Edge::kFirst ? children.front() : children.back();
    KDB_RETURN_IF_ERROR(AddPage(partition, root.generation, child, &page));
  }
  return absl::OkStatus();
}

absl::Status Packer::AddPage(exec::Partition partition, uint64_t generation, uint64_t number,
                             std::string* page) {
  std::string key;
  exec::PageKey(partition, generation, number, &key);
  KDB_ASSIGN_OR_RETURN(const bool found, AddRecord(key, page));
  return found ? absl::OkStatus() : exec::BadPage(partition, generation, number);
}

}  // namespace kdb::kv
