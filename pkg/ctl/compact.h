// kdbctl compact: has all members of a group rewrite their tables.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "pkg/ctl/cluster.h"
#include "proto/catalog.pb.h"

namespace kdb::ctl {

// Asks each member in the catalog, so the group needs no leader. Prints the answers to stdout, and
// does not wait for the compactions. UNAVAILABLE: some member did not start. Other errors are
// meta's, or those of GroupToCompact.
absl::Status CompactGroup(const ClusterOptions& options, uint64_t gid);

// Group 0 is meta. NOT_FOUND: no such group has data. FAILED_PRECONDITION: it is abandoned.
absl::StatusOr<catalog::Group> GroupToCompact(const catalog::Catalog& catalog, uint64_t gid);
// `answers` has one status for each member of `group`, in order.
std::string FormatCompaction(const catalog::Group& group, const std::vector<absl::Status>& answers,
                             Output output);

}  // namespace kdb::ctl
