#include "pkg/server/copies/knowledge.h"

#include <memory>
#include <utility>

namespace kdb::server {

rpc::Knowledge KnowledgeOf(const datadir::Identity& identity, bool fenced,
                           const CatalogCache& cache, const member::GroupView* group,
                           std::vector<std::string> meta_seeds) {
  auto catalog = std::make_shared<catalog::Catalog>(cache.Get());
  rpc::Knowledge own{
      .catalog = catalog, .meta_seeds = std::move(meta_seeds), .uuid = identity.uuid};
  if (!identity.birth.has_value()) return own;
  // A member belongs to its certificate's cluster, also if it has no catalog of that one.
  if (catalog->cluster_id() != identity.birth->cluster_id()) {
    catalog->Clear();
    catalog->set_cluster_id(identity.birth->cluster_id());
  }
  own.gid = identity.birth->gid();
  own.fenced = fenced;
  const raftnode::Membership membership =
      group != nullptr ? group->membership() : raftnode::BirthMembership(*identity.birth);
  for (const auto& [_, member] : membership.members) own.peers.push_back(member);
  return own;
}

}  // namespace kdb::server
