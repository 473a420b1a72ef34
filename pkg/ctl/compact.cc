#include "pkg/ctl/compact.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <nlohmann/json.hpp>

#include "pkg/base/random.h"
#include "pkg/base/status.h"
#include "pkg/ctl/printable.h"
#include "pkg/ctl/rescue_format.h"
#include "pkg/rpc/admin_client.h"
#include "pkg/rpc/meta_client.h"

namespace kdb::ctl {
namespace {

std::string CompactionJson(const catalog::Group& group, const std::vector<absl::Status>& answers) {
  nlohmann::json members = nlohmann::json::array();
  for (int i = 0; i < group.members_size(); ++i) {
    members.push_back({{"id", group.members(i).id()},
                       {"address", group.members(i).address()},
                       {"started", answers[i].ok()},
                       {"trouble", std::string(answers[i].message())}});
  }
  const nlohmann::json json{{"gid", group.gid()}, {"members", members}};
  return json.dump(2, ' ', false, nlohmann::json::error_handler_t::replace) + "\n";
}

}  // namespace

absl::StatusOr<catalog::Group> GroupToCompact(const catalog::Catalog& catalog, uint64_t gid) {
  if (gid == 0) return catalog.meta();
  KDB_RETURN_IF_ERROR(CheckNotAbandoned(catalog, gid));
  std::vector<uint64_t> gids = {0};
  for (const catalog::Group& group : catalog.groups()) {
    if (group.state() == catalog::Group::REGISTERED) continue;
    if (group.gid() == gid) return group;
    gids.push_back(group.gid());
  }
  return absl::NotFoundError(fmt::format("there is no group {}; the groups are {} (0 is meta)", gid,
                                         fmt::join(gids, ", ")));
}

std::string FormatCompaction(const catalog::Group& group, const std::vector<absl::Status>& answers,
                             Output output) {
  if (output == Output::kJson) return CompactionJson(group, answers);
  std::string text;
  for (int i = 0; i < group.members_size(); ++i) {
    text += fmt::format(
        "member {} at {}: {}\n", group.members(i).id(), group.members(i).address(),
        answers[i].ok() ? "compacting" : "not compacting: " + std::string(answers[i].message()));
  }
  if (std::ranges::any_of(answers, &absl::Status::ok)) {
    text +=
        "The metric kdb_rocksdb_reclaim_queued_tables rises soon, and returns to 0 at the end.\n";
  }
  return text;
}

absl::Status CompactGroup(const ClusterOptions& options, uint64_t gid) {
  rpc::MetaClient meta(options.ForMeta(), Random(SystemSeed()));
  KDB_ASSIGN_OR_RETURN(const metapb::QueryReply known, meta.Query(options.timeout));
  KDB_ASSIGN_OR_RETURN(const catalog::Group group, GroupToCompact(known.catalog(), gid));
  std::vector<std::string> addresses;
  for (const catalog::Member& member : group.members()) addresses.push_back(member.address());
  shardpb::CompactRequest request;
  request.set_cluster_id(options.cluster_id.empty() ? known.catalog().cluster_id()
                                                    : options.cluster_id);
  request.set_gid(gid);
  rpc::AdminClient admin(options.tls);
  std::vector<absl::Status> answers;
  size_t failed = 0;
  for (const auto& reply : admin.Compact(addresses, request, options.connect)) {
    answers.push_back(reply.status());
    if (!reply.ok()) ++failed;
  }
  fmt::print("{}", FormatCompaction(group, answers, options.output));
  if (failed == 0) return absl::OkStatus();
  return absl::UnavailableError(
      fmt::format("{} of {} did not start to compact; fix the cause, and repeat the command",
                  failed, Counted(answers.size(), "member")));
}

}  // namespace kdb::ctl
