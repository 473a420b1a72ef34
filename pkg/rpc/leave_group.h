// Leave, for an id that a person typed.
#pragma once

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>

#include "pkg/base/status.h"
#include "pkg/rpc/meta_client.h"

namespace kdb::rpc {

// Meta retires even an id that it has never seen, because the operator needs that. A mistyped id
// would be lost for good, so this answers NOT_FOUND instead. Other errors are those of the calls.
inline absl::Status LeaveKnownGroup(MetaClient& meta, uint64_t gid, MetaClient::Timeout timeout) {
  KDB_ASSIGN_OR_RETURN(const metapb::QueryReply reply, meta.Query(timeout));
  const catalog::Catalog& catalog = reply.catalog();
  const bool known =
      std::any_of(catalog.groups().begin(), catalog.groups().end(),
                  [gid](const catalog::Group& group) { return group.gid() == gid; }) ||
      std::binary_search(catalog.retired().begin(), catalog.retired().end(), gid);
  if (!known && gid != 0) {
    return absl::NotFoundError(fmt::format("there is no group {}", gid));
  }
  return meta.Leave(gid, timeout);
}

}  // namespace kdb::rpc
