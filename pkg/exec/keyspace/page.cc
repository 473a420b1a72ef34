#include "pkg/exec/keyspace/page.h"

#include <fmt/format.h>

#include "pkg/base/coding.h"
#include "pkg/base/damage.h"
#include "pkg/base/status.h"

namespace kdb::exec {
void AppendRoot(const TreeRoot& root, std::string& out) {
  for (const uint64_t v : {root.generation, root.last_page, root.last_insertion}) {
    AppendVarint(out, v);
  }
  out.append(root.page);
}

bool DecodeRoot(std::string_view payload, TreeRoot* root) {
  ByteReader in(payload);
  for (uint64_t* v : {&root->generation, &root->last_page, &root->last_insertion}) *v = in.Varint();
  root->page = in.rest();
  return in.ok() && !root->page.empty();
}

absl::Status BadPage(Partition partition, uint64_t generation, uint64_t number) {
  return DamageError(fmt::format("page {} of generation {} in slot {} is missing or damaged",
                                 number, generation, partition.slot));
}

absl::Status ReadPage(const storage::Reader& reader, Partition partition, uint64_t generation,
                      const Subtree& subtree, std::string* page) {
  std::string key;
  return ReadPage(reader, partition, generation, subtree, key, page);
}

absl::Status ReadPage(const storage::Reader& reader, Partition partition, uint64_t generation,
                      const Subtree& subtree, std::string& key, std::string* page) {
  PageKey(partition, generation, subtree.page, &key);
  KDB_ASSIGN_OR_RETURN(const bool found, reader.Get(key, page));
  if (found && page->size() > 1 && PageReader(*page).height() == subtree.height) {
    return absl::OkStatus();
  }
  return BadPage(partition, generation, subtree.page);
}

}  // namespace kdb::exec
