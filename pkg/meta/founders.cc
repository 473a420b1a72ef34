#include "pkg/meta/founders.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "pkg/base/status.h"
#include "pkg/member/member_plan.h"

namespace kdb::meta {

absl::StatusOr<std::vector<catalog::Member>> IdentifyFounders(
    rpc::AdminCalls& admin, uint64_t gid, const std::vector<std::string>& addresses,
    std::chrono::milliseconds timeout, const std::string& cluster_id) {
  std::vector<catalog::Member> members;
  std::set<std::string> uuids;
  const auto replies = admin.Identify(addresses, timeout);
  for (size_t i = 0; i < replies.size(); ++i) {
    KDB_RETURN_IF_ERROR(replies[i].status());
    const shardpb::IdentifyReply& server = *replies[i];
    KDB_RETURN_IF_ERROR(member::CheckPassive(cluster_id, gid, addresses[i],
                                             {.uuid = server.uuid(),
                                              .program = server.program(),
                                              .cluster_id = server.cluster_id(),
                                              .gid = server.gid(),
                                              .member_id = server.member_id(),
                                              .follows = server.follows()}));
    if (!uuids.insert(server.uuid()).second) {
      return absl::InvalidArgumentError(
          fmt::format("{} is another address of a server that is already listed", addresses[i]));
    }
    catalog::Member& member = members.emplace_back();
    member.set_id(i + 1);
    member.set_uuid(server.uuid());
    member.set_address(addresses[i]);
  }
  return members;
}

bool IsFounder(const catalog::BirthCertificate& birth, uint64_t member) {
  return std::ranges::any_of(birth.members(), [member](const catalog::Member& listed) {
    return listed.id() == member && listed.role() == catalog::Member::VOTER;
  });
}

}  // namespace kdb::meta
