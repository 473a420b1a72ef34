// What a kv server tells others of recoveries and rescues (pkg/rpc/gossip.h).
#pragma once

#include <string>
#include <vector>

#include "pkg/datadir/identity.h"
#include "pkg/member/group_view.h"
#include "pkg/rpc/gossip.h"
#include "pkg/server/catalog_cache.h"

namespace kdb::server {

// `group` is null unless a member runs.
rpc::Knowledge KnowledgeOf(const datadir::Identity& identity, bool fenced,
                           const CatalogCache& cache, const member::GroupView* group,
                           std::vector<std::string> meta_seeds);

}  // namespace kdb::server
