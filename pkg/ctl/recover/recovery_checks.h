// Decides whether a meta group may be founded again, and with which certificate.
#pragma once

#include <cstdint>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "pkg/rescue/survivors.h"
#include "proto/shard.pb.h"

namespace kdb::ctl {

// `answers` came from the addresses of the members of `meta`, in their order. OK: none of those
// members runs. Otherwise the error says what to do about them.
absl::Status CheckMetaIsLost(const catalog::Group& meta,
                             const std::vector<absl::StatusOr<shardpb::StatusReply>>& answers);

// Returns the groups to abandon: the `listed` ones, and those with a fenced member, because the
// lost meta group had abandoned them. `answers` are those of all kv servers. NOT_FOUND and
// FAILED_PRECONDITION: a listed group is unknown, has not joined, or could have a leader.
absl::StatusOr<std::set<uint64_t>> GroupsToAbandon(const catalog::Catalog& cached,
                                                   const std::vector<uint64_t>& listed,
                                                   std::span<const rescue::Answer> answers);

// FAILED_PRECONDITION: the new meta server at `address` is below the floor, or the catalog needs a
// newer release.
absl::Status CheckMetaRelease(const catalog::Catalog& cached, const std::string& address,
                              const shardpb::StatusReply& status);

struct NewMetaServer {
  std::string address;
  shardpb::IdentifyReply identity;
};

// True if the catalog comes from a recovery, and these servers are its meta group.
bool IsRecoveredOn(const catalog::Catalog& catalog, const std::vector<NewMetaServer>& servers);

// The certificate of the group that succeeds the meta group of `cached`. Its ids follow the old
// ones. It does not depend on the order of `servers`, or on how many of them have it already.
absl::StatusOr<catalog::BirthCertificate> SuccessorOf(const catalog::Catalog& cached,
                                                      std::vector<NewMetaServer> servers);

}  // namespace kdb::ctl
